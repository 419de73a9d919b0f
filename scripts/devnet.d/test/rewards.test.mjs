import assert from "node:assert/strict";
import { test } from "node:test";
import { addsUp, compareBalances } from "../scenarios/rewards/judge.mjs";

const account = (gwei) => ({ validators: [{ index: 7, sums: { gwei } }] });

test("a gwei too many, an unknown epoch and an unread balance are all wrong", () => {
  const wrong = ({ after = 131, earlier = { earned: 90, attestations: 20 } }) => {
    const balances = new Map([[4, new Map([[7, 100]])], [5, new Map(after ? [[7, after]] : [])]]);
    const accounts = new Map([[3, account(earlier)], [5, account({ earned: 6, attestations: -5 })]]);
    return compareBalances({ validators: [7], epochs: [5], balances, accounts }).wrong.length;
  };
  assert.deepEqual([{}, { after: 132 }, { earlier: null }, { after: null, earlier: null }].map(wrong), [0, 1, 1, 1]);
});

test("causes must explain the whole loss", () => {
  const gwei = { earned: 3, ideal: 10, lost_by_cause: { a: 5, b: 2 }, lost_by_operator: { 4: 5 } };
  const others = [{ ideal: 11 }, { lost_by_cause: { a: 8, b: -1 } }, { lost_by_operator: { 4: 8 } }];
  assert.ok(addsUp({ gwei }) && !addsUp({ gwei: null }));
  assert.ok(others.every((other) => !addsUp({ gwei: { ...gwei, ...other } })));
});
