// From the owner down to one duty: what can be opened, searched for and sent to somebody.
import assert from "node:assert/strict";
import { demandText, filled } from "./browser.mjs";
import { lookAgain, lookUntil } from "./demands.mjs";
import { NEWEST, SAMPLES, SLOT, submittedDuty } from "./samples.mjs";
/** @import { Page } from "playwright-core" */
/** @import { Story } from "./check.mjs" */

/** @param {Page} page @param {string} within @param {string | RegExp} name */
const follow = (page, within, name) => page.locator(within).getByRole("link", { name, exact: true }).first().click();

/** @param {Page} page @param {string} text */
async function suggestions(page, text) {
  await page.locator("#search").fill(text);
  await page.locator("#found-note").filter({ hasText: "Reading" }).waitFor({ state: "hidden" });
  return page.locator("#found a").allTextContents();
}

/** A slot of the sample `trouble` in which five duties failed. */
const FAILED = SLOT - 3 - (SLOT % 3);

/** @type {Story} */
async function ownerToDuty({ page, open, picture }) {
  const sample = SAMPLES.trouble();
  const { owner, public_key: key } = sample.validators[1];
  await open(sample);
  await page.locator("#owners-more summary").click();
  await page.locator(`#validators a[href="./?owner=${owner}"]`).click();
  await demandText(page, "#subject", new RegExp(`${owner}.*50 ready.*1 cluster, 1 in need of attention.*Fee recipient`, "s"));
  await demandText(page, "#view-cluster", /at most 200 days of runway.*no quorum.*Operator 109.*silent/is);
  await demandText(page, "#view-rewards", /ETH earned/);
  await picture("owner");

  await follow(page, "#view-validators", "1200001");
  await demandText(page, "#validator-facts", new RegExp(`${key}.*${owner}.*42, 108, 109 \\(Harbour #2\\) and 110`, "s"));
  await demandText(page, "#view-upcoming", /Proposal in 2 min.*9123474.*Sync committeevalidator 1200001 until.*The next oneno seat from/s);
  await demandText(page, "#view-duties", /failed: not decided/);
  await demandText(page, "#view-rewards", /ETH earned/);
  await picture("validator");

  await page.locator(`#view-duties a[href="./?validator=1200001&slot=${FAILED}"]`).click();
  await demandText(page, "#view-attester", /Failed: not decided.*What to do.*109 \(Harbour #2\) and 110 were not heard.*Proposal accepted6\.100 s.*42 \(you\).*6\.110 s/s);
  await picture("duty");

  await follow(page, "#trail", `Slot ${FAILED}`);
  await demandText(page, "#slot-summary", /^6 duties: 5 failed, 1 in the chain$/);
  await picture("slot");
  for (const title of [/in slot/, /^Validator 1200001$/, /^Owner 0x/]) {
    await page.goBack();
    await demandText(page, "#subject-title", title);
    // as whoever is sent the address
    await page.reload();
    await demandText(page, "#subject-title", title);
  }
}

/** @type {Story} */
async function searching({ page, open, picture }) {
  const sample = SAMPLES.large();
  const { owner, public_key: key } = sample.validators[2345];
  await open(sample);
  await page.keyboard.press("/");
  await page.locator("#search:focus").waitFor();
  const started = performance.now();
  assert.deepEqual((await suggestions(page, "12023")).slice(5, 7).map((text) => text.split(" 0x")[0].trim()), ["Validator 1202305", "All 100 validators"]);
  const firstMillis = performance.now() - started;
  await picture("search");
  for (const text of ["1202345", key, key.slice(0, 9), key.slice(2, 10).toUpperCase(), `${key.slice(0, 10)}..${key.slice(-4)}`, `${key.slice(0, 8)}…${key.slice(-4)}`]) {
    assert.match((await suggestions(page, text))[0], /^Validator 1202345 /, text);
  }
  assert.match((await suggestions(page, String(owner).slice(0, 9)))[0], /^Owner 0x.* 50 validators$/);
  assert.deepEqual(await suggestions(page, "nobody"), []);
  await demandText(page, "#found-note", /No validator or owner/);
  const keyMillis = await page.locator("#search").evaluate((/** @type {HTMLInputElement} */ field) => {
    const times = ["1", "12", "120", "0x", "0xa", "0xab"].map((text) => {
      const before = performance.now();
      field.value = text;
      field.dispatchEvent(new Event("input"));
      return performance.now() - before;
    });
    return times.toSorted((a, b) => a - b)[3];
  });
  console.log(`        3,000 validators: the first search takes ${Math.round(firstMillis)} ms, a further key ${keyMillis.toFixed(1)} ms`);
  assert.ok(keyMillis < 100, `a key takes ${keyMillis} ms`);
  await page.locator("#search").fill("1202345");
  await page.keyboard.press("Enter");
  await demandText(page, "#validator-facts", new RegExp(key));
  await page.locator("#search").fill(String(SLOT - 5000));
  await page.keyboard.press("ArrowDown");
  await page.keyboard.press("Enter");
  await demandText(page, "#subject-title", new RegExp(`^Slot ${SLOT - 5000}$`));
}

/** @type {Story} */
async function listing({ page, open }) {
  await open(SAMPLES.large());
  await follow(page, "#validators-summary", "3,000 ready");
  await follow(page, "#view-validators", "Next →");
  await demandText(page, "#view-validators", /101 to 200 of 3,000/);
  const indices = await page.locator('#view-validators [data-name="Index"]').allTextContents();
  assert.deepEqual(indices, Array.from({ length: 100 }, (_, at) => String(1_200_100 + at)));
}

/** @type {Story} */
async function lastNight({ page, open, picture }) {
  const sample = SAMPLES.outage();
  const { slot } = sample.duties[0];
  await open(sample, "?range=24h");
  await demandText(page, "#working", /100 % submitted.*Last duty lost/s);
  await demandText(page, "#history-range", /^last 24 hours$/);
  await page.locator("#duties-chart a:has(rect.bad)").first().click();
  await demandText(page, "#view-slots", /× not decided.*too few operators/s);
  await demandText(page, "#view-rewards", /Lost.*not decided/s);
  await picture("epochs");
  await page.locator(`#view-slots [data-slot="${slot}"]`).click();
  await demandText(page, "#stories", /Block of validator 1200007.*were not heard at all/s);
  await demandText(page, "#view-blocks", /missed: not decided/);

  await follow(page, "#trail", "Overview");
  await follow(page, "#blocks-table", "missed: not decided");
  await demandText(page, "#subject-title", new RegExp(`^Slot ${slot}$`));

  // a bar of a month has over 200 epochs
  await open(sample, "?range=30d");
  await demandText(page, "#income-range", /^last 30 days$/);
  await page.locator("#rewards-chart a:has(rect.bad)").first().click();
  await page.locator(`#view-slots [data-slot="${slot}"]`).waitFor();

  // so many are too long for their slots, and have bars of their own
  await open(sample, `?epochs=${NEWEST - 200}-${NEWEST - 20}`);
  await demandText(page, "#view-slots", /choose a bar/);
  await page.locator("#view-income a:has(rect.bad)").first().click();
  await page.locator(`#view-slots [data-slot="${slot}"]`).waitFor();
}

/** @type {Story} */
async function followedSlot({ page, open }) {
  const sample = SAMPLES.trouble();
  const failed = { ...sample.duties[0], slot: SLOT };
  sample.duties = [{ ...failed, outcome: "running", reason: null }];
  await open(sample);
  await page.locator(`#grid [data-slot="${SLOT}"]`).click();
  await demandText(page, "#slot-summary", /1 running/);
  sample.duties = [failed];
  sample.status.slot += 34;
  await lookUntil(page, "#slot-summary", /1 failed/);
  await demandText(page, "#stories", /What to do/);
}

/** @type {Story} */
async function noBlock({ page, open, picture }) {
  const sample = SAMPLES.good();
  const slot = SLOT - 40;
  const inclusion = [{ role: "sync_committee", included: 2, missed: 17, validators: [1_200_001] }];
  const cause = { ...SAMPLES.trouble().status.causes?.[1], code: "duties_not_included", sentence: "submitted duties reach no block" };
  Object.assign(sample.status, { inclusion, condition: "needs_attention", causes: [cause] });
  sample.slots[SLOT - slot].not_included = 1;
  sample.duties.push({ ...submittedDuty(slot, 300), role: "sync_committee", validator_index: 1_200_001, included: null, warnings: ["not_included"] });
  await open(sample);
  await demandText(page, '#working[data-level="watch"]', /1 reached no block.*Sync committee messages in the chain2 of 19/s);
  assert.equal(await page.locator(`#grid [data-slot="${slot}"]`).getAttribute("data-state"), "failed");
  assert.equal(await page.locator("#duties-chart rect.bad").count(), 1);
  await picture("no-block");
  await follow(page, "#first-cause", "1200001");
  await demandText(page, '#view-duties [data-level="bad"]', /Sync committee messagesubmitted, but in no block/);
}

/** @type {Story} */
async function nothingThere({ page, open }) {
  /** @type {[string, RegExp][]} */
  const answers = [
    ["validator=7", /no such validator/],
    [`owner=0x${"ab".repeat(20)}`, /no validator of this owner/],
    ["slot=5", /No duty is on record/],
    [`slot=${SLOT + 11}`, /has not begun. Validator 1200001 will propose/],
    [`epochs=${NEWEST + 500}`, /No duty is on record/],
    ["epochs=9999999999-0", /Epochs 0 to 255/],
    ["slot=-1", /A slot is a number/],
    ["validator=<img>", /by its index or by its whole key/],
  ];
  for (const [query, wanted] of answers) {
    await open(SAMPLES.good(), `?${query}`);
    await demandText(page, "#view", wanted);
    assert.doesNotMatch(await page.locator("#view").innerText(), /NaN|Invalid|undefined|Not up to date/, query);
  }
}

/** @type {Story} */
async function backAndRange({ page, open }) {
  await open(SAMPLES.trouble());
  await page.locator("#findings a").first().click();
  await page.locator('[data-range="7d"]').click();
  await page.goBack();
  await demandText(page, '#range [aria-pressed="true"]', /^3 h$/);
  await page.locator('[data-range="24h"]').click();
  await page.locator(`#grid [data-slot="${FAILED}"]`).scrollIntoViewIfNeeded();
  const top = await page.evaluate(() => scrollY);
  await page.locator(`#grid [data-slot="${FAILED}"]`).press("Enter");
  assert.ok(page.url().endsWith(`?slot=${FAILED}&range=24h`), page.url());
  await page.goBack();
  await filled(page);
  assert.equal(await page.locator(":focus").getAttribute("data-slot"), String(FAILED));
  assert.equal(await page.evaluate(() => scrollY), top);
}

/** @type {Story} */
async function steadyHand({ page, open }) {
  const sample = SAMPLES.trouble();
  await open(sample);
  const link = page.locator('#failures [data-key="not_decided"] a').first();
  const slot = await link.textContent();
  await link.focus();
  Object.assign(sample.slots[0], { running: 0, failed: 3, reasons: { not_decided: 3 } });
  await lookAgain(page);
  await page.locator(`#grid [data-slot="${SLOT}"][data-state="failed"]`).waitFor();
  assert.equal(await page.locator(":focus").textContent(), slot);

  const block = page.locator("#blocks-table a").first();
  const address = await block.getAttribute("href");
  await block.focus();
  sample.slots[1].proposals = 1;
  sample.duties.push({ ...submittedDuty(SLOT - 1, 900), role: "proposer" });
  await lookUntil(page, "#blocks-table", new RegExp(String(SLOT - 1)));
  assert.equal(await page.locator(":focus").getAttribute("href"), address);
}

/** @type {Story} */
async function onAPhone({ page, open }) {
  await open(SAMPLES.trouble());
  const figuresOf = async () => new Set((await page.locator("main").innerText()).match(/\d[\d.,]*/g));
  const wide = await figuresOf();
  await page.setViewportSize({ width: 390, height: 844 });
  const narrow = await figuresOf();
  assert.deepEqual([...wide].filter((figure) => !narrow.has(figure)), []);
  const box = await page.locator("#grid button").first().boundingBox();
  assert.ok(box && box.width >= 40 && box.height >= 40, JSON.stringify(box));
}

/** @type {Record<string, Story>} */
export const OPENING = {
  "an owner leads to a validator, a duty and its slot, and each has an address": ownerToDuty,
  "the search answers while it is typed in, by index, key, short form, owner and slot": searching,
  "the list of validators is in the order of their indices": listing,
  "last night's outage is opened from a red bar and from a missed block": lastNight,
  "an open slot follows its duties to their end": followedSlot,
  "duties that reached no block are red, and lead to their validator": noBlock,
  "an address that names nothing says so": nothingThere,
  "Back restores the range, the focus and the place": backAndRange,
  "a link does not change under the reader's hand": steadyHand,
  "a phone has the same figures, and cells that a finger hits": onAPhone,
};
