// The judges of the scenarios `reth` and `go-and-back`.
import assert from "node:assert/strict";
import { test } from "node:test";
import { judgePairs } from "../judge/signatures.mjs";
import { blocks } from "../lib/pages.mjs";
import { dataOf, voteOf } from "../network/evidence/votes.mjs";
import { absenceAround, signedBy } from "../scenarios/go-and-back/judge.mjs";
import { sharesIn, withLogs } from "../scenarios/reth/judge.mjs";

const EPOCHS = new Map(Object.entries({ a: { source: 1, target: 2 }, b: { source: 1, target: 2 }, c: { source: 2, target: 3 }, wide: { source: 1, target: 4 } }));
const bundle = (slot, root, other = {}) => ({ slot, role: 0, kind: "partial_signatures", step: "PostConsensus", operators: [4], validators: [7], roots: [root], ...other });
const pairsIn = (...lines) => {
  const { votes, blocks: proposals } = judgePairs(signedBy(lines, 4, EPOCHS));
  return [...votes.pairs, ...proposals.pairs].map(({ kind }) => kind);
};

test("partial signatures that never became an attestation or a block are slashable pairs too", () => {
  assert.deepEqual(pairsIn(bundle(70, "a"), bundle(70, "a"), bundle(100, "c")), []);
  assert.deepEqual(pairsIn(bundle(70, "a"), bundle(70, "b")), ["double"]);
  assert.deepEqual(pairsIn(bundle(100, "c"), bundle(130, "wide")), ["surround"]);
  assert.deepEqual(pairsIn(bundle(70, "x", { role: 2 }), bundle(70, "y", { role: 2 })), ["double"]);
});

test("another operator, another validator, a RANDAO reveal and an aggregate make no pair", () => {
  for (const other of [{ operators: [3] }, { validators: [8] }, { role: 1 }, { kind: "consensus" }]) assert.deepEqual(pairsIn(bundle(70, "a"), bundle(70, "b", other)), []);
  assert.deepEqual(pairsIn(bundle(70, "x", { role: 2, step: "Randao" }), bundle(70, "y", { role: 2 }), { topic: "unreadable" }), []);
});

test("a root whose data nobody has seen is not passed over", () => {
  assert.deepEqual(signedBy([bundle(70, "a"), bundle(71, "unknown"), bundle(72, "unknown", { role: 1 })], 4, EPOCHS).unexplained, [71]);
});

test("a vote gives its data back", () => {
  const data = { slot: "70", index: "0", beacon_block_root: "0xaa", source: { epoch: "1", root: "0xbb" }, target: { epoch: "2", root: "0xcc" } };
  assert.deepEqual(dataOf(voteOf(7, data)), data);
});

test("an absence lasts from one program's last attestation to the other's first, and has no end if that never comes", () => {
  const at = (...slots) => slots.map((slot) => ({ slot, validator: 7 }));
  assert.deepEqual(absenceAround({ votes: at(40, 48, 64, 65), duties: at(48, 49, 63, 64), stopped: 48 }), { from: 49, to: 63, slots: 15, missed: 2 });
  for (const votes of [at(40), at(64), []]) assert.equal(absenceAround({ votes, duties: at(49), stopped: 48 }), null);
});

test("the page on the Go node has the commands that the scenario types, in its order", () => {
  const assertSteps = (heading, steps) => assert.deepEqual(blocks("SWITCHING.md", heading).map((block) => steps.find((step) => block.includes(step))), steps);
  assertSteps("Moving from the Go node", ["import ssv", "doctor", "docker stop", "systemctl enable"]);
  assertSteps("Going back to the Go node", ["history show", "finality_checkpoints", "docker start"]);
});

test("a client has not pruned while any answer holds a log", () => {
  const gone = { receipts: [], receipt: null, logs: "eth_getLogs: pruned history unavailable (4444)", logsByHash: [] };
  assert.deepEqual(withLogs(gone), []);
  assert.deepEqual(withLogs({ ...gone, receipt: { logs: [{ topics: [] }] }, logsByHash: [{ topics: [] }] }), ["receipt", "logsByHash"]);
});

test("a tool that names no count of shares, or two, has not told it", () => {
  assert.equal(sharesIn("ok: 24 of 24 shares would sign, from epoch 3"), "24 of 24");
  for (const text of ["ok", "0 of 24 shares would sign; 24 of 24 shares would sign"]) assert.equal(sharesIn(text), null);
});
