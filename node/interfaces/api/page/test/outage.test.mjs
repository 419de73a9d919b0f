import assert from "node:assert/strict";
import { test } from "node:test";
import { LONGEST, blameKept, blameRows, costWords, lossOf, outageAround, runsOf, spread } from "../outage.mjs";

const epoch = (lost_by_cause, unknown = 0) => {
  const lost = Object.values(lost_by_cause).reduce((a, b) => a + b, 0);
  return { sums: { checked: 1, unknown, gwei: { earned: 1e7 - lost, ideal: 1e7, lost_by_cause, lost_by_operator: {}, missed_payloads_by_cause: {} } } };
};
const around = (losses, from, to = from) => Object.values(outageAround({ from, to }, (at) => losses[at] ?? 0));

test("an epoch has lost duties by its records, or else by its rewards, but not for a wrong head", () => {
  assert.equal(lossOf([{ submitted: 3, failed: 1, not_included: 1 }], undefined), 0.5);
  assert.deepEqual([{ no_record: 25e5 }, { wrong_head: 25e5 }, { no_record: 2e7 }].map((causes) => lossOf([], epoch(causes))), [0.25, 0, 1]);
  assert.equal(lossOf([], { sums: null }), 0);
});

test("every bar of an outage leads to all of it, and to no other", () => {
  const losses = [0, 0.02, 1, 1, 0.03, 0, 1, 0];
  for (const bar of [1, 2, 3, 4]) assert.deepEqual(around(losses, bar), [1, 4]);
  assert.deepEqual([around(losses, 0, 1), around(losses, 5), around(losses, 4, 7)], [[1, 4], [5, 5], [4, 6]]);
});

test("a duty lost in every epoch does not prolong an outage, and no outage is longer than a view", () => {
  assert.deepEqual(around([0.001, 0.001, 0.001, 1, 1, 0.001, 0.001], 3), [2, 5]);
  const { from, to } = outageAround({ from: 1000, to: 1000 }, () => 1);
  assert.deepEqual([to - from + 1, from <= 1000 && to >= 1000], [LONGEST, true]);
});

test("runs and samples keep their ends", () => {
  assert.deepEqual(runsOf([1, 2, 5]), [{ from: 1, to: 2 }, { from: 5, to: 5 }]);
  assert.deepEqual([spread([1, 2], 3), spread([1, 2, 3, 4, 5, 6, 7], 3)], [[1, 2], [1, 4, 7]]);
});

test("a cost that lacks an epoch says so, and one without any is not zero", () => {
  assert.equal(costWords([undefined, { sums: null }]).headline, "Cost not known");
  const { headline, summary } = costWords([epoch({ not_decided: 1e6 }), epoch({ not_decided: 2e6 }, 1), undefined]);
  assert.equal(headline, "0.003000 ETH lost");
  assert.match(summary, /2 of 3 epochs are not fully known/);
});

test("operators are named by how often they held up a duty, and only if they did", () => {
  const failed = (prepares, changes) => blameKept({ role: "attester", outcome: "failed", reason: "not_decided", operators: [1, 2, 3, 4], own_operator: 1, micros: { start: 1 }, heard: { round: 1, proposals: { 2: 1 }, prepares }, ...changes });
  const missing = (...blames) => blameRows(blames, false)[0][1];
  assert.deepEqual(missing(failed({ 1: 2, 2: 2 }), failed({ 2: 2, 3: 2 })), ["operator 4, in 2 of 2 failed duties", "this node, in 1 of 2 failed duties", "operator 3, in 1 of 2 failed duties"]);
  const unheard = { heard: {} };
  assert.match(missing(failed({}, unheard)).join(), /^this node heard no other operator in 1 of 1 failed duty/);
  assert.deepEqual(missing(failed({}, { ...unheard, own_operator: null })), ["operators 1, 2, 3 and 4, in 1 of 1 failed duty"], "an observer");
  assert.deepEqual(missing(failed({}, { ...unheard, reason: "node_stopped" }), failed({}, { ...unheard, micros: {} })), []);
  assert.deepEqual(missing(failed({ 1: 2, 2: 2 }, { reason: "submission_refused", micros: { start: 1, decided: 2, post_quorum: 3 } })), []);
  assert.deepEqual(blameRows([failed({}, { disagreeing: [3] })], true)[2], ["Invalid", ["operator 3, in 1 of 1 failed duty that was read"]]);
});
