// The page says nothing that is not so: of what is not known, of what is old, and of its sums.
import assert from "node:assert/strict";
import { demandText } from "./browser.mjs";
import { demandNoGreen, lookAgain, lookUntil } from "./demands.mjs";
import { EPOCH, NEWEST, NOW, SAMPLES, SLOT } from "./samples.mjs";
/** @import { Page } from "playwright-core" */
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
  assert.match(await page.title(), /^(No recent response|The node does not respond)/);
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
  assert.deepEqual(onReturn, { title: "No recent response – operator 42 – Capstan", isGrey: true });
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

/** @type {Story} */
async function doubts({ page, open }) {
  const sample = SAMPLES.good();
  const seat = { role: "sync_committee", included: 0, missed: 0, unconfirmed: true, validators: [] };
  Object.assign(sample.status, { condition: "not_known", committees: { working: 4 }, inclusion: [seat] });
  await open(sample);
  await demandText(page, "#verdict", /^The node is ready, but some of its sync committee messages have not been seen in a block yet\.$/);
  Object.assign(sample.status, { committees: {}, inclusion: [] });
  await lookUntil(page, "#verdict", /^The node is ready, but it has not judged its committees yet\.$/);
}

/** @type {Story} */
async function partlyKnown({ page, open }) {
  const sample = SAMPLES.good();
  assert.ok(sample.rewards);
  const { epoch } = sample.rewards;
  const gwei = { earned: 770_000, ideal: 1_000_000, lost_by_cause: { wrong_target: 230_000 }, lost_by_operator: {}, missed_payloads_by_cause: {} };
  sample.rewards.epoch = (age) => (age === 4 ? { sums: { checked: 95, unknown: 1, gwei }, unknown_because: null } : epoch(age));
  await open(sample);
  const bar = page.locator("#rewards-chart a:has(rect.bad)");
  assert.deepEqual(await bar.locator("text:is(.bad, .over)").allTextContents(), ["×", "?"]);
  assert.match((await bar.locator("title").textContent()) ?? "", /0\.000230 ETH lost; 1 not fully known$/);
  await demandBarsAddUp(page);
}

/** Each amount is rounded to a millionth, or to four decimals from 0.1 ETH on. @param {Page} page */
async function demandBarsAddUp(page) {
  const bars = await page.locator("#rewards-chart li").allTextContents();
  const card = (await page.locator("#rewards").textContent()) ?? "";
  for (const [inBar, inCard] of [[/([\d.]+) ETH earned/, /([\d.]+) ETH earned/], [/([\d.]+) ETH lost/, /Lost([\d.]+) ETH/]]) {
    const total = Number(inCard.exec(card)?.[1]);
    const sum = bars.reduce((all, text) => all + Number(inBar.exec(text)?.[1] ?? 0), 0);
    assert.ok(Math.abs(sum - total) <= bars.length * (total < 0.1 ? 1e-6 : 1e-4), `the bars have ${sum}, and the card ${total}`);
  }
}

/** @type {Story} */
async function severalDays({ page, open }) {
  const sample = SAMPLES.good();
  const off = NEWEST - 100;
  for (const one of sample.slots) if (one.epoch === off) Object.assign(one, { epoch: null, submitted: 0 });
  await open(sample, "?range=7d");
  await demandText(page, "#rewards-summary", /in 1,574 epochs$/);
  await demandText(page, "#income-range", /^last 7 days$/);
  await demandBarsAddUp(page);
  await demandText(page, "#rewards-chart text", /^\d+ May$/);
  await demandText(page, "#blocks-table tr:last-child", /^\d+ May \d\d:\d\d/);
  await page.locator('[data-range="24h"]').click();
  await demandText(page, "#history-range", /^last 24 hours$/);
  assert.deepEqual(await page.locator("#duties-chart a:has(text.over) title").evaluateAll((all) => all.map((one) => one.textContent.split("; ")[1])), ["1 epoch without records"]);

  // of three days, neither a time nor a day alone tells the bars apart
  assert.ok(sample.rewards);
  const { epoch } = sample.rewards;
  sample.rewards.epoch = (age) => epoch(age < 675 ? age : Infinity);
  await open(sample, "?range=7d");
  await demandText(page, "#rewards-summary", /in 674 epochs, all that are on record$/);
  await demandText(page, "#rewards-chart text", /^\d+ May \d\d:\d\d$/);
}

