// What the node does not answer is not known: it is neither "none" nor being read for ever.
import assert from "node:assert/strict";
import { demandText } from "./browser.mjs";
import { lookUntil } from "./demands.mjs";
import { NOW, SAMPLES, SLOT } from "./samples.mjs";
/** @import { Page } from "playwright-core" */
/** @import { Story } from "./check.mjs" */

/** @param {Page} page @param {RegExp} routes */
const refuse = (page, routes) => page.route(routes, (route) => route.fulfill({ status: 500, json: { error: "the journal cannot be read" } }));

/** @type {Story} */
async function down({ page, open }) {
  const sample = SAMPLES.good();
  await open(sample);
  await refuse(page, /v1\//);
  await lookUntil(page, "h1", /does not respond/);
  for (const link of [`#grid [data-slot="${SLOT - 5}"]`, "#owners a", "#seats a", "#validators-summary a", "#grid a"]) {
    await page.locator(link).first().click();
    await demandText(page, "#view", /Not known: the node did not respond/);
    assert.doesNotMatch(await page.locator("#view").innerText(), /Reading|None/, link);
    await page.goBack();
  }
  await page.locator("#search").focus();
  await page.locator("#search").fill("12");
  await demandText(page, "#found-note", /Not up to date/);
  await page.locator("#search").fill("1200007");
  await demandText(page, "#found li:first-child", /^Validator 1200007/);
  assert.match((await page.locator("#found-note").textContent()) ?? "", /Not up to date/);

  // what was to come has passed
  await page.clock.setFixedTime(NOW + 600_000);
  await demandText(page, "#upcoming-big", /^Not known$/);

  await page.keyboard.press("Enter");
  await page.unrouteAll();
  await lookUntil(page, "#subject", /Public key/);
}

/** @type {Story} */
async function refused({ page, open }) {
  const sample = SAMPLES.good();
  await refuse(page, /v1\/(rewards|committees|clusters|peers)/);
  await open(sample);
  await demandText(page, "#blocks", /Not up to date.*there may be more.*9123443/s);
  for (const id of ["clusters", "peers"]) await page.locator(`#${id}-more summary`).click();
  await demandText(page, "#rewards-big", /^Not known$/);
  await page.unrouteAll();
  await refuse(page, /v1\/(committees|clusters|peers)/);
  await lookUntil(page, "#blocks-summary", /^\d+ proposals on record/);
  assert.doesNotMatch(await page.locator("main").innerText(), /None/);

  await refuse(page, /v1\/rewards/);
  await open(SAMPLES.single());
  await demandText(page, "#blocks-summary", /^Not known\.$/);
  await open(sample, "?epochs=285000");
  await demandText(page, "#view-rewards", /Not known: the journal cannot be read/);
}

/** @type {Record<string, Story>} */
export const UNANSWERED = {
  "with the node down, views and the search say so, and go on when it is back": down,
  "what a route refuses is not known, and is not none": refused,
};
