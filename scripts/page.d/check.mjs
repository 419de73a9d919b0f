// Opens the page in headless Chromium and uses it as an operator does.
import assert from "node:assert/strict";
import { mkdirSync, readFileSync } from "node:fs";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { messageOf } from "../devnet.d/lib/errors.mjs";
import { demandAccessible, demandText, launch } from "./browser.mjs";
import { HOSTILE, SAMPLES } from "./samples.mjs";
import { demandShape } from "./shape.mjs";
import { answerFrom, pageFiles, readPageFile, serve } from "./server.mjs";
/** @import { Browser, Page } from "playwright-core" */
/** @import { Sample } from "./samples.mjs" */

const WIDTHS = [1280, 390];
const COLOURS = /** @type {const} */ (["light", "dark"]);
/** All files together: a phone with a bad line has them in a second. */
const MOST_BYTES = 60_000;
const FOLDER = fileURLToPath(new URL("../../target/page", import.meta.url));

/** Looks again at once instead of after a slot. @param {Page} page */
const lookAgain = (page) => page.evaluate(() => document.dispatchEvent(new Event("visibilitychange")));

/** A look that is under way would swallow one request to look again. @param {Page} page @param {string} selector @param {RegExp} wanted */
async function lookUntil(page, selector, wanted) {
  for (let looks = 0; looks < 40 && !wanted.test((await page.locator(selector).textContent()) ?? ""); looks += 1) {
    await lookAgain(page);
    await page.waitForTimeout(250);
  }
  assert.match((await page.locator(selector).textContent()) ?? "", wanted);
}

/** The section that is filled last. */
export const LAST = "#latency:not([hidden])";

/** @param {string} folder where the screenshots go */
export async function check(folder = FOLDER) {
  mkdirSync(folder, { recursive: true });
  const browser = await launch();
  const results = { passed: 0, failed: 0 };
  /** @param {string} name @param {() => Promise<void> | void} run */
  const attempt = async (name, run) => {
    try {
      await run();
      results.passed += 1;
      console.log(`ok      ${name}`);
    } catch (error) {
      results.failed += 1;
      console.log(`FAILED  ${name}: ${messageOf(error)}`);
    }
  };
  try {
    await attempt("served as the node serves it", () => {
      assert.deepEqual(readPageFile("test/source.txt"), readFileSync(new URL("../../node/api/page/test/served.txt", import.meta.url)));
    });
    await attempt("small enough", () => {
      const bytes = pageFiles().reduce((sum, name) => sum + readPageFile(name).length, 0);
      assert.ok(bytes < MOST_BYTES, `${bytes} bytes`);
      console.log(`        ${bytes} bytes`);
    });
    for (const [name, make] of Object.entries(SAMPLES)) await checkSample(browser, { name, sample: make(), folder, attempt });
  } finally {
    await browser.close();
  }
  console.log(`screenshots: ${folder}`);
  console.log(`${results.passed} passed, ${results.failed} failed`);
  return results.failed === 0;
}

/** @typedef {(name: string, run: () => Promise<void> | void) => Promise<void>} Attempt */