/** @type {Story} */
async function money({ page, open }) {
  const sample = SAMPLES.good();
  assert.ok(sample.rewards && sample.clusters);
  sample.status.operator.earnings = { block: 1, amounts: [{ asset: "ETH", amount: "1999999999999999999" }, { asset: "SSV", amount: "98765430000000000000000" }] };
  Object.assign(sample.clusters[0], { asset: "SSV", balance: "12345600000000000000000" });
  const paid = { validator_index: 1_200_001, missed_because: null, reward_gwei: 46_000_000, value_wei: "900000000000000000", origin: "builder" };
  sample.rewards.blocks = [
    { ...paid, slot: (NEWEST - 5) * EPOCH, received_wei: "12345600000000000000", received_state: "known" },
    { ...paid, slot: (NEWEST - 4) * EPOCH, received_wei: "50000000000000000", received_state: "unchecked" },
    { ...paid, slot: (NEWEST - 3) * EPOCH, received_wei: null, received_state: "unknown" },
  ];
  await open(sample);
  await demandText(page, "#earnings", /1\.999999… ETH and 98,765\.43 SSV$/);
  await demandText(page, "#rewards-table", /MEV and fees, on top12\.3956 ETH \+ 1 not known, 1 unchecked/);
  await demandText(page, "#blocks-table", /0\.9000 ETH offered.*0\.050000 ETH, unchecked.*12\.3456 ETH0\.046000/s);
  await page.locator("#clusters-more summary").click();
  await demandText(page, "#clusters-all", /12,345\.6 SSV/);
}

/** @type {Story} */
async function operatorBack({ page, open, picture }) {
  const sample = SAMPLES.good();
  const problem = "operator 139 is back: it took part in 41 of 64 duties in the last 64 slots";
  sample.clusters = sample.clusters?.map((one, at) => (at ? { ...one, condition: "needs_attention", runway_days: null, problems: [problem] } : one));
  for (const { operators } of sample.committees.slice(1)) Object.assign(operators[1], { operator: 139, took_part: 41 });
  await open(sample);
  await demandText(page, "#findings", new RegExp(`^3 clusters need attention: ${problem}$`));
  assert.deepEqual(await page.locator("#clusters-worst h3").allTextContents(), Array(3).fill(`O${problem.slice(1)}`));
  await demandText(page, "#clusters-worst .aside", /pays no fees/);
  // one row for an operator of several committees, and each committee says what its figures count
  assert.deepEqual(await page.locator("#operators-table tr", { hasText: "139" }).locator("td").nth(1).allTextContents(), ["64 %"]);
  await demandText(page, "#committees-worst", /last 64 slots.*Operator 139\D*64 %/s);
  await picture("back");
}

/** @type {Story} */
async function forks({ page, open, picture }) {
  const sample = SAMPLES.good();
  await open(sample);
  await demandText(page, "#facts", /Next fork of Ethereumnone is scheduledNext fork of SSVnone is scheduled/);

  const begins = Math.floor(NOW / 1000) + 17.75 * 86_400;
  const fork = { name: "gloas", epoch: 289_102, begins_at: begins, date: new Date(begins * 1000).toISOString(), lacking: [] };
  const lacking = [{ code: "builders", sentence: "proposals.builders is empty: list your relays" }];
  sample.status.next_forks = { ethereum: { ...fork, lacking }, ssv: { ...fork, name: "glamsterdam" } };
  await lookUntil(page, "#facts", /Gloas in 17 days, on \d Jun 2024 at \d\d:\d\d \(epoch 289102\)Lacking: proposals\.builders is empty.*SSVGlamsterdam in 17 days/s);
  await demandText(page, "#findings", /^Next fork of Ethereum: Gloas in 17 days.*1 thing is lacking$/);
  assert.equal(await page.locator("#verdict").textContent(), "");

  const sentence = "Capstan is out of date: since block 24109310, 3 owners with stake have made 9 registrations of a kind that it cannot read";
  Object.assign(sample.status, { condition: "needs_attention", causes: [cause({ code: "out_of_date", sentence, remedy: "Upgrade Capstan.", fault: "this_machine", urgency: "ticket" })] });
  await lookUntil(page, "#causes", new RegExp(`^${sentence}Upgrade Capstan.*out_of_date$`));
  await picture("forks");

  sample.status.next_forks = null;
  await lookUntil(page, "#facts", /Next forksnot known yet/);
}

/** @type {Record<string, Story>} */
export const TRUTHFUL = {
  "a committee that is not known yet is not green": notKnown,
  "banner, cards and clusters give one verdict, in words": oneVerdict,
  "the figures of a frozen node are old after two slots, in the title too": frozen,
  "a hidden tab says when it last knew, and is old on return": hiddenTab,
  "parts add up to their sum": addingUp,
  "every coming proposal and seat is listed, and the operator's fees": comingUp,
  "a node that is not known to be well says what is not known": doubts,
  "an epoch that is known in part has its bar, and the bars add up to the card": partlyKnown,
  "a history of several days adds up, has dates, and marks its gaps": severalDays,
  "fees, balances and received MEV are exact, or say that they are not": money,
  "clusters of several committees are headed by their problem, such as an operator that is back": operatorBack,
  "the next forks are counted down with what they lack, and being out of date has its evidence": forks,
};
