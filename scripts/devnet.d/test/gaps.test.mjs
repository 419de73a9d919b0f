import assert from "node:assert/strict";
import { test } from "node:test";
import { judgeHandover, longestGap } from "../judge/gaps.mjs";

const epochs = { first: 2, last: 10 };
const votesIn = (targets, operator = 1, validator = 7) => targets.map((target) => ({ validator, target, operator }));

test("the longest row without a vote counts, whatever other validators do", () => {
  const votes = [...votesIn([2, 4, 9, 10]), ...votesIn([5, 6, 7], 1, 8)];
  assert.deepEqual(longestGap(votes, 7, epochs), { first: 5, length: 4, isOpen: false });
  assert.deepEqual(longestGap(votesIn([2, 3, 4, 5, 6, 7, 8, 9, 10]), 7, epochs), { first: 2, length: 0, isOpen: false });
});

test("a gap at either end is open", () => {
  assert.deepEqual(longestGap(votesIn([2, 3, 4, 5, 6, 7, 8]), 7, epochs), { first: 9, length: 2, isOpen: true });
  assert.deepEqual(longestGap(votesIn([4, 5, 6, 7, 8, 9, 10]), 7, epochs), { first: 2, length: 2, isOpen: true });
  assert.deepEqual(longestGap([], 7, epochs), { first: 2, length: 9, isOpen: true });
});

const handover = (submitted, included = submitted) => judgeHandover({ validator: 7, epochs, submitted, included, before: [1, 3], after: [3, 5] });

test("a vote that no block holds breaks the silence, and is missed all the same", () => {
  const { missed, silent, strays } = handover([...votesIn([2, 3, 4]), ...votesIn([8, 9, 10], 5)], votesIn([2, 3, 9, 10]));
  assert.deepEqual([missed.length, silent.length, strays], [5, 3, []]);
});

test("old signers that go on and new ones that begin early are named", () => {
  const clean = [...votesIn([2, 3, 4], 3), ...votesIn([8, 9, 10], 3)];
  assert.deepEqual(handover(clean).strays, []);
  assert.deepEqual(handover([...clean, ...votesIn([4], 5), ...votesIn([9], 1), ...votesIn([9], 2, 8)]).strays, [5, 1]);
  assert.equal(handover([...votesIn([2, 3, 4, 5, 6]), ...votesIn([6, 7, 8, 9, 10], 5)]).silent.length, 0);
});
