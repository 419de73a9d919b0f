// What is demanded of the page in more than one state.
import assert from "node:assert/strict";
import { demandText } from "./browser.mjs";
/** @import { Page } from "playwright-core" */
/** @import { Sample } from "./samples.mjs" */

/** Looks again at once instead of after a slot. @param {Page} page */
export const lookAgain = (page) => page.evaluate(() => document.dispatchEvent(new Event("visibilitychange")));

/** @param {Page} page @param {string} selector @param {RegExp} wanted */
export async function lookUntil(page, selector, wanted) {
  for (let looks = 0; looks < 40 && !wanted.test((await page.locator(selector).textContent()) ?? ""); looks += 1) {
    await lookAgain(page);
    await page.waitForTimeout(250);
  }
  assert.match((await page.locator(selector).textContent()) ?? "", wanted);
}

/** @param {Page} page @param {Record<string, RegExp>} answers by section */
export async function demandAnswers(page, answers) {
  for (const [id, wanted] of Object.entries(answers)) {
    assert.match((await page.locator(`#${id}`).textContent()) ?? "", wanted);
    const below = await page.locator(`#${id}`).evaluate((section) => section.getBoundingClientRect().bottom + scrollY - innerHeight);
    assert.ok(below <= 0, `#${id} ends ${below} pixels below the first screen`);
  }
}

/** @param {Page} page @param {string} id @param {{ unit: RegExp, columns: number, unknown: number, marked: number }} wanted */
export async function demandChart(page, id, { unit, columns, unknown, marked }) {
  const labels = await page.locator(`#${id} svg text`).allTextContents();
  assert.match(labels[0], unit);
  assert.ok(labels.includes("0") && labels.filter((label) => /^\d\d:\d\d$/.test(label)).length >= 2, `the axes of #${id}: ${labels}`);
  assert.deepEqual(["?", "×"].map((sign) => labels.filter((label) => label === sign).length), [unknown, marked], `the signs of #${id}`);
  const values = await page.locator(`#${id} li`).allTextContents();
  assert.deepEqual([values.length, values.filter((text) => text.endsWith("not known")).length], [columns, unknown], `the values of #${id}`);
  assert.doesNotMatch(await page.locator(`#${id}`).innerHTML(), /NaN|Infinity|undefined/);
}

/** @param {Page} page @param {Sample} sample @param {URL[]} requests since the page was opened */
export async function demandCheap(page, { status }, requests) {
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

/** @param {Page} page @param {string[]} codes in the status's order @param {RegExp} remedy of the first */
export async function demandCauses(page, codes, remedy) {
  assert.equal(await page.locator("#state").getAttribute("data-cause"), codes[0]);
  assert.deepEqual(await page.locator("#state li").evaluateAll((all) => all.map((one) => one.dataset.code)), codes);
  await demandText(page, "#first-cause .advice", remedy);
}

/** By the colours that the browser has computed, whichever rule gave them. @param {Page} page */
export const greenOnes = (page) =>
  page.locator("main *").evaluateAll((all) => {
    const isGreen = (/** @type {string} */ colour) => {
      const [red, green, blue] = (colour.match(/[\d.]+/g) ?? []).map(Number);
      return green > red + 8 && green > blue + 8;
    };
    const colours = (/** @type {Element} */ one) => ["color", "background-color", "fill", "border-left-color"].map((name) => getComputedStyle(one).getPropertyValue(name));
    return all.filter((one) => colours(one).some(isGreen)).map((one) => one.outerHTML.slice(0, 100));
  });

/** @param {Page} page */
export const demandNoGreen = async (page) => assert.deepEqual((await greenOnes(page)).slice(0, 3), []);

/** @param {Page} page @param {string} id of the section that has the trouble */
export async function demandTroubleFirst(page, id) {
  const tops = await page.locator("section:visible").evaluateAll((all) => all.map((one) => ({ id: one.id, top: one.getBoundingClientRect().top + scrollY, room: innerHeight })));
  const [banner, next] = tops.sort((a, b) => a.top - b.top);
  assert.deepEqual([banner.id, next.id], ["state", id]);
  assert.ok(next.top + 150 < next.room, `#${id} begins ${next.top} pixels down`);
}
