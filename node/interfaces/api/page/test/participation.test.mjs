import assert from "node:assert/strict";
import { test } from "node:test";
import { inOrder, levelOf, memberWords, operatorWords, rankOperators, summary } from "../participation.mjs";

const member = (operator, changes) => ({ operator, own: operator === 1, duties: 10, took_part: 10, bad_signatures: 0, lateness_ms: 5, ...changes });
const committee = (state, silent = [], changes = {}) => ({ state, silent, acknowledged: false, registered_validators: 1, operators: [1, 2, 3, 4].map((id) => member(id)), ...changes });
const said = (...committees) => Object.values(operatorWords(committees));

test("the node's verdict counts, whatever the figures of the last slots say", () => {
  // a moment after two operators died, and a moment after they came back
  assert.deepEqual(said(committee("no_quorum", [2, 3])), ["bad", "Check operators 2 and 3"]);
  const back = committee("working", [], { operators: [1, 2, 3, 4].map((id) => member(id, { took_part: 1, lateness_ms: 900 })) });
  assert.deepEqual([levelOf(back), said(back), summary([back])], ["good", ["good", "All 4 take part"], "1 working."]);
});

test("nobody is named where the node names nobody", () => {
  assert.deepEqual(said(committee("not_heard")), ["bad", "This node does not hear 1 committee"]);
  assert.deepEqual(said(committee("never_decides"), committee("working")), ["bad", "1 committee decides nothing"]);
  assert.ok(rankOperators([committee("not_heard")]).every((one) => one.duties === 0 && one.level === "none"));
});

test("what is not judged is not called fine", () => {
  assert.deepEqual([said(), said(committee("unknown")), said(committee("dreaming"))], Array(3).fill(["none", "Not known"]));
  assert.deepEqual(said(committee("working"), committee("unknown", [], { operators: [member(1), member(5)] })), ["none", "4 take part, 1 not known"]);
});

test("an acknowledged committee alarms nobody while it is dead, and silences no other", () => {
  const known = committee("no_quorum", [2, 3], { acknowledged: true });
  assert.deepEqual([levelOf(known), said(known, committee("working"))], ["none", ["good", "All 4 take part"]]);
  assert.equal(summary(inOrder([known, committee("needs_everyone", [2])])), "1 at risk, 1 acknowledged. Missing: operator 2.");
  assert.equal(levelOf({ ...known, state: "needs_everyone" }), "watch");
});

test("the worst committee comes first, and who stops most is named first", () => {
  const all = inOrder([committee("working"), committee("needs_everyone", [4]), committee("no_quorum", [3, 4])]);
  assert.deepEqual(all.map(levelOf), ["bad", "watch", "good"]);
  assert.equal(summary(all), "1 without a quorum, 1 at risk, 1 working. Missing: operator 4 in 2, operator 3.");
  assert.equal(rankOperators([committee("working")], { 3: 500 })[0].operator, 3, "among equals, who cost most");
});

test("a member is silent by the node's word, and otherwise has figures", () => {
  const one = committee("needs_everyone", [2]);
  assert.deepEqual(memberWords(one, member(2)), { level: "bad", words: "silent" });
  assert.deepEqual(memberWords(one, member(3, { took_part: 4, lateness_ms: 900 })), { level: "none", words: "40 %, +900 ms" });
  assert.deepEqual(memberWords(one, member(3, { bad_signatures: 1 })), { level: "watch", words: "100 %, +5 ms, 1 bad signature" });
});