/** @param {Browser} browser @param {{ name: string, sample: Sample, folder: string, attempt: Attempt }} what */
async function checkSample(browser, { name, sample, folder, attempt }) {
  /** Paths without an answer. */
  let dead = /^$/;
  /** @type {URL[]} */
  const requests = [];
  const server = await serve((asked) => {
    requests.push(asked);
    return dead.test(asked.pathname) ? null : answerFrom(sample, asked);
  }, 0);
  const page = await browser.newPage();
  /** @type {string[]} */
  const complaints = [];
  page.on("pageerror", (error) => complaints.push(error.message));
  page.on("console", (message) => message.type() === "error" && complaints.push(message.text()));
  try {
    await page.goto(server.url);
    await page.locator(LAST).waitFor();
    if (name === "large") await attempt("large: history costs little, and is asked for once", () => demandCheap(page, sample, requests));
    for (const width of WIDTHS) {
      for (const colorScheme of COLOURS) {
        await page.setViewportSize({ width, height: width > 600 ? 900 : 844 });
        await page.emulateMedia({ colorScheme });
        if (name in ANSWERS && colorScheme === "light") await attempt(`${name}: three answers on the first screen, ${width} pixels`, () => demandAnswers(page, ANSWERS[name]));
        // one state is enough for every combination; the others show other sections
        if (name === "trouble" || colorScheme === "light") await attempt(`${name}: accessible, ${width} pixels, ${colorScheme}`, () => demandAccessible(page));
        await page.screenshot({ path: path.join(folder, `${name}-${width}-${colorScheme}.png`), fullPage: true });
      }
    }
    await attempt(`${name}: what is to be seen`, async () => {
      await EXPECTED[name](page);
      // with the lists that it opened
      await demandAccessible(page);
      await page.setViewportSize({ width: WIDTHS[0], height: 900 });
      await page.emulateMedia({ colorScheme: "light" });
      await demandAccessible(page);
      await page.screenshot({ path: path.join(folder, `${name}-used.png`), fullPage: true });
    });
    await attempt(`${name}: the answers have the API's shape`, () => requests.forEach((asked) => demandShape(asked, JSON.parse(answerFrom(sample, asked).body))));
    await attempt(`${name}: no errors, nothing that the policy forbids`, () => assert.deepEqual(complaints, []));
    if (name !== "good") return;
    dead = /slots/;
    await lookAgain(page);
    await attempt("what is not known is not called good", async () => {
      for (const id of ["working", "history", "latency", "duties"]) await demandText(page, `#${id} .trouble`, /Not up to date/);
      await page.locator("#reasons li").waitFor({ state: "detached" });
    });
    dead = /./;
    await lookAgain(page);
    await attempt("a node that is gone is said to be gone", async () => {
      await demandText(page, "h1", /does not answer/);
      await demandAccessible(page);
    });
    await page.screenshot({ path: path.join(folder, "down.png"), fullPage: true });
    dead = /^$/;
    await lookAgain(page);
    await attempt("and back when it is back", () => demandText(page, "h1", /Ready/));
    await attempt("a cluster whose balance cannot be read is something to do", async () => {
      const { clusters } = sample;
      sample.clusters = clusters?.map((one) => ({ ...one, balance: null, runway_days: null, problem: "the execution client did not answer" }));
      try {
        await lookUntil(page, "#findings", /runway/);
      } finally {
        sample.clusters = clusters;
      }
    });
    await attempt("an answer that is no status does not end the page", async () => {
      const { status } = sample;
      Object.assign(sample, { status: { message: "a gateway's own answer" } });
      try {
        await lookUntil(page, "h1", /does not answer/);
      } finally {
        sample.status = status;
      }
      await lookUntil(page, "#reasons", /Nothing to do/);
    });
    await attempt("after an outage, old answers do not say that there is nothing to do", async () => {
      dead = /./;
      await lookUntil(page, "h1", /does not answer/);
      let release = () => {};
      const released = new Promise((resolve) => (release = () => resolve(undefined)));
      await page.route("**/v1/peers*", (route) => released.then(() => route.continue()));
      dead = /^$/;
      try {
        await lookUntil(page, "h1", /Ready/);
        assert.equal(await page.locator("#reasons").textContent(), "");
      } finally {
        release();
      }
      await lookUntil(page, "#reasons", /Nothing to do/);
    });
    await attempt("a node that hears only itself blames nobody else", async () => {
      const { committees } = sample;
      sample.committees = committees.map((one) => ({ ...one, taking_part: 1, operators: one.operators.map((member) => (member.own ? member : { ...member, took_part: 0, last_slot: null })) }));
      try {
        await lookUntil(page, "#committees-worst", /No quorum/);
        for (const id of ["#operators-big", "#committees-worst .advice"]) assert.match((await page.locator(id).first().textContent()) ?? "", /this node's network/);
      } finally {
        sample.committees = committees;
      }
    });
    await attempt("lost rewards are something to do, although every recorded duty was submitted", async () => {
      Object.assign(sample.rewards?.epochs.at(-1)?.sums?.gwei ?? {}, { earned: 0 });
      // rewards are not asked for every slot
      sample.status.slot += 16;
      await lookUntil(page, "#findings", /lost over 10 %/);
      assert.equal(await page.locator("#reasons").textContent(), "");
      await page.locator(`#grid [data-slot="${sample.status.slot}"]`).waitFor();
    });
    await attempt("an epoch later the keyboard is where it was", async () => {
      const { slot } = sample.status;
      await page.locator(`#grid [data-slot="${slot}"]`).focus();
      sample.status.slot += 32;
      await lookAgain(page);
      await page.locator(`#grid [data-slot="${slot + 32}"]`).waitFor();
      assert.equal(await page.locator("#grid :focus").getAttribute("data-slot"), String(slot));
    });
  } finally {
    await page.close();
    server.close();
  }
}

/** Is it working, what did it earn and lose, who is the problem. @type {Record<string, Record<string, RegExp>>} */
const ANSWERS = {
  good: { state: /Ready.*Nothing to do/s, working: /100 % submitted.*of the duties recorded/s, rewards: /0\.1061 ETH earned.*Lost0\.000058 ETH/s, operators: /All 13 take part/ },
  trouble: {
    state: /Not ready.*no quorum/s,
    working: /91\.9 % submitted.*not decided118/s,
    rewards: /0\.1718 ETH earned.*1 not fully known.*Lost0\.003000 ETH.*not decided0\.002500 ETH.*wrong head.*missed0\.040000 ETH/s,
    operators: /3 of 34 have problems.*110 missing.*0\.001250.*109 missing.*117 late.*640 ms/s,
  },
  large: { state: /Ready/, working: /100 % submitted/, rewards: /ETH earned.*Lost/s, operators: /All 41 take part/ },
  started: { state: /Not ready/, working: /Not known/, rewards: /Not known/, operators: /Not known/ },
};

/** @param {Page} page @param {Record<string, RegExp>} answers by section */
async function demandAnswers(page, answers) {
  for (const [id, wanted] of Object.entries(answers)) {
    assert.match((await page.locator(`#${id}`).textContent()) ?? "", wanted);
    const below = await page.locator(`#${id}`).evaluate((section) => section.getBoundingClientRect().bottom + scrollY - innerHeight);
    assert.ok(below <= 0, `#${id} ends ${below} pixels below the first screen`);
  }
}

/** @param {Page} page @param {string} id @param {{ unit: RegExp, epochs: number, unknown: number, marked: number }} wanted */
async function demandChart(page, id, { unit, epochs, unknown, marked }) {
  const labels = await page.locator(`#${id} svg text`).allTextContents();
  assert.match(labels[0], unit);
  assert.ok(labels.includes("epoch") && labels.includes("0") && labels.filter((label) => /^285\d{3}$/.test(label)).length >= 3, `the axes of #${id}: ${labels}`);
  assert.deepEqual(["?", "×"].map((sign) => labels.filter((label) => label === sign).length), [unknown, marked], `the signs of #${id}`);
  const values = await page.locator(`#${id} li`).allTextContents();
  assert.deepEqual([values.length, values.filter((text) => text.endsWith("not known")).length], [epochs, unknown], `the values of #${id}`);
  assert.doesNotMatch(await page.locator(`#${id}`).innerHTML(), /NaN|Infinity|undefined/);
}

/** @param {Page} page @param {Sample} sample @param {URL[]} requests since the page was opened */
async function demandCheap(page, { status }, requests) {
  const to = (/** @type {string} */ route) => requests.filter(({ pathname }) => pathname === `/v1/${route}`).map(({ searchParams }) => searchParams);
  assert.ok([...to("slots"), ...to("duties")].every((asked) => status.slot - Number(asked.get("from_slot")) < 256), "slots that the node reads from its disk");
  assert.ok(to("duties").length <= 32 && to("duties").every((asked) => asked.get("limit") === "1"), "more than a sample of the records");
  assert.ok(new Set(to("duties").map((asked) => asked.get("committee"))).size > 16, "the sample is of few committees");
  const before = ["slots", "duties", "rewards"].map((route) => to(route).length);
  const answered = page.waitForResponse(/v1\/committees/);
  await lookAgain(page);
  await answered;
  await page.waitForTimeout(500);
  assert.deepEqual(["slots", "duties", "rewards"].map((route, at) => to(route).length - before[at]), [1, 0, 0], "requests of a further look");
}

/** @type {Record<string, (page: Page) => Promise<void>>} */
const EXPECTED = {
  good: async (page) => {
    await demandText(page, "h1", /^Ready$/);
    assert.equal(await page.locator("#findings li").count(), 0);
    assert.ok(await page.locator("#committees-worst .members").first().isVisible(), "the committees are folded away");
    await demandChart(page, "duties-chart", { unit: /duties/, epochs: 16, unknown: 0, marked: 0 });
    await demandChart(page, "rewards-chart", { unit: /%/, epochs: 32, unknown: 0, marked: 0 });
    // the newest epoch has had no sample yet
    await demandChart(page, "latency-chart", { unit: /ms/, epochs: 16, unknown: 1, marked: 0 });
    await page.locator("#duties-chart summary").click();
    const answered = page.waitForResponse(/v1\/slots/);
    await lookAgain(page);
    await answered;
    await page.waitForTimeout(500);
    assert.ok(await page.locator("#duties-chart li").first().isVisible(), "the values were closed by the next look");
  },
  large: async (page) => {
    await demandChart(page, "duties-chart", { unit: /duties/, epochs: 8, unknown: 0, marked: 0 });
    await page.locator("#validators-more summary").click();
    await demandText(page, "#found", /100 of 3,000/);
    const first = await page.locator("#validators-list code").first().textContent();
    await page.locator("#next").click();
    await page.locator("#first").waitFor();
    assert.notEqual(await page.locator("#validators-list code").first().textContent(), first);
    await page.locator("#by-name").fill("1200007");
    await page.locator("#by-name").press("Enter");
    await page.locator("#first").waitFor({ state: "hidden" });
    assert.equal(await page.locator("#validators-list > li").count(), 1);
  },
  trouble: async (page) => {
    await demandText(page, "h1", /^Not ready$/);
    await demandText(page, "#committees-worst", /no quorum/i);
    // the monitoring scenario of the local network looks for this
    await demandText(page, "#committees-summary", /Missing:.*operator 109/);
    await demandChart(page, "duties-chart", { unit: /duties/, epochs: 16, unknown: 1, marked: 7 });
    await demandChart(page, "rewards-chart", { unit: /%/, epochs: 32, unknown: 1, marked: 5 });
    await demandChart(page, "latency-chart", { unit: /ms/, epochs: 16, unknown: 2, marked: 0 });
    await demandText(page, "#clusters-worst", /Liquidated.*12 days of runway.*1\.5 ETH/s);
    await page.locator("#validators-more summary").click();
    await demandText(page, "#validators-list", /encrypted for another key/);
    // by keyboard alone, from the newest slot to the last one that failed
    await page.locator('#grid [tabindex="0"]').focus();
    for (let steps = 0; steps < 64 && (await page.locator('#grid [data-state="failed"]:focus').count()) === 0; steps += 1) await page.keyboard.press("ArrowLeft");
    await page.keyboard.press("Enter");
    await demandText(page, "#stories", /What to do.*Missing.*were not heard at all.*Leader/s);
    await demandText(page, "#stories", /unknown head block/);
  },
  single: async (page) => {
    await demandText(page, "h1", /^Ready$/);
    await demandText(page, "#validators-summary", /1 ready/);
    await demandText(page, "#rewards", /Not known.*no account/s);
    assert.doesNotMatch(await page.locator("#rewards").innerText(), /ETH/);
    await demandText(page, "#operators tr:last-child td:last-child", /^\?$/);
  },
  started: async (page) => {
    await demandText(page, "h1", /^Not ready$/);
    await demandText(page, "#who", /not\sknown\syet/);
    for (const id of ["duties", "rewards", "latency"]) await demandText(page, `#${id}-chart`, /^Not known yet/);
  },
  strange: async (page) => {
    await page.locator("#failures button[data-slot]").click();
    await page.locator("#peers-more summary").click();
    await page.locator("#validators-more summary").click();
    for (const place of ["#findings", "#rewards", "#stories", "#peers-bad", "#clusters-worst", "#validators-list", "#facts"]) {
      await page.locator(place).filter({ hasText: HOSTILE }).waitFor({ timeout: 30_000 });
    }
    assert.equal(await page.locator("main img, main script").count(), 0, "a stranger's markup became an element");
    assert.doesNotMatch(await page.title(), /harmed/);
  },
};
