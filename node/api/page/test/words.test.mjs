import assert from "node:assert/strict";
import { test } from "node:test";
import * as words from "../words.mjs";

const SLOT = { epoch: 0, submitted: 0, failed: 0, running: 0, not_selected: 0 };
const STATUS = { ready: true, not_ready_because: [], operator: { id: 1 }, slot: 100 };

/** A committee of which `down` operators are silent. */
const committee = (size, down, changes = {}) => {
  const operators = Array.from({ length: size }, (_, index) => ({ operator: index + 1, own: index === 0, duties: 10, took_part: index < down ? 0 : 10, bad_signatures: 0, last_slot: index < down ? null : 99, lateness_ms: 5 }));
  return { committee_id: "0x01", validators: 1, quorum: 2 * Math.floor((size - 1) / 3) + 1, taking_part: size - down, operators, ...changes };
};

test("numbers, lists and lengths read as people write them", () => {
  assert.deepEqual([1_234_567, null, undefined].map(words.count), ["1,234,567", "unknown", "unknown"]);
  assert.deepEqual([[], [1], [1, 2], [1, 2, 3]].map(words.list), ["", "1", "1 and 2", "1, 2 and 3"]);
  assert.deepEqual([words.plural(1, "duty", "duties"), words.plural(0, "duty", "duties")], ["1 duty", "0 duties"]);
  assert.deepEqual([-3, 0, 119, 120, 7199, 7200, 200_000].map(words.span), ["0 s", "0 s", "119 s", "2 min", "2 h 0 min", "2 h 0 min", "2 days"]);
  assert.deepEqual([151_000, 12_345_678].map(words.seconds), ["0.15 s", "12 s"]);
});

test("keys and hashes are cut wherever they stand, and nothing else is", () => {
  assert.equal(words.short(`liquidated: 0x${"ab".repeat(48)}, see 0xabcdef`), "liquidated: 0xababab…abab, see 0xabcdef");
});

