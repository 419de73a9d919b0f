import assert from "node:assert/strict";
import { test } from "node:test";
import { compareHeads } from "../judge/chain.mjs";
import { badSigners, behind, failedIn, heardShare, lostRows, missingShare, onTimeShare, promptShare, warnedShare } from "../judge/faults.mjs";
import { accountDone, assignedByRole, compareLedger, compareInclusion, differences, summarize } from "../judge/ledgers.mjs";

const rowOf = (role, slot, validator, outcome, rest = {}) => ({ role, slot, validator_index: validator, outcome, ...rest });

test("ledgers that praise a wrong head, blame a right one, or do not know, are found", () => {
  const isRight = new Map([["7/1", true], ["7/2", false]]);
  const told = (head) => (head === undefined ? {} : { included: { head } });
  const judge = (one, two) => compareHeads({ rows: [rowOf("attester", 7, 1, "submitted", told(one)), rowOf("attester", 7, 2, "submitted", told(two))], isRight });
  assert.deepEqual(judge(true, false), { submitted: 2, told: 2, odd: [] });
  assert.deepEqual(judge(true, true).odd, ["7/2"]);
  assert.deepEqual(judge(false, false).odd, ["7/1"]);
  assert.deepEqual(judge(undefined, null), { submitted: 2, told: 0, odd: [] });
  assert.equal(compareHeads({ rows: [rowOf("attester", 7, 1, "failed", told(true)), rowOf("proposer", 7, 1, "submitted", told(true))], isRight }).submitted, 0);
});

test("assigned duties are those of the operator's own validators, with an aggregation for each", () => {
  const evidence = {
    dutiesOfSlot: (slot) => (slot === 7 ? [{ validator: 1 }, { validator: 9 }] : []),
    syncDutiesOf: (slot) => (slot === 8 ? [{ validator: 2 }] : []),
    proposerOf: (slot) => (slot === 7 ? 2 : 9),
  };
  const assigned = assignedByRole(evidence, new Set([1, 2]), { from: 7, to: 8 });
  assert.deepEqual([...assigned.values()].flatMap((keys) => [...keys]).sort(), ["aggregator/7/1", "attester/7/1", "proposer/7/2", "sync_committee/8/2", "sync_committee_contribution/8/2"]);
});

test("books that leave out, invent, boast, hide or misjudge are found", () => {
  const assigned = new Map([
    ["attester", new Set(["attester/7/1", "attester/7/2"])],
    ["aggregator", new Set(["aggregator/7/1", "aggregator/7/2"])],
  ]);
  const selected = new Set(["aggregator/7/1"]);
  const accepted = new Set(["attester/7/1", "attester/7/2", "aggregator/7/1"]);
  const rows = [
    rowOf("attester", 7, 1, "submitted"),
    rowOf("attester", 7, 2, "submitted"),
    rowOf("aggregator", 7, 1, "submitted"),
    rowOf("aggregator", 7, 2, "not_selected"),
    rowOf("validator_registration", 7, 2, "submitted"),
  ];
  const odd = (change) => differences(compareLedger({ assigned, rows, accepted, selected, ...change }));
  assert.deepEqual(odd({}), []);
  assert.deepEqual(odd({ rows: rows.slice(1) }), ["unbooked attester/7/1", "unsubmitted attester/7/1"]);
  assert.deepEqual(odd({ rows: [...rows, rowOf("attester", 7, 3, "failed")] }), ["invented attester/7/3"]);
  assert.deepEqual(odd({ accepted: new Set(["attester/7/1", "aggregator/7/1"]) }), ["unseen attester/7/2"]);
  assert.deepEqual(odd({ rows: [rowOf("attester", 7, 1, "failed"), ...rows.slice(1)] }), ["unsubmitted attester/7/1"]);
  assert.deepEqual(odd({ selected: new Set(["aggregator/7/1", "aggregator/7/2"]) }), ["misjudged aggregator/7/2"]);
  assert.deepEqual(odd({ selected: new Set() }), ["misjudged aggregator/7/1"]);
  assert.equal(compareLedger({ assigned, rows: [rowOf("attester", 7, 1, "running")], accepted, selected }).running, 1);
});

