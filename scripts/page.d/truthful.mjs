// The page says nothing that is not so: of what is not known, of what is old, and of its sums.
import assert from "node:assert/strict";
import { demandText } from "./browser.mjs";
import { demandNoGreen, lookAgain, lookUntil } from "./demands.mjs";
import { NOW, SAMPLES, SLOT } from "./samples.mjs";
/** @import { Cause } from "../../node/interfaces/api/page/types.d.ts" */
/** @import { Story } from "./check.mjs" */

/** @param {Partial<Cause>} changes @returns {Cause} */
const cause = (changes) => ({ code: "", sentence: "", remedy: "", fault: "nobody", stops: "nothing", urgency: "none", is_obstacle: false, explained_by: null, operators: [], committee: null, ...changes });

/** @type {Story} */
async function notKnown({ page, open, picture }) {
  const sample = SAMPLES.good();
  const waiting = cause({ code: "duplicate_check", sentence: "the node looks for a duplicate instance", remedy: "Wait.", stops: "all_duties" });
  Object.assign(sample.status, { condition: "not_known", committees: { unknown: 4 }, causes: [waiting] });
  sample.committees = sample.committees.map((one) => ({ ...one, state: "unknown", summary: "not known yet" }));
  await open(sample);
  await demandText(page, "#state", /Not known yet.*4 committees have had too few duties/s);
  assert.match(await page.title(), /^Not known yet/);
  assert.doesNotMatch(await page.locator("#state").innerText(), /Stops/);
  await demandNoGreen(page);
  await picture("not-known");
}

/** @type {Story} */
async function oneVerdict({ page, open }) {
  const sample = SAMPLES.good();
  const root = cause({ code: "committee_no_quorum", sentence: "submit_contributions failed: see `capstan duty 7`", fault: "other_operators", stops: "some_duties", urgency: "page", operators: [101, 102] });
  const consequence = cause({ code: "no_peers", sentence: "no peer", stops: "all_duties", urgency: "page", is_obstacle: true, explained_by: root.code });
  Object.assign(sample.status, { ready: false, condition: "not_ready", causes: [root, consequence] });
  sample.clusters = sample.clusters?.map((one, at) => (at ? { ...one, condition: "needs_attention", problems: ["no quorum"] } : one));
  await open(sample);
  await demandText(page, "#clusters-summary", /^4 clusters, 3 in need of attention\.$/);
  await demandText(page, "#operators-big", /^Check operators 101 and 102$/);
  await demandText(page, '#committees-worst [data-level="watch"] h3', /^Check operators 101 \(North rack\) and 102$/);
  await demandText(page, "#working-big", /^All duties affected$/);
  await demandText(page, "#causes", /^Submit contributions failed: see capstan duty 7.*Stops: all duties.*As a result: no peer$/s);
}

/** @type {Story} */
async function frozen({ page, open, picture }) {
  await open(SAMPLES.good());
  await demandText(page, "#verdict", /Nothing to do/);
  await demandText(page, "#facts", /96 s old/);
  // it takes requests and answers none
  await page.route("**/v1/status*", () => {});
  await page.clock.setFixedTime(NOW + 23_000);
  await demandText(page, "#facts", /119 s old/);
  assert.match(await page.title(), /^Ready/);
  await page.clock.setFixedTime(NOW + 24_000);
  await page.locator("body.old").waitFor();
  assert.match(await page.title(), /^(Out of date|The node does not answer)/);
  await demandNoGreen(page);
  await picture("old");
}

/** @type {Story} */
async function hiddenTab({ page, open }) {
  await open(SAMPLES.good());
  await demandText(page, "#verdict", /Nothing to do/);
  await page.evaluate(() => Object.defineProperty(document, "hidden", { value: true, configurable: true }));
  await lookAgain(page);
  assert.match(await page.title(), /^Ready at \d\d:\d\d:\d\d/);
  await page.route("**/v1/status*", () => {});
  await page.clock.setFixedTime(NOW + 45_000);
  const onReturn = await page.evaluate(() => {
    Object.defineProperty(document, "hidden", { value: false });
    document.dispatchEvent(new Event("visibilitychange"));
    return { title: document.title, isGrey: document.querySelector("#working.stale") !== null };
  });
  assert.deepEqual(onReturn, { title: "Out of date – operator 42 – Capstan", isGrey: true });
}

/** @type {Story} */
async function addingUp({ page, open }) {
  const sample = SAMPLES.trouble();
  const lost_by_cause = { a: 6e6, b: 5e6, c: 4e6, d: 3e6, e: 2e6, f: 1e6 };
  const gwei = { earned: 9e6, ideal: 30e6, lost_by_cause, lost_by_operator: {}, missed_payloads_by_cause: {} };
  sample.rewards = { epoch: () => ({ sums: { checked: 1, unknown: 0, gwei }, unknown_because: null }), blocks: [] };
  Object.assign(sample.slots[1], { failed: 10, reasons: { a: 1, b: 2, c: 3, d: 4 } });
  for (const age of [2, 3, 4]) {
    sample.slots[age].proposals = 1;
    sample.duties.push({ ...sample.duties[0], slot: SLOT - age, role: "proposer" });
  }
  await open(sample);
  for (const [id, name] of [["rewards", "Lost"], ["working", "Failed"]]) {
    const rows = await page.locator(`#${id}-table tr`).evaluateAll((all) => all.map((one) => ({ name: one.firstChild?.textContent ?? "", amount: parseFloat(one.lastChild?.textContent ?? "") })));
    const parts = rows.filter((one) => one.name.startsWith("–")).reduce((sum, one) => sum + one.amount, 0);
    assert.equal(parts.toFixed(4), rows.find((one) => one.name === name)?.amount.toFixed(4), id);
  }
  await demandText(page, "#blocks-summary", /^3 proposals.*, 3 missed\.$/);
}

/** @type {Story} */
async function comingUp({ page, open }) {
  const sample = SAMPLES.good();
  const { upcoming } = sample.status;
  assert.ok(upcoming);
  upcoming.proposals = [1, 2, 3, 4, 5].map((ahead) => ({ slot: SLOT + ahead, validator_index: 1_200_000 + ahead }));
  upcoming.sync_committees[1].validators = Array.from({ length: 11 }, (_, at) => 1_200_020 + at);
  await open(sample);
  await demandText(page, "#upcoming-summary", /^5 proposals until/);
  assert.equal(await page.locator("#upcoming-table tr:has(td)").count(), 5);
  assert.equal(await page.locator("#seats a").count(), 12);
  await demandText(page, "#earnings", /Your fees, not withdrawn 0\.4215 ETH$/);
  sample.status.operator.earnings = null;
  await lookUntil(page, "#earnings", /not known yet$/);
}

/** @type {Record<string, Story>} */
export const TRUTHFUL = {
  "a committee that is not known yet is not green": notKnown,
  "banner, cards and clusters give one verdict, in words": oneVerdict,
  "the figures of a frozen node are old after two slots, in the title too": frozen,
  "a hidden tab says when it last knew, and is old on return": hiddenTab,
  "parts add up to their sum": addingUp,
  "every coming proposal and seat is listed, and the operator's fees": comingUp,
};
