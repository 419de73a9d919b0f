import assert from "node:assert/strict";
import { test } from "node:test";
import { metricIn } from "../lib/capstan.mjs";
import { garbleShare } from "../network/garbled.mjs";
import { faultsIn, verdictIn } from "../scenarios/statuses/judge.mjs";

const KEY = `0x${"ab".repeat(48)}`;
const account = (changes = {}) => ({
  status: { ready: false, not_ready_because: ["no peers"], notes: ["one is liquidated"], causes: [{ code: "no_peers", sentence: "no peers" }, { code: "dry", sentence: "one is liquidated" }] },
  told: "NOT READY, capstan 1 on network local\n  because no peers [no_peers]\n    -> connect\n  note: one is liquidated [dry]\noperator    1\nslot        7\n",
  metric: 0,
  validators: [{ public_key: KEY, state: "liquidated", because: "no funds" }],
  ...changes,
});
const expected = (changes = {}) => ({ isReady: false, because: [/peers/], notes: [/liquidated/], validators: [{ key: KEY, state: "liquidated", because: /funds/ }], ...changes });

test("an account that says what happened has no faults, and each thing that it says wrongly is one", () => {
  assert.deepEqual(faultsIn(account(), expected()), []);
  const faults = (accountChanges, expectedChanges) => faultsIn(account(accountChanges), expected(expectedChanges)).join("; ");
  assert.match(faults({ metric: 1 }), /^capstan_ready is 1$/);
  assert.match(faults({ metric: null }), /^capstan_ready is null$/);
  assert.match(faults({}, { because: [/peers/, /quorum/] }), /^no reason like .quorum.$/);
  assert.match(faults({}, { because: [] }), /^a reason too many: no peers$/);
  assert.match(faults({}, { notes: [] }), /^a note too many: one is liquidated$/);
  assert.equal(faults({}, { notes: [], mayNote: [/liquidated/, /quorum/] }), "");
  assert.match(faults({}, { isReady: true }), /ready is false; capstan_ready is 0; capstan status begins with: NOT READY/);
  assert.match(faults({ told: "NOT READY, capstan\n  because no peers [no_peers]\noperator    1\n" }), /^capstan status says something else/);
  assert.match(faults({ validators: [] }), /^validator 0xabababab is not there$/);
  assert.match(faults({}, { validators: [{ key: KEY, state: "removed", because: /funds/ }] }), /is liquidated: no funds$/);
});

test("the verdict ends where the figures begin, and a metric is found by its whole name", () => {
  assert.deepEqual(verdictIn(account().told), ["NOT READY, capstan 1 on network local", "  because no peers [no_peers]", "    -> connect", "  note: one is liquidated [dry]"]);
  assert.deepEqual(verdictIn("ready, capstan"), ["ready, capstan"]);
  assert.equal(metricIn("# HELP capstan_ready Whether\ncapstan_ready_since 5\ncapstan_ready 1\n", "capstan_ready"), 1);
  assert.equal(metricIn("capstan_ready_since 5\n", "capstan_ready"), null);
});

test("one byte of one operator's encrypted share is another", () => {
  const data = Buffer.alloc(96 + 4 * (48 + 256), 7);
  const garbled = Buffer.from(garbleShare(`0x${data.toString("hex")}`, { place: 1, operators: 4 }).slice(2), "hex");
  const changed = [...garbled.keys()].filter((at) => garbled[at] !== data[at]);
  assert.deepEqual(changed, [96 + 4 * 48 + 2 * 256 - 1]);
  assert.throws(() => garbleShare("0x0707", { place: 1, operators: 4 }), /2 bytes are no shares of 4 operators/);
});