test("what can be done is counted without the ledger, and what no node took is missing", () => {
  const assigned = new Map([
    ["attester", new Set(["attester/7/1", "attester/7/2"])],
    ["aggregator", new Set(["aggregator/7/1", "aggregator/7/2"])],
    ["sync_committee_contribution", new Set(["sync_committee_contribution/7/1"])],
  ]);
  const selected = new Set(["aggregator/7/1", "sync_committee_contribution/7/1/0", "sync_committee_contribution/7/1/3"]);
  const accepted = new Set(["attester/7/1", "attester/7/2", "aggregator/7/1", "sync_committee_contribution/7/1/3"]);
  const account = (change) => accountDone({ assigned, accepted, selected, validators: new Set([1, 2]), ...change });
  assert.deepEqual(account({}), { due: 4, done: 4, missing: [] });
  assert.deepEqual(account({ accepted: new Set(["attester/7/1"]) }), { due: 4, done: 1, missing: ["attester/7/2", "aggregator/7/1", "sync_committee_contribution/7/1"] });
  assert.deepEqual(account({ selected: new Set() }), { due: 2, done: 2, missing: [] });
  assert.deepEqual(account({ validators: new Set([2]) }), { due: 1, done: 1, missing: [] });
  assert.deepEqual(account({ validators: new Set() }), { due: 0, done: 0, missing: [] });
});

test("a contribution of two subcommittees is one duty on the books", () => {
  const key = "sync_committee_contribution/7/1";
  const parts = new Set([`${key}/0`, `${key}/3`]);
  const assigned = new Map([["sync_committee_contribution", new Set([key])]]);
  const rows = [rowOf("sync_committee_contribution", 7, 1, "submitted")];
  assert.deepEqual(differences(compareLedger({ assigned, rows, accepted: parts, selected: parts })), []);
});

test("a ledger that names another block than the chain, or none, is found", () => {
  const included = new Map([["7/1", { includedIn: 8 }]]);
  const odd = (rows) => compareInclusion({ rows, included }).odd.map(({ told, inChain }) => [told, inChain]);
  assert.deepEqual(odd([rowOf("attester", 7, 1, "submitted", { included: { slot: 8 } })]), []);
  assert.deepEqual(odd([rowOf("attester", 7, 1, "submitted", { included: { slot: 9 } })]), [[9, 8]]);
  assert.deepEqual(odd([rowOf("attester", 7, 1, "submitted")]), [[null, 8]]);
  assert.deepEqual(odd([rowOf("attester", 7, 2, "submitted", { included: { slot: 8 } })]), [[8, null]]);
  assert.deepEqual(compareInclusion({ rows: [rowOf("attester", 7, 1, "submitted", { warnings: ["not_checked"] })], included }), { submitted: 1, told: 0, odd: [] });
  assert.deepEqual(summarize([rowOf("proposer", 7, 1, "failed", { reason: "no_proposal", room: "consensus" }), rowOf("attester", 7, 1, "submitted")]), [
    ["attester submitted", 1],
    ["proposer failed no_proposal (consensus)", 1],
  ]);
});

// --- the lines of faults

const heard = (times, rest = {}) => ({ role: "attester", outcome: "submitted", operators: [1, 2, 3, 4], heard: { post_signatures: times }, ...rest });

test("an operator that was heard is not missing, and one outside the committee is not counted", () => {
  const rows = [heard({ 1: 5, 2: 6, 3: 7 }), heard({ 1: 5, 2: 6, 3: 7, 4: 8 }), heard({}, { outcome: "failed" })];
  assert.deepEqual(missingShare(rows, 4), { rows: 2, missing: 1, share: 0.5 });
  assert.deepEqual(missingShare(rows, 9), { rows: 0, missing: 0, share: 0 });
});

test("on time means within the given time of the others' median", () => {
  const rows = [heard({ 1: 10, 2: 20, 3: 30, 4: 220 }), heard({ 1: 10, 2: 20, 3: 30, 4: 221 }), heard({ 1: 10, 2: 20, 3: 30 }), heard({ 4: 5 })];
  assert.deepEqual(onTimeShare(rows, 4, 200), { rows: 3, onTime: 1, share: 1 / 3 });
});

