import assert from "node:assert/strict";
import { test } from "node:test";
import { compareLed, leaderOf, timesWithout } from "../judge/leaders.mjs";
import { costsNoTime, firstLed } from "../scenarios/dead-leader/judge.mjs";

const operators = [1, 2, 3, 4];

test("the operators lead in turn, and from Boole on the turns move every 32 slots", () => {
  const leaders = (forks) => [0, 3, 31, 32, 64].map((slot) => leaderOf({ operators, forks }, slot));
  assert.deepEqual(leaders({}), [1, 4, 4, 1, 1]);
  assert.deepEqual(leaders({ boole: 1 }), [1, 4, 4, 2, 3]);
});

test("a dead leader costs no time if enough of its slots are at most half as long again", () => {
  const isLed = (slot) => slot % 4 === 3;
  const verdict = (slots, micros) => costsNoTime(compareLed(Array.from({ length: slots }, (_unused, slot) => ({ slot, micros: isLed(slot) ? micros : 100 })), isLed));
  assert.deepEqual([verdict(32, 150), verdict(32, 151), verdict(31, 100), verdict(0, 0)], [true, false, false, false]);
  assert.ok(!costsNoTime(compareLed(Array.from({ length: 8 }, (_unused, slot) => ({ slot, micros: 1 })), () => true)), "nothing to compare with");
});

test("votes are timed from the head however late it is, blocks from the start of the slot, and the dead operator not at all", () => {
  const post = (role, slot, micros) => ({ role, slot, micros: 1_000 * slot + micros });
  const living = { heads: [post("", 2, 100), post("", 3, 800)], requests: [post("proposer", 2, 80), post("attester", 2, 150), post("proposer", 3, 720), post("attester", 3, 900), post("proposer", 7, 1)] };
  const net = { plan: { operators, forks: {} }, slotStartMicros: (slot) => 1_000 * slot, evidence: { traffic: new Map([1, 2, 3].map((operator) => [operator, living])) } };
  const { votes, blocks } = timesWithout(net, { from: 2, to: 3 }, 4);
  assert.deepEqual([votes.ratio, blocks.ratio], [2, 9]);
});

test("an operator has led when every ledger has its proposal as decided in round 1", () => {
  const row = (slot, changes) => ({ slot, role: "attester", outcome: "submitted", round: 1, leader: 4, ...changes });
  assert.equal(firstLed([[row(11), row(7), row(3)], [row(7), row(11)]], 4), 7);
  for (const other of [{ round: 2 }, { leader: 1 }, { outcome: "failed" }]) assert.equal(firstLed([[row(7)], [row(7, other)]], 4), undefined);
});
