import assert from "node:assert/strict";
import { test } from "node:test";
import * as words from "../words.mjs";

const SLOT = { epoch: 0, submitted: 0, failed: 0, running: 0, not_selected: 0 };

test("numbers, lists and lengths read as people write them", () => {
  assert.deepEqual([1_234_567, null, undefined].map(words.count), ["1,234,567", "unknown", "unknown"]);
  assert.deepEqual([[], [1], [1, 2], [1, 2, 3]].map(words.list), ["", "1", "1 and 2", "1, 2 and 3"]);
  assert.deepEqual([words.plural(1, "duty", "duties"), words.plural(0, "duty", "duties")], ["1 duty", "0 duties"]);
  assert.deepEqual([-3, 0, 119, 120, 7199, 7200, 200_000].map(words.span), ["0 s", "0 s", "119 s", "2 min", "2 h", "2 h", "2 days"]);
  assert.deepEqual([151_000, 12_345_678].map(words.seconds), ["0.15 s", "12 s"]);
});

test("keys and hashes are cut wherever they stand, and nothing else is", () => {
  assert.equal(words.short(`liquidated: 0x${"ab".repeat(48)}, see 0xabcdef`), "liquidated: 0xababab…abab, see 0xabcdef");
});

test("a slot is as good as its worst duty", () => {
  const state = (changes) => words.slotState({ ...SLOT, slot: 1, ...changes });
  assert.equal(state({ submitted: 5, running: 1, failed: 1 }), "failed");
  assert.equal(state({ submitted: 5, running: 1 }), "running");
  assert.equal(state({ submitted: 5 }), "submitted");
  assert.equal(state({ not_selected: 5 }), "idle");
  assert.equal(words.slotState(undefined), "idle");
  assert.equal(words.slotWords({ ...SLOT, slot: 1, submitted: 5, failed: 1 }), "1 failed, 5 submitted");
  assert.equal(words.slotWords(undefined), "no duty recorded");
});

test("failures are summed by reason, the most frequent first, each with its newest slots first", () => {
  const slots = [{ slot: 1, reasons: { a: 1 } }, { slot: 2 }, { slot: 3, reasons: { a: 1, b: 5 } }];
  assert.deepEqual(words.failures(slots.map((one) => ({ ...SLOT, ...one }))), [
    { reason: "b", count: 5, slots: [3] },
    { reason: "a", count: 2, slots: [3, 1] },
  ]);
});

test("a peer is bad for what it did, not for having left", () => {
  const fault = (changes) => words.peerFault({ id: "a", state: "connected", score: 1, rejected: 0, ...changes });
  assert.equal(fault({}), "");
  assert.equal(fault({ score: null }), "");
  assert.equal(fault({ state: "disconnected: remote", score: -5 }), "");
  assert.equal(fault({ state: "disconnected: bad_score", score: -5 }), "disconnected for bad score");
  assert.equal(fault({ rejected: 2, last_rejection: "too_new", score: -3.2 }), "2 messages rejected, the last for too new; score -3");
  assert.equal(words.peerSummary([{ state: "connected", direction: "inbound" }, { state: "connecting" }]), "1 connected: 1 in, 0 out.");
});

test("states that need somebody come first, unknown ones last, empty ones not at all", () => {
  assert.deepEqual(words.statesInUse({ resting: 1, ready: 5, exiting: 0, liquidated: 2 }), [["liquidated", 2], ["ready", 5], ["resting", 1]]);
});

test("an operator has its name beside its id, for as long as it has one", () => {
  words.useNames({ 2: "Bob" });
  assert.deepEqual([words.operators([2]), words.operators([1, 2])], ["operator 2 (Bob)", "operators 1 and 2 (Bob)"]);
  words.useNames({});
  assert.equal(words.operators([2]), "operator 2");
});

test("free space is never rounded up", () => {
  assert.deepEqual([0, 1023, 1024, 2 ** 30 - 1, 1.99 * 2 ** 30, 2 ** 51].map(words.bytes), ["0 B", "1023 B", "1 KiB", "1023 MiB", "1.9 GiB", "2048 TiB"]);
});
