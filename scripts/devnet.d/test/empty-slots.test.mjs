import assert from "node:assert/strict";
import { test } from "node:test";
import { accountEmpty, judgePickUp } from "../scenarios/empty-slots/judge.mjs";
import { emptyPlaces } from "../scenarios/empty-slots/plan.mjs";

test("every share gives that many places of an epoch, with a row across its beginning", () => {
  assert.deepEqual(emptyPlaces("25"), [0, 1, 5, 12, 19, 26, 30, 31]);
  for (let percent = 13; percent <= 90; percent++) {
    const places = emptyPlaces(String(percent));
    assert.equal(new Set(places).size, Math.round(0.32 * percent));
    assert.ok(places.every((place) => place >= 0 && place < 32));
  }
  for (const text of ["", "a quarter", "0", "12", "91", "25.5"]) assert.throws(() => emptyPlaces(text), /CAPSTAN_EMPTY_PERCENT/);
});

test("a slot is odd when it has a block that it should not have, or the two chains differ", () => {
  const account = (blocks, executionSlots) => accountEmpty({ window: { from: 1, to: 5 }, isMeantEmpty: (slot) => slot === 2 || slot === 3, blocks: new Set(blocks), executionSlots });
  assert.deepEqual(account([1, 4, 5], [0, 1, 4, 5]), { due: 5, empty: [2, 3], longestRow: 2, odd: [] });
  assert.deepEqual(account([1, 5], [1, 5]).odd, []);
  assert.deepEqual(account([1, 2, 4, 5], [1, 2, 4, 5]).odd, [2]);
  assert.deepEqual(account([1, 4, 5], [1, 3, 5, 5]).odd, [3, 4, 5]);
});

test("a validator is to be known when the distance is there in blocks, however many slots that takes", () => {
  const heads = [10, 11, 11, 11, 12, 13, 14, 15];
  const judge = (knowing) => judgePickUp({ looks: heads.map((head, slot) => ({ slot, head, knowing: knowing[slot] })), block: 10, distance: 2, operators: 4 });
  assert.deepEqual(judge([0, 0, 0, 0, 3, 4, 4, 4]), { waiting: 4, early: [], deepIn: 4, knownIn: 5, isInTime: true });
  assert.deepEqual(judge([0, 0, 1, 1, 4, 4, 4, 4]).early, [2, 3]);
  assert.equal(judge([0, 0, 0, 0, 3, 3, 3, 4]).isInTime, false);
  assert.equal(judge([0, 0, 0, 0, 0, 0, 0, 0]).isInTime, false);
});