test("the length of a slot is learnt, and is never beyond reason", () => {
  assert.equal(words.slotMillis(0, 0), 12_000);
  assert.equal(words.slotMillis(3, 9_000), 12_000, "too little to tell");
  assert.equal(words.slotMillis(10, 30_000), 3_000);
  assert.deepEqual([words.slotMillis(1000, 1), words.slotMillis(10, 1e9)], [2_000, 12_000]);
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

test("a committee stands out before its quorum is lost", () => {
  const levels = (size) => [0, 1, 2, 3].map((down) => words.judge(committee(size, down)).level);
  assert.deepEqual(levels(4), ["good", "watch", "bad", "bad"]);
  assert.deepEqual(levels(7), ["good", "good", "watch", "bad"]);
  assert.deepEqual(words.judge(committee(7, 2)).absent, [1, 2]);
  const idle = committee(4, 0, { taking_part: 0 });
  for (const one of idle.operators) one.duties = one.took_part = 0;
  assert.equal(words.judge(idle).level, "none", "without duties nobody is missing");
});

test("the worst committee comes first, and who is missing in many is named first", () => {
  const judged = words.judgeAll([committee(4, 0), committee(4, 1), committee(4, 2)]);
  assert.deepEqual(judged.map((one) => one.level), ["bad", "watch", "good"]);
  assert.deepEqual(words.rankOperators(judged).map((one) => [one.operator, one.missing]), [[1, 2], [2, 1], [3, 0], [4, 0]]);
});

/** A committee of four whose last operator is changed. */
const withLast = (changes) => {
  const one = committee(4, 0);
  Object.assign(one.operators[3], changes);
  return one;
};
const ranked = (committees, lost) => words.rankOperators(words.judgeAll(committees), lost);

test("an operator is as bad as in its worst committee, and the fault has a name", () => {
  const worst = (changes) => ranked([committee(4, 0), withLast(changes)])[0];
  const faults = [{ lateness_ms: 900 }, { bad_signatures: 1 }, { took_part: 7 }].map(worst);
  assert.deepEqual(faults.map((one) => [one.operator, words.operatorFault(one)]), [[4, "late"], [4, "bad signatures"], [4, "unreliable"]]);
  assert.deepEqual([faults[0].late, faults[2].took_part, faults[2].duties], [900, 17, 20]);
  assert.equal(words.operatorFault(ranked([committee(7, 1)])[0]), "missing");
  assert.equal(ranked([committee(4, 0)], { 3: 500 })[0].operator, 3, "among equals, who cost most");
  assert.equal(words.judgeAll([committee(4, 0), withLast({ lateness_ms: 900 })])[0].committee.operators[3].lateness_ms, 900);
});

test("who is the problem is named, and operators without duties are not called fine", () => {
  const said = (...committees) => Object.values(words.operatorWords(ranked(committees)));
  assert.deepEqual(said(committee(4, 0)), ["good", "All 4 take part"]);
  assert.deepEqual(said(withLast({ lateness_ms: 900 })), ["watch", "Check operator 4"]);
  assert.deepEqual(said(committee(4, 2)), ["bad", "Check operators 1 and 2"]);
  assert.deepEqual(said(committee(7, 3)), ["bad", "3 of 7 have problems"]);
  assert.deepEqual(said(), ["none", "Not known"]);
  assert.deepEqual(said(withLast({ duties: 0, took_part: 0 })), ["none", "3 ok, 1 not known"]);
});

test("a node that hears only itself is told to check its own network", () => {
  const said = (...committees) => words.operatorWords(ranked(committees)).text;
  const hearing = (changes, own = true) => {
    const one = committee(4, 0, { taking_part: 1 });
    for (const other of one.operators.slice(1)) Object.assign(other, changes);
    one.operators[0].own = own;
    return one;
  };
  const silent = { took_part: 0, last_slot: null };
  assert.equal(said(hearing(silent)), "Check this node's network");
  assert.equal(said(hearing({ took_part: 7, last_slot: 80 })), "Check this node's network", "cut off a moment ago");
  assert.equal(said(hearing(silent, false)), "3 of 4 have problems", "an observer");
  assert.equal(said(hearing(silent), committee(4, 0)), "3 of 4 have problems", "they are heard in another committee");
  assert.equal(said(committee(4, 3)), "3 of 4 have problems", "the one that is heard is another");
});

test("there is something to do about a weak operator even where the quorum is safe", () => {
  assert.deepEqual(words.findings({ status: STATUS, slots: [], committees: [committee(7, 1)] }).map((one) => one.place), ["operators"]);
});

test("who is seldom heard is the absent one, even if it was heard last", () => {
  const one = committee(4, 0, { taking_part: 3 });
  Object.assign(one.operators[1], { took_part: 9, last_slot: 98 });
  Object.assign(one.operators[3], { took_part: 2 });
  assert.deepEqual(words.judge(one).absent, [4]);
});

test("an operator is judged by what was heard of it", () => {
  const member = (changes) => words.memberWords({ duties: 200, took_part: 200, bad_signatures: 0, lateness_ms: 20, ...changes });
  assert.deepEqual(member({}), { level: "good", words: "100 %, +20 ms" });
  assert.deepEqual(member({ took_part: 0, lateness_ms: null }), { level: "bad", words: "not heard" });
  assert.deepEqual(member({ took_part: 199, lateness_ms: 900 }), { level: "watch", words: "99 %, late: +900 ms" });
  assert.equal(member({ bad_signatures: 1 }).level, "watch");
  assert.equal(member({ duties: 0, took_part: 0 }).level, "none");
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

test("a node that knows nothing yet has facts without alarm", () => {
  assert.ok(words.facts(STATUS).every((fact) => fact.level === "none"));
  assert.deepEqual(words.findings({ status: STATUS, slots: [], committees: [] }), []);
});

test("what is wrong with the chain, the clock or the contract comes first", () => {
  const first = (changes) => words.facts({ ...STATUS, ...changes })[0];
  const clock = (ahead_millis, is_off) => ({ safety: { clock: { ahead_millis, error_millis: 1, is_off } } });
  assert.match(first(clock(-700, true)).text, /^700 ms behind the beacon nodes: check/);
  assert.deepEqual([first(clock(-700, true)).level, first(clock(150, false)).level], ["bad", "watch"]);
  assert.equal(first({ beacon: { head_slot: 90 } }).text, "head at slot 90, 10 slots behind");
  const optimistic = first({ ready: false, beacon: { head_slot: 100, syncing: false, optimistic: true } });
  assert.deepEqual([optimistic.level, optimistic.text.split(":")[0]], ["bad", "optimistic"]);
  const old = { registry: { block: 5, head_block: 17, blocks_behind: 4 }, safety: { registry: { seconds: 400, limit_seconds: 384, is_too_old: true } } };
  assert.deepEqual(first(old), { name: "Registry", text: "block 5, 7 min old, 4 blocks to go: stale, nothing is signed", level: "bad" });
  assert.equal(first({ forks: [{ detail: "upgrade", is_urgent: false }] }).text, "upgrade");
});

test("what deserves a look is found in every section", () => {
  const slots = [{ ...SLOT, slot: 99, submitted: 3, failed: 1 }];
  const status = { ...STATUS, notes: ["share_unusable: 0x01 (the first: why)"] };
  const found = words.findings({ status, slots, committees: [committee(4, 1), committee(4, 2)] });
  assert.deepEqual(found.map((one) => one.text), [
    "1 of 4 duties failed in the last 4 epochs",
    "1 committee has no quorum",
    "1 committee is one operator away from losing quorum",
    "Share unusable: 0x01 (the first: why)",
  ]);
});

test("the page says what the registry rests on", () => {
  const told = (finding) => {
    const completeness = { is_proven: finding !== "unread", holes: 0, repaired: 0, checkpoint: { block: 1024, digest: "0x07", finding, audited_percent: 40 } };
    return words.facts({ ...STATUS, registry: { block: 2000, completeness } }).filter(({ name }) => ["Event history", "Checkpoint"].includes(name));
  };
  assert.equal(told("unread")[0].text, "from the checkpoint at block 1,024; 40 % audited");
  assert.deepEqual(["same", "other_state"].map((finding) => told(finding).map(({ level }) => level)), [["good", "none"], ["watch", "good"]]);
});
