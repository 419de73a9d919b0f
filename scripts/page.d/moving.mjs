// Getting around: the search leads where it says, and focus and scrolling stay with the reader.
import assert from "node:assert/strict";
import { demandText, filled } from "./browser.mjs";
import { SAMPLES, SLOT, submittedDuty } from "./samples.mjs";
/** @import { Page } from "playwright-core" */
/** @import { Story } from "./check.mjs" */

/** @param {Page} page @param {string} text */
async function enter(page, text) {
  await page.locator("#search").fill(text);
  await page.keyboard.press("Enter");
}

/** @param {Page} page */
const focusedSection = (page) => page.evaluate(() => document.activeElement?.closest("section")?.id);

/** @type {Story} */
async function digits({ page, open }) {
  const sample = SAMPLES.good();
  sample.validators[7].public_key = `0x81054b${"c".repeat(90)}`;
  sample.validators[8].owner = `0x996550${"d".repeat(34)}`;
  await open(sample);
  for (const [text, wanted] of /** @type {const} */ ([["8105", /^Validator 1200007 /], ["9965", /^Owner 0x996550/]])) {
    await page.locator("#search").fill(text);
    await demandText(page, "#found li:first-child", wanted);
  }
  await page.locator("#search").fill("777777");
  await demandText(page, "#found-note", /no validator with the index 777777/);
  await page.keyboard.press("Enter");
  await demandText(page, "#subject", /Slot 777777.*no validator with the index 777777/s);
  await enter(page, "1200007");
  await demandText(page, "#subject-title", /^Validator 1200007$/);
  assert.doesNotMatch(await page.locator("#subject").innerText(), /no validator/);
}

/** @type {Story} */
async function toSection({ page, open }) {
  await open(SAMPLES.trouble());
  await page.getByRole("link", { name: /duties failed/ }).press("Enter");
  assert.equal(await focusedSection(page), "duties");
  await page.keyboard.press("Tab");
  assert.equal(await focusedSection(page), "duties");

  // as whoever is sent the address
  const address = page.url();
  await page.goto("about:blank");
  await page.goto(address);
  await filled(page);
  await page.locator("#duties h2:focus").waitFor();

  await page.locator(`#grid [data-slot="${SLOT}"]`).press("Enter");
  await page.getByRole("link", { name: "4 causes" }).press("Enter");
  assert.equal(await focusedSection(page), "state");
}

/** @type {Story} */
async function manyValidators({ page, open }) {
  const sample = SAMPLES.large();
  const { owner } = sample.validators[0];
  for (const one of sample.validators.slice(0, 1250)) one.owner = owner;
  const number = sample.validators.filter((one) => one.owner === owner).length.toLocaleString("en");
  await open(sample, `?owner=${owner}`);
  await demandText(page, "#subject", new RegExp(`Validators${number} ready`));
  await demandText(page, "#view-rewards", /in 28 epochs/);
  await page.getByRole("link", { name: "Next →" }).press("Enter");
  await demandText(page, "#view-validators", new RegExp(`101 to 200 of ${number}`));
  assert.equal(await focusedSection(page), "view-validators");

  const link = page.getByRole("link", { name: "1200180", exact: true });
  await link.scrollIntoViewIfNeeded();
  const top = await page.evaluate(() => scrollY);
  assert.ok(top > 1000, `${top}`);
  await link.press("Enter");
  await demandText(page, "#validator-facts", /Public key/);
  await page.goBack();
  await page.waitForFunction((wanted) => scrollY === wanted, top);
  assert.equal(await page.locator(":focus").textContent(), "1200180");
}

/** @type {Story} */
async function chosenDuty({ page, open }) {
  const sample = SAMPLES.good();
  const slot = SLOT - 9;
  sample.duties.push({ ...submittedDuty(slot, 500), role: "aggregator", included: null });
  await open(sample, `?slot=${slot}`);
  for (const name of ["Attestation", "Aggregate"]) {
    await page.locator("#view-duties").getByRole("link", { name }).click();
    await page.locator("#view-attester").waitFor();
    assert.match((await page.locator("#view-cards h2").first().textContent()) ?? "", new RegExp(`^${name}`));
    await page.goBack();
  }
}

/** What is wider than its card. @param {Page} page */
const overhanging = (page) =>
  page.locator("section :is(td, th, dd, p, h3):visible").evaluateAll((all) => {
    const isOver = (/** @type {Element} */ one) => one.getBoundingClientRect().right > (one.closest("section")?.getBoundingClientRect().right ?? 0);
    return all.filter(isOver).map((one) => one.textContent);
  });

/** @type {Story} */
async function longNames({ page, open, picture }) {
  const sample = SAMPLES.trouble();
  const slot = SLOT - 2;
  const block = submittedDuty(slot, 900);
  sample.duties.push({ ...block, role: "proposer", heard: { ...block.heard, pre_signatures: block.heard?.prepares } });
  const longest = `${"operations".repeat(5)}@example.org`;
  sample.status.operator_names = { by_id: { 101: longest, 108: "Alice, alice@example.org", 109: longest }, problem: null };
  await page.setViewportSize({ width: 390, height: 844 });
  await open(sample);
  assert.deepEqual(await overhanging(page), []);
  await open(sample, `?validator=1200000&slot=${slot}`);
  await demandText(page, "#view-proposer", /alice@example\.org/);
  assert.deepEqual(await overhanging(page), []);
  await picture("named-duty");
}

/** @type {Record<string, Story>} */
export const MOVING = {
  "digits find keys and owners too, and an index of another node is said to be none": digits,
  "a link to a section takes the focus there": toSection,
  "an owner of over 1,000 validators is paged, and Back returns to the same row": manyValidators,
  "the duty that was chosen is on top": chosenDuty,
  "long names of operators fit a phone": longNames,
};
