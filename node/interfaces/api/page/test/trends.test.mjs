import assert from "node:assert/strict";
import { test } from "node:test";
import { axisEnd, dutyColumn, epochsToLoad, eth, latencyColumn, percent, rewardColumn, rewardFindings, rewardWords, stretches, tokens } from "../trends.mjs";

const sums = (gwei, unknown = 0) => ({ checked: 1, unknown, gwei: { lost_by_cause: {}, lost_by_operator: {}, missed_payloads_by_cause: {}, ...gwei } });
const epoch = (number, of, why = null) => ({ epoch: number, sums: of, unknown_because: why });
const pending = (number) => ({ ...epoch(number, null, "no record"), is_pending: true });
const SEVENTH = { from: 7, to: 7 };

test("an axis ends at a round number that holds every value", () => {
  assert.deepEqual([0, 1, 10, 11, 100, 101, 600, 601, 3000, 8001].map(axisEnd), [2, 2, 10, 20, 100, 200, 600, 800, 4000, 10_000]);
});

test("a loss is never rounded away", () => {
  assert.deepEqual([percent(99_999, 100_000), percent(7, 7), percent(0, 7)], ["99.9 %", "100 %", "0 %"]);
  assert.deepEqual([0, 12, 9_400, -9_400, 1_234_567_890].map(eth), ["0 ETH", "<0.000001 ETH", "0.000009 ETH", "-0.000009 ETH", "1.2346 ETH"]);
});

test("amounts of tokens are exact, or end in dots", () => {
  const amounts = ["0", "98765430000000000000000", "1999999999999999999", "123456789", "5000000000000000000", "123456789012345678901234567000000"];
  assert.deepEqual(amounts.map((amount) => tokens(amount, "SSV").slice(0, -4)), ["0", "98,765.43", "1.999999…", "0.0000000001234…", "5", "123,456,789,012,345.678901…"]);
  assert.equal(eth(-12), ">-0.000001 ETH");
});

test("a bar that lacks an epoch's records is marked, unless that epoch has just begun", () => {
  const slots = [7, null, 9, null].map((number) => ({ epoch: number, submitted: number ? 1 : 0, failed: 0 }));
  assert.equal(dutyColumn({ from: 7, to: 10 }, slots, 10).text, "2 submitted, 0 failed; 1 epoch without records");
  assert.equal(dutyColumn({ from: 9, to: 10 }, slots.slice(2), 10).isPartial, undefined);
});

test("a large node is asked only for the epochs that it has in memory", () => {
  assert.deepEqual([1, 1000, 3000].map((validators) => epochsToLoad(29, validators, false)), [29, 16, 8]);
  assert.deepEqual([0, 1000, 30_000].map((validators) => epochsToLoad(6750, validators, true)), [256, 100, 8]);
});

test("an epoch without an ended duty is not known, and is not zero", () => {
  const slot = (submitted, failed, running = 0) => ({ submitted, failed, running });
  assert.deepEqual(dutyColumn(SEVENTH, [slot(1500, 1), slot(2, 0, 9)]), { ...SEVENTH, values: [1502, 1], text: "1,502 submitted, 1 failed" });
  assert.deepEqual([dutyColumn(SEVENTH, []), dutyColumn(SEVENTH, [slot(0, 0, 3)])], [SEVENTH, SEVENTH]);
});

test("latency is the median and the slowest of the samples", () => {
  assert.deepEqual([[5], [1000, 90, 200], [400, 100, 200, 300]].map((times) => latencyColumn(SEVENTH, times).values), [[5, 5], [200, 1000], [250, 400]]);
  assert.equal(latencyColumn(SEVENTH, [5]).text, "median 5 ms, slowest 5 ms, 1 sample");
  assert.deepEqual(latencyColumn(SEVENTH, []), SEVENTH);
});

test("rewards are drawn as shares of the ideal, and an epoch that is known in part is marked", () => {
  const values = (earned, ideal, unknown) => rewardColumn(SEVENTH, [epoch(1, sums({ earned, ideal }, unknown))]).values;
  assert.deepEqual([values(75, 100), values(100, 100), values(-50, 100), values(-50, 0)], [[75, 25], [100, 0], [0, 100], [0, 100]]);
  assert.deepEqual([values(75, 100, 1), rewardColumn(SEVENTH, [epoch(1, null)]).values], [[75, 25], undefined]);
  const parts = (earned) => rewardColumn(SEVENTH, [epoch(1, { ...sums({ earned, ideal: 100 }, 1), checked: 0 })]);
  assert.deepEqual([parts(75).values, parts(75).isPartial, parts(100).values], [[75, 25], true, undefined]);
  const { values: shares, isPartial } = rewardColumn(SEVENTH, [epoch(1, sums({ earned: 50, ideal: 100 })), epoch(2, null), epoch(3, sums({ earned: 100, ideal: 100 }))]);
  assert.deepEqual([shares, isPartial], [[75, 25], true]);
});

