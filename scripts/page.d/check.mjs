// Opens the page in headless Chromium and uses it as an operator does.
import assert from "node:assert/strict";
import { mkdirSync, readFileSync } from "node:fs";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { messageOf } from "../devnet.d/lib/errors.mjs";
import { demandAccessible, demandText, launch } from "./browser.mjs";
import { HOSTILE, SAMPLES } from "./samples.mjs";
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
  const server = await serve((asked) => (dead.test(asked.pathname) ? null : answerFrom(sample, asked)), 0);
  const page = await browser.newPage();
  /** @type {string[]} */
  const complaints = [];
  page.on("pageerror", (error) => complaints.push(error.message));
  page.on("console", (message) => message.type() === "error" && complaints.push(message.text()));
  try {
    await page.goto(server.url);
    await page.locator("#chain:not([hidden])").waitFor();
    await attempt(`${name}: what is to be seen`, () => EXPECTED[name](page));
    for (const width of WIDTHS) {
      for (const colorScheme of COLOURS) {
        await page.setViewportSize({ width, height: width > 600 ? 900 : 844 });
        await page.emulateMedia({ colorScheme });
        // one state is enough for every combination; the others show other sections
        if (name === "trouble" || colorScheme === "light") await attempt(`${name}: accessible, ${width} pixels, ${colorScheme}`, () => demandAccessible(page));
        await page.screenshot({ path: path.join(folder, `${name}-${width}-${colorScheme}.png`), fullPage: true });
      }
    }
    await attempt(`${name}: no errors, nothing that the policy forbids`, () => assert.deepEqual(complaints, []));
    if (name !== "good") return;
    dead = /slots/;
    await lookAgain(page);
    await attempt("what is not known is not called good", async () => {
      await demandText(page, "#duties .trouble", /Not up to date/);
      await page.locator("#reasons li").waitFor({ state: "detached" });
    });
    dead = /./;
    await lookAgain(page);
    await attempt("a node that is gone is said to be gone", async () => {
      await demandText(page, "h1", /does not answer/);
      await demandAccessible(page);
    });
    await page.screenshot({ path: path.join(folder, "down-390-dark.png"), fullPage: true });
    dead = /^$/;
    await lookAgain(page);
    await attempt("and back when it is back", () => demandText(page, "h1", /Ready/));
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

/** @type {Record<string, (page: Page) => Promise<void>>} */
const EXPECTED = {
  good: async (page) => {
    await demandText(page, "h1", /^Ready$/);
    assert.equal(await page.locator("#findings li").count(), 0);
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
    await demandText(page, "#rewards", /2 epochs, 1 unknown: 0\.009000 ETH of 0\.012000 ETH earned\. 0\.002500 ETH lost: not decided.*wrong head\. Missed payloads: 0\.040000 ETH/s);
    await demandText(page, "#clusters-worst", /Liquidated.*12 days of runway.*1\.5 ETH/s);
    await page.locator("#validators-more summary").click();
    await demandText(page, "#validators-list", /encrypted for another key/);
    // by keyboard alone, from the newest slot to the last one that failed
    await page.locator('#grid [tabindex="0"]').focus();
    for (let steps = 0; steps < 64 && (await page.locator('#grid [data-state="failed"]:focus').count()) === 0; steps += 1) await page.keyboard.press("ArrowLeft");
    await page.keyboard.press("Enter");
    await demandText(page, "#stories", /What to do.*Missing.*were not heard at all.*Led by/s);
    await demandText(page, "#stories", /unknown head block/);
  },
  single: async (page) => {
    await demandText(page, "h1", /^Ready$/);
    await demandText(page, "#validators-summary", /1 ready/);
  },
  started: async (page) => {
    await demandText(page, "h1", /^Not ready$/);
    await demandText(page, "#who", /not\sknown\syet/);
  },
  strange: async (page) => {
    await page.locator("#failures button[data-slot]").click();
    await page.locator("#peers-more summary").click();
    await page.locator("#validators-more summary").click();
    for (const place of ["#findings", "#stories", "#peers-bad", "#clusters-worst", "#validators-list", "#facts"]) {
      await page.locator(place).filter({ hasText: HOSTILE }).waitFor({ timeout: 30_000 });
    }
    assert.equal(await page.locator("main img, main script").count(), 0, "a stranger's markup became an element");
    assert.doesNotMatch(await page.title(), /harmed/);
  },
};
