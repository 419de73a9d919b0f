import assert from "node:assert/strict";
import { test } from "node:test";
import { late, led, missing, stories } from "../duty.mjs";

const all = (start, step = 1_000) => Object.fromEntries([1, 2, 3, 4].map((operator) => [operator, start + operator * step]));

/** An attestation of four operators that went through, in microseconds since the start of the slot. */
const submitted = (changes = {}) => ({
  slot: 7,
  role: "attester",
  validator_index: 11,
  committee_id: "0x01",
  outcome: "submitted",
  reason: null,
  round: 1,
  leader: 1,
  micros: { start: 400_000, data: 410_000, proposal: 420_000, decided: 440_000, post_quorum: 450_000, submitted: 460_000 },
  operators: [1, 2, 3, 4],
  own_operator: 2,
  heard: { round: 1, proposals: { 1: 420_000 }, prepares: all(425_000), commits: all(435_000), post_signatures: all(445_000) },
  rounds: { 1: { start: 400_000, end: 2_400_000, leader: 1 } },
  ...changes,
});

/** The same without a decision. */
const undecided = (heard, changes = {}) =>
  submitted({ outcome: "failed", reason: "not_decided", micros: { start: 400_000, data: 410_000 }, heard: { round: 1, ...heard }, ...changes });

test("of a duty that went well nobody is named", () => {
  assert.deepEqual([missing(submitted()), late(submitted())], [[], []]);
});

test("who is silent and who lacks the step that was needed is missing", () => {
  const proposals = { 1: 420_000 };
  const prepares = { 1: 1, 2: 2 };
  assert.deepEqual(missing(undecided({ proposals, prepares })), ["operators 3 and 4 were not heard at all"]);
  assert.deepEqual(missing(undecided({ proposals, prepares, round_changes: { 3: 9 } })), ["operator 4 was not heard at all", "operator 3 sent no prepare"]);
  assert.deepEqual(missing(undecided({ proposals, prepares: all(5), commits: { 2: 9, 4: 9 } })), ["operators 1 and 3 sent no commit"]);
  assert.deepEqual(missing(undecided({ round_changes: all(5) })), ["operator 1 sent no proposal"], "only the leader proposes");
  const block = undecided({ pre_signatures: { 1: 1, 2: 2 }, round_changes: all(5) }, { role: "proposer" });
  assert.deepEqual(missing(block), ["operators 3 and 4 sent no pre-consensus signature"]);
  const unsigned = submitted({ outcome: "failed", micros: { start: 1, decided: 2 }, heard: { commits: all(5), post_signatures: { 1: 9 } } });
  assert.deepEqual(missing(unsigned), ["operators 2, 3 and 4 sent no partial signature"]);
});

test("who is far behind a quorum is late, and who answers to it is not", () => {
  const slow = submitted({ heard: { round: 1, post_signatures: { 1: 450_000, 2: 451_000, 3: 452_000, 4: 952_000 } } });
  assert.deepEqual(late(slow), ["operator 4: its partial signature came 0.50 s after the others"]);
  const proposed = submitted({ heard: { round: 1, proposals: { 1: 2_500_000 }, prepares: all(2_510_000) } });
  assert.deepEqual(late(proposed), ["operator 1: its proposal came 0.10 s after the end of the round"]);
});

test("nobody is missing who spoke in another round, or led one that no quorum asked for", () => {
  const heard = { round: 5, round_changes: { 1: 9, 2: 9 }, other_rounds: { 1: { prepares: { 3: 1 } } } };
  assert.deepEqual(missing(undecided(heard, { rounds: { 5: { leader: 1 } } })), ["operator 4 was not heard at all"]);
});

test("what this node waited for is told by each party's own time", () => {
  const [{ rows }] = stories([undecided({}, { waits: { beacon_node: 10_000, disk: 2_500_000 } })], {});
  assert.deepEqual(rows.find(([name]) => name === "This node waited for")[1], ["beacon node 0.01 s, disk 2.50 s"]);
});

test("who led is named for every round that is known", () => {
  assert.equal(led(submitted({ rounds: { 1: { leader: 1 }, 2: { leader: 2 } } })), "operator 1 (round 1) and operator 2 (round 2)");
  assert.equal(led(submitted({ rounds: {} })), "operator 1 (round 1)");
  assert.equal(led(submitted({ rounds: {}, leader: null })), "");
});

test("duties that failed in the same way are told together, with what to do", () => {
  const reasons = { not_decided: { phase: "consensus", meaning: "Too few agreed.", advice: "Contact them." } };
  const failed = (validator_index, changes) => undecided({ proposals: { 1: 1 }, prepares: { 1: 1, 2: 2 } }, { validator_index, ...changes });
  const told = stories([failed(1), submitted(), failed(2), failed(3, { reason: "new_reason", beacon_answer: "no" })], reasons);
  assert.deepEqual(told.map((one) => one.title), ["attestation of 2 validators: not decided", "attestation of validator 3: new reason"]);
  assert.deepEqual(told[0].rows[0], ["What to do", ["Contact them."]]);
  assert.equal(told[0].meaning, "Too few agreed.");
  assert.deepEqual(told[1].rows.find(([name]) => name === "Beacon node said"), ["Beacon node said", ["no"]]);
});

test("a record with nothing in it is told without a word too many", () => {
  const bare = { slot: 1, role: "moon_watch", validator_index: 5, committee_id: "", outcome: "failed", reason: null, round: null, leader: null, micros: {} };
  assert.deepEqual(stories([bare], {}), [{ title: "moon watch of validator 5: failed", meaning: "", rows: [] }]);
});

test("duties that differ in nothing but microseconds are told of once", () => {
  const failed = (index) => undecided({ proposals: { 1: index }, prepares: { 1: index, 2: 5 } }, { validator_index: index });
  assert.equal(stories([failed(1), failed(2)], {}).length, 1);
});

test("a submitted block without its payload has a story", () => {
  const [story] = stories([submitted({ role: "proposer", block: { payload: { state: "lost", cause: "payload_passed_over", leader: 2 } } })], {});
  assert.equal(story.title, "block of validator 11: in the chain without its payload: published, but the next block passed it over");
});