test("rewards that are not known have a reason and no amount", () => {
  const told = rewardWords([epoch(1, null, "it is off"), pending(2)], []);
  assert.deepEqual(told, { headline: "Not known", summary: "it is off", rows: [] });
});

test("what was earned and lost is told with its causes, and with what is not known", () => {
  const missed_payloads_by_cause = { not_decided: { gwei: null, unknown: 1 } };
  const total = sums({ earned: 9e6, ideal: 12e6, lost_by_cause: { wrong_head: 5e5, not_decided: 25e5 }, missed_payloads_by_cause });
  const blocks = [[null, "20000000000000000"], [null, null], ["not_decided", "0"]].map(([missed_because, received_wei]) => ({ missed_because, value_wei: "70000000000000000", received_wei }));
  assert.deepEqual(rewardWords([epoch(1, total), epoch(2, null)], blocks), {
    headline: "0.009000 ETH earned",
    summary: "75 % of the ideal in 2 epochs; 1 not fully known",
    rows: [
      ["Lost", "0.003000 ETH"],
      ["– not decided", "0.002500 ETH"],
      ["– wrong head", "0.000500 ETH"],
      ["MEV and fees, on top", "0.020000 ETH + 1 not known"],
      ["MEV and fees missed", "not known"],
    ],
  });
});

test("what no balance confirms says so, and parts of unknown validators are no income", () => {
  const unchecked = epoch(1, { ...sums({ earned: 100, ideal: 100 }), checked: 0, unchecked: 1 });
  const told = rewardWords([unchecked], [{ missed_because: null, received_wei: "0", received_state: "unchecked" }]);
  assert.equal(told.summary, "100 % of the ideal in 1 epoch; 1 not checked against balances");
  assert.deepEqual(told.rows.at(-1), ["MEV and fees, on top", "0 ETH, 1 unchecked"]);
  assert.equal(rewardColumn(SEVENTH, [unchecked]).isPartial, true);
  const lacking = { ...epoch(1, { ...sums({ earned: 0, ideal: 0 }, 1), checked: 0 }), unknown_parts: [{ part: "attestations", why: "node 1 is contradicted" }] };
  assert.deepEqual(rewardWords([lacking], []), { headline: "Not known", summary: "node 1 is contradicted", rows: [] });
});

test("a loss of over a tenth in the newest known epoch is a finding", () => {
  const found = (...earned) => rewardFindings(earned.map((one, at) => epoch(at, one === null ? null : sums({ earned: one, ideal: 100 }))));
  assert.deepEqual(found(100, 89, null), [{ text: "Epoch 1 lost over 10 % of its possible rewards", place: "income" }]);
  assert.equal(found(-50).length, 1);
  assert.deepEqual([found(90), found(0, 100), found(null), found()], [[], [], [], []]);
});

test("the newest unread epoch and the time before the first record are no flaws, and an older unread epoch is", () => {
  const whole = sums({ earned: 100, ideal: 100 });
  const told = (...epochs) => rewardWords(epochs, []).summary;
  assert.equal(told(epoch(1, whole), pending(2)), "100 % of the ideal in 1 epoch");
  assert.equal(told(epoch(0, null), epoch(1, whole)), "100 % of the ideal in 1 epoch, all that are on record");
  assert.equal(told(epoch(1, whole), pending(2), pending(3)), "100 % of the ideal in 2 epochs; 1 not fully known");
  assert.equal(told(pending(1)), "no epoch has been read yet");
});

test("columns cover every epoch once, and keep their borders", () => {
  const borders = (first, last) => stretches(first, last, 3).map(({ from, to }) => [from, to]);
  assert.deepEqual(borders(5, 6), [[5, 5], [6, 6]]);
  assert.deepEqual(borders(4, 11), [[4, 5], [6, 8], [9, 11]]);
  assert.deepEqual(borders(5, 12), [[5, 5], [6, 8], [9, 11], [12, 12]]);
});
