// Opens the page in headless Chromium and uses it as an operator does.
import assert from "node:assert/strict";
import { mkdirSync, readFileSync } from "node:fs";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { messageOf } from "../devnet.d/lib/errors.mjs";
import { demandAccessible, filled, launch } from "./browser.mjs";
import { checkChanges } from "./changes.mjs";
import { demandAnswers, demandCheap, demandNoGreen, demandTroubleFirst, greenOnes } from "./demands.mjs";
import { ANSWERS, EXPECTED, TROUBLE } from "./expected.mjs";
import { LOCKED } from "./locked.mjs";
import { MOVING } from "./moving.mjs";
import { OPENING } from "./opening.mjs";
import { OUTAGES } from "./outages.mjs";
import { NOW, SAMPLES } from "./samples.mjs";
import { demandShape } from "./shape.mjs";
import { answerFrom, pageFiles, readPageFile, serve } from "./server.mjs";
import { TRUTHFUL } from "./truthful.mjs";
import { UNANSWERED } from "./unanswered.mjs";
import { walk } from "./walk.mjs";
/** @import { Browser, Page } from "playwright-core" */
/** @import { Sample } from "./samples.mjs" */

const WIDTHS = [1280, 390];
const COLOURS = /** @type {const} */ (["light", "dark"]);
/** All files together, as they are served. */
const MOST_BYTES = 200_000;
const FOLDER = fileURLToPath(new URL("../../target/page", import.meta.url));

/** @param {{ dir?: string, node?: string, only?: string }} options as the usage has them */
export async function check({ dir: folder = FOLDER, node, only = "" }) {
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
      assert.deepEqual(readPageFile("test/source.txt"), readFileSync(new URL("../../node/interfaces/api/page/test/served.txt", import.meta.url)));
    });
    await attempt("small enough", () => {
      const bytes = pageFiles().reduce((sum, name) => sum + readPageFile(name).length, 0);
      assert.ok(bytes < MOST_BYTES, `${bytes} bytes`);
      console.log(`        ${bytes} bytes`);
    });
    /** @type {Record<string, Story>} */
    const stories = node ? { [`from an owner to a duty at ${node}`]: ({ page, picture }) => walk(page, node, picture) } : { ...OPENING, ...MOVING, ...OUTAGES, ...TRUTHFUL, ...UNANSWERED, ...LOCKED };
    const isChosen = (/** @type {[string, unknown]} */ [name]) => new RegExp(only).test(name);
    for (const [name, story] of Object.entries(stories).filter(isChosen)) await attempt(name, () => play(browser, story, folder));
    for (const [name, make] of Object.entries(node ? {} : SAMPLES).filter(isChosen)) await checkSample(browser, { name, sample: make(), folder, attempt });
  } finally {
    await browser.close();
  }
  console.log(`screenshots: ${folder}`);
  console.log(`${results.passed} passed, ${results.failed} failed`);
  return results.failed === 0;
}

/** @typedef {(name: string, run: () => Promise<void> | void) => Promise<void>} Attempt */

/**
 * A use of the page in a tab of its own. `open` shows a sample at an address; `picture` checks and keeps what is shown, wide and light, and narrow and dark.
 * @typedef {(stage: { page: Page, open: (sample: Sample, query?: string) => Promise<void>, picture: (name: string) => Promise<void> }) => Promise<void>} Story
 */

/** @param {Browser} browser @param {Story} story @param {string} folder */
async function play(browser, story, folder) {
  /** @type {Sample | undefined} */
  let shown;
  /** @type {URL[]} */
  const requests = [];
  const server = await serve((asked) => {
    requests.push(asked);
    return shown ? answerFrom(shown, asked) : null;
  }, 0);
  const page = await browser.newPage({ viewport: { width: WIDTHS[0], height: 900 } });
  /** @type {string[]} */
  const complaints = [];
  page.on("pageerror", (error) => complaints.push(error.message));
  page.on("console", (message) => message.type() === "warning" && complaints.push(message.text()));
  /** @param {Sample} sample */
  const open = async (sample, query = "") => {
    shown = sample;
    await page.clock.setFixedTime(NOW);
    await page.goto(server.url + query);
    // an address may open a view in place of the overview
    if (!query || query.startsWith("?range=")) await filled(page);
  };
  /** @param {string} name */
  const picture = async (name) => {
    for (const at of [1, 0]) {
      await page.setViewportSize({ width: WIDTHS[at], height: 900 });
      await page.emulateMedia({ colorScheme: COLOURS[at] });
      await page.screenshot({ path: path.join(folder, `${name}-${WIDTHS[at]}-${COLOURS[at]}.png`), fullPage: true });
      await demandAccessible(page);
    }
  };
  try {
    await story({ page, open, picture });
    assert.deepEqual(complaints, []);
    for (const asked of requests) if (shown) demandShape(asked, JSON.parse(answerFrom(shown, asked).body));
  } finally {
    await page.close();
    server.close();
  }
}

/** @param {Browser} browser @param {{ name: string, sample: Sample, folder: string, attempt: Attempt }} what */
async function checkSample(browser, { name, sample, folder, attempt }) {
  const outage = { paths: /^$/ };
  /** @type {URL[]} */
  const requests = [];
  const server = await serve((asked) => {
    requests.push(asked);
    return outage.paths.test(asked.pathname) ? null : answerFrom(sample, asked);
  }, 0);
  const page = await browser.newPage();
  /** @type {string[]} */
  const complaints = [];
  page.on("pageerror", (error) => complaints.push(error.message));
  page.on("console", (message) => message.type() === "error" && complaints.push(message.text()));
  try {
    await page.clock.setFixedTime(NOW);
    const started = performance.now();
    await page.goto(server.url);
    await filled(page);
    if (name === "large") console.log(`        3,000 validators: every section is filled after ${Math.round(performance.now() - started)} ms`);
    if (name === "large") await attempt("large: history costs little, and is asked for once", () => demandCheap(page, sample, requests));
    for (const width of WIDTHS) {
      for (const colorScheme of COLOURS) {
        await page.setViewportSize({ width, height: width > 600 ? 900 : 844 });
        await page.emulateMedia({ colorScheme });
        if (colorScheme === "light" && width < 600 && name in TROUBLE) await attempt(`${name}: the trouble comes first, ${width} pixels`, () => demandTroubleFirst(page, TROUBLE[name]));
        else if (colorScheme === "light" && name in ANSWERS) await attempt(`${name}: the answers on the first screen, ${width} pixels`, () => demandAnswers(page, ANSWERS[name]));
        if (width > 600 && !sample.status.ready) await attempt(`${name}: nothing is green, ${colorScheme}`, () => demandNoGreen(page));
        if (width > 600 && name === "good") await attempt(`good: green is found where it is, ${colorScheme}`, async () => assert.ok((await greenOnes(page)).length > 100));
        // one state is enough for every combination; the others show other sections
        if (name in TROUBLE || colorScheme === "light") await attempt(`${name}: accessible, ${width} pixels, ${colorScheme}`, () => demandAccessible(page));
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
    if (name === "good") await checkChanges(page, { sample, outage, folder, attempt });
  } finally {
    await page.close();
    server.close();
  }
}
