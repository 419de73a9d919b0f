// An outage opens as one thing, with its cost and who was missing.
import assert from "node:assert/strict";
import { demandText } from "./browser.mjs";
import { EPOCH, NEWEST, SAMPLES, SLOT, failedDuty } from "./samples.mjs";
/** @import { Page } from "playwright-core" */
/** @import { Amounts, Duty } from "../../node/interfaces/api/page/types.d.ts" */
/** @import { Story } from "./check.mjs" */
/** @import { Sample } from "./samples.mjs" */

/** @param {Sample} sample @param {number} from @param {number} to slots, in which every duty fails @param {Partial<Duty>} [how] */
function fail(sample, from, to, how) {
  for (const one of sample.slots.filter(({ slot }) => slot >= from && slot <= to)) {
    sample.duties.push(...Array.from({ length: one.submitted }, (_, index) => failedDuty(one.slot, index, how)));
    Object.assign(one, { submitted: 0, failed: one.submitted, reasons: { not_decided: one.submitted } });
  }
}

/** @param {Sample} sample @param {number} from @param {number} to epochs, of which each loses a million gwei @param {string} cause @param {Amounts["lost_by_operator"]} [byOperator] */
function charge({ rewards }, from, to, cause, byOperator = {}) {
  assert.ok(rewards);
  const { epoch } = rewards;
  rewards.epoch = (age) => {
    const told = epoch(age);
    const gwei = told.sums?.gwei;
    if (gwei && NEWEST - age >= from && NEWEST - age <= to) Object.assign(gwei, { earned: gwei.ideal - 1e6, lost_by_cause: { [cause]: 1e6 }, lost_by_operator: byOperator });
    return told;
  };
}

/** Operators 109 and 110 are away from the middle of one epoch to the middle of another. @param {Sample} sample @param {number} from @param {number} to */
function twoAway(sample, from, to) {
  fail(sample, from * EPOCH + 16, to * EPOCH + 15);
  charge(sample, from, to, "not_decided", { 109: 500_000, 110: 500_000 });
  return sample;
}

/** @param {Page} page @param {string} chart */
const redBars = (page, chart) => page.locator(`${chart} a:has(rect.bad)`).evaluateAll((all) => all.map((one) => one.getAttribute("href")));

/** @type {Story} */
async function twoEpochs({ page, open, picture }) {
  const from = NEWEST - 9;
  const address = `./?epochs=${from}-${from + 1}`;
  await open(twoAway(SAMPLES.good(), from, from + 1));
  for (const chart of ["#duties-chart", "#rewards-chart"]) assert.deepEqual(await redBars(page, chart), [address, address], chart);
  await page.locator(`#working a[href="${address}"]`).click();
  await demandText(page, "#view-outage", /0\.002000 ETH lost.*\(6 min\).*200 failed/s);
  await demandText(page, "#view-outage", /Missingoperators 109 \(Harbour #2\) and 110, in 200 of 200 failed duties.*109 \(Harbour #2\): 0\.001000 ETH/s);
  await demandText(page, "#view-slots", /listed as missing.*Missingoperators 109 \(Harbour #2\) and 110/s);
  assert.doesNotMatch(await page.locator("#view-outage").innerText(), /began earlier|went on|may be more/);
  await picture("outage");

  // its own bars are the way to one epoch, which does not pass for the whole
  await page.locator("#view-income a:has(rect.bad)").last().click();
  await demandText(page, "#view-outage", /0\.001000 ETH lost/);
  await page.getByRole("link", { name: "It began earlier" }).click();
  await demandText(page, "#view-outage", /0\.002000 ETH lost/);
}

/** @type {Story} */
async function long({ page, open }) {
  const sample = twoAway(SAMPLES.large(), NEWEST - 21, NEWEST - 10);
  /** @type {string[]} */
  const asked = [];
  await open(sample);
  page.on("request", (request) => asked.push(request.url()));
  await page.locator("#rewards-chart a:has(rect.bad)").nth(5).click();
  await demandText(page, "#view-outage", /0\.012000 ETH lost.*\(70 min\).*in the 8 of 12 epochs that were read.*Missingoperators 109 \(Harbour #2\) and 110, in ([\d,]+) of \1 failed duties that were read/s);
  assert.ok(asked.filter((url) => url.includes("outcome=failed")).length <= 17, "more than a sample of the records");
}

/** @type {Story} */
async function ongoing({ page, open }) {
  const sample = SAMPLES.good();
  fail(sample, NEWEST * EPOCH - 5, SLOT - 1);
  charge(sample, NEWEST - 1, NEWEST, "not_decided");
  await open(sample);
  await demandText(page, "#failures", /listed as missing.*Missingoperators 109 \(Harbour #2\) and 110/s);
  await page.locator("#duties-chart a:has(rect.bad)").last().click();
  await demandText(page, "#view-outage", /0\.001000 ETH lost.*3 of 4 epochs are not fully known, so it may be more/s);
  await page.locator("#view-slots").getByRole("link", { name: `Epoch ${NEWEST + 1}` }).click();
  await demandText(page, "#view-outage", /Cost not knownuntil two epochs later.*It began earlier.*It went on later/s);
}

/** @type {Story} */
async function ownFault({ page, open }) {
  const sample = SAMPLES.good();
  const deaf = NEWEST - 20;
  const down = NEWEST - 8;
  fail(sample, deaf * EPOCH, deaf * EPOCH + 3, { heard: { round: 1, round_changes: { 42: 6_000_000 } } });
  for (const one of sample.slots) if (one.epoch === down || one.epoch === down + 1) Object.assign(one, { epoch: null, submitted: 0 });
  charge(sample, down, down + 1, "no_record");
  await open(sample);
  await page.locator("#rewards-chart a:has(rect.bad)").last().click();
  await demandText(page, "#view-outage", /0\.002000 ETH lost.*This node.*no record of duties that were worth 0\.002000 ETH/s);
  await page.goBack();
  await page.locator("#duties-chart a:has(rect.bad)").click();
  await demandText(page, "#view-outage", /heard no other operator in 24 of 24 failed duties/);
  assert.doesNotMatch(await page.locator("#view").innerText(), /109/);
}

/** @type {Record<string, Story>} */
export const OUTAGES = {
  "an outage of two epochs opens as one, with its cost and who was missing": twoEpochs,
  "an outage of an hour at a large node has its whole cost, and a sample of its records": long,
  "an outage that goes on names who is missing, and says that its cost is not whole": ongoing,
  "an outage of this node is put down to no other operator": ownFault,
};