test("how far an operator is behind, whether it is heard at all, and one that is not far, are told apart", () => {
  const far = [heard({ 1: 10, 2: 20, 3: 30, 4: 420 }), heard({ 1: 10, 2: 20, 3: 30, 4: 419 }), heard({ 1: 10, 2: 20, 3: 30 }), heard({}, { outcome: "failed" })];
  assert.deepEqual(behind(far, 4, 400), { rows: 3, heard: 2, early: 1, heardShare: 2 / 3, earlyShare: 0.5, median: 399 });
  assert.deepEqual(behind(far.slice(2), 4, 400), { rows: 1, heard: 0, early: 0, heardShare: 0, earlyShare: 0, median: null });
  assert.equal(behind(far, 9, 400).rows, 0);
});

test("what an operator said in consensus counts in the votes of its committees alone", () => {
  const vote = (operators, commits, role = "attester") => ({ role, operators, heard: { commits } });
  const rows = [vote([1, 2, 3], { 1: 5, 2: 6 }), vote([1, 2, 3], { 1: 5 }), vote([1, 3, 4], { 1: 5 }), vote([1, 2, 3], { 2: 5 }, "proposer"), { role: "attester", operators: [2] }];
  assert.deepEqual(heardShare(rows, 2, { step: "commits" }), { rows: 3, heard: 1, share: 1 / 3 });
});

test("a traitor that few name, and an honest operator that is named in any duty, are both found", () => {
  const row = (role, bad, rest = {}) => ({ role, outcome: "submitted", operators: [1, 2, 3, 4], bad_partial_signatures: bad, ...rest });
  const rows = [row("attester", [2]), row("sync_committee", []), row("attester", [2], { outcome: "failed" }), row("attester", undefined), row("aggregator", []), row("attester", [], { operators: [4, 5, 6, 7] })];
  assert.deepEqual(badSigners(rows, 2), { due: 4, named: 2, share: 0.5, wronged: 0, submitted: 1 });
  assert.equal(badSigners([...rows, row("aggregator", [2, 3])], 2).wronged, 1);
  assert.equal(badSigners([], 2).share, 0);
});

test("a ledger without the warning is found", () => {
  const rows = [{ warnings: ["clock_off"] }, { warnings: ["included_late"] }, { warnings: [] }, {}];
  assert.deepEqual(warnedShare(rows, "clock_off"), { rows: 4, warned: 1, share: 0.25 });
  assert.equal(warnedShare([], "clock_off").share, 0);
});

test("duties that a beacon node lost, and votes that it held up, are found", () => {
  const failed = (room) => ({ outcome: "failed", room });
  assert.deepEqual(failedIn([failed("beacon"), failed("consensus"), { outcome: "submitted", room: "beacon" }], ["beacon", "submission"]), [failed("beacon")]);
  const vote = (start, data, role = "attester") => ({ role, micros: { start, data } });
  assert.deepEqual(promptShare([vote(10, 510), vote(10, 511), vote(10, null), { role: "attester" }, vote(0, 9_000, "aggregator")], 500), { rows: 4, prompt: 1, share: 0.25 });
});

test("a lost duty without a reason, with another reason, or done after all is found", () => {
  const lost = (rows) => lostRows(rows, ["not_decided"]);
  const good = { outcome: "failed", reason: "not_decided", room: "consensus" };
  assert.deepEqual([lost([good, { outcome: "not_selected" }]).unexplained, lost([good]).due], [[], 1]);
  assert.equal(lost([{ ...good, reason: "node_stopped" }]).unexplained.length, 1);
  assert.equal(lost([{ ...good, room: null }]).unexplained.length, 1);
  assert.equal(lost([{ outcome: "running" }]).unexplained.length, 1);
  assert.equal(lost([{ outcome: "submitted" }]).submitted, 1);
  assert.deepEqual([...lost([good, good]).counts], [["not_decided (consensus)", 2]]);
});
