import assert from "node:assert/strict";
import { test } from "node:test";
import { accountBlocks, accountForks, accountFull, accountHeads, accountRecipients, comparePublished, judgeExit, judgeFinality, publishedInChain } from "../judge/chain.mjs";
import { accountSync } from "../judge/inclusion.mjs";
import { Selection } from "../judge/selection.mjs";
import { keyOf } from "../lib/keys.mjs";
import { ALL_DUTIES, clusterValidators, faulty, validatorsOf } from "../lib/plans.mjs";
import { clusterIn, exitCalldata, liquidateCalldata, removeOperatorCalldata } from "../network/calls.mjs";
import { firstDuty } from "../scenarios/faults/duty-report.mjs";
import { inTime, judgeRegistrations } from "../scenarios/relay/judge.mjs";

// --- judgements over the chain

test("finality that stays behind, or was not looked at, is found", () => {
  const looks = [
    { slot: 23, finalized: 0 },
    { slot: 31, finalized: 0 },
    { slot: 39, finalized: 0 },
    { slot: 39, finalized: 1 },
  ];
  const judge = (to, from = 2) => judgeFinality({ looks, from, to, slotsPerEpoch: 8 }).bad.map(({ epoch }) => epoch);
  assert.deepEqual(judge(4), []);
  assert.deepEqual(judge(5), [5]); // no look in epoch 5
  assert.deepEqual(judgeFinality({ looks: looks.slice(0, 3), from: 2, to: 4, slotsPerEpoch: 8 }).bad, [{ epoch: 4, finalized: 0, isGood: false }]);
});

const block = (proposer, { version = "electra", bits = "0x00000000", recipient = "0xaa" } = {}) => ({
  version,
  message: { proposer_index: String(proposer), body: { sync_aggregate: { sync_committee_bits: bits }, execution_payload: { fee_recipient: recipient } } },
});

test("a slot counts when its block is the proposer's and an operator published it", () => {
  const blocks = new Map([[1, block(5)], [2, block(6)], [3, block(7)]]);
  const published = new Set([keyOf("proposer", 1, 5), keyOf("proposer", 2, 6), keyOf("proposer", 4, 8)]);
  const proposerOf = (slot) => ({ 1: 5, 2: 9, 3: 7, 4: 8 })[slot];
  const account = accountBlocks({ window: { from: 1, to: 4 }, blocks, published, proposerOf });
  assert.deepEqual([account.due, account.ours], [4, 1]);
  assert.deepEqual(account.foreign.map(({ slot }) => slot), [2, 3]); // another proposer; a block that nobody here published
  assert.deepEqual(account.empty.map(({ slot }) => slot), [4]);
  const some = accountBlocks({ window: { from: 1, to: 4 }, blocks, published, proposerOf, isCounted: (proposer) => proposer === 5 });
  assert.deepEqual([some.due, some.ours], [1, 1]);
  const empty = accountBlocks({ window: { from: 1, to: 4 }, blocks, published, proposerOf, isCounted: (_proposer, slot) => slot === 4 });
  assert.deepEqual([empty.due, empty.ours], [1, 0]);
});

test("a block that was sent counts when the chain has it, and no other does", () => {
  const blocks = new Map([[1, block(5)], [2, block(6)], [9, block(5)]]);
  const sent = (role, slot, validator) => ({ role, slot, validator, key: keyOf(role, slot, validator), isAccepted: false });
  const published = [sent("proposer", 1, 5), sent("proposer", 2, 7), sent("proposer", 3, 5), sent("proposer", 9, 5), sent("attester", 1, 5)];
  assert.deepEqual(publishedInChain({ published, blocks, window: { from: 1, to: 4 } }), ["proposer/1/5"]);
});

test("a sync message is in when all its positions are set in the next block", () => {
  const blocks = new Map([[2, block(0, { bits: "0x05000000" })]]);
  const syncDutiesOf = () => [
    { validator: 1, positions: [0, 2] },
    { validator: 2, positions: [0, 1] },
    { validator: 9, positions: [3] },
  ];
  const account = accountSync({ window: { from: 1, to: 2 }, blocks, syncDutiesOf, validators: new Set([1, 2]) });
  assert.deepEqual([account.due, account.included, account.noBlock], [2, 1, 2]);
  assert.deepEqual(account.missing, [{ slot: 1, validator: 2 }]);
});

test("what was selected and not taken is missing, and what was published unselected is too much, taken or not", () => {
  const judge = (published, accepted) => comparePublished({ selected: new Set(["a", "b"]), published: new Set(published), accepted: new Set(accepted) });
  assert.deepEqual(judge(["a", "b"], ["a", "b"]), { selected: 2, done: 2, missing: [], extra: [] });
  assert.deepEqual(judge(["a", "b"], ["b"]), { selected: 2, done: 1, missing: ["a"], extra: [] });
  assert.deepEqual(judge(["a", "b", "c"], ["a", "b"]).extra, ["c"]);
  assert.deepEqual(judge(["a", "b", "c"], ["a", "c"]), { selected: 2, done: 1, missing: ["b"], extra: ["c"] });
});

test("a block of which nobody published more than the header is found", () => {
  const blocks = new Map([[1, block(5)], [2, block(6)], [3, block(7)]]);
  const sent = (slot, validator, isBlinded, role = "proposer") => ({ role, key: keyOf(role, slot, validator), detail: { isBlinded } });
  const published = [sent(1, 5, true), sent(1, 5, false), sent(2, 6, true), sent(3, 8, false), sent(3, 7, undefined, "attester")];
  assert.deepEqual(accountFull({ window: { from: 1, to: 4 }, blocks, published }), { due: 3, full: 1, missing: [2, 3] });
});

/** A block at each slot but 3, whose root is its slot's; votes of slot and validator with the root that they name. */
const chainOf = (votesBySlot) =>
  new Map(
    [1, 2, 4, 5].map((slot, at, slots) => [
      slot,
      { message: { parent_root: `root${slots[at - 1] ?? 0}`, body: { attestations: (votesBySlot[slot] ?? []).map(([of, validator, root]) => ({ data: { slot: String(of), beacon_block_root: root }, validator })) } } },
    ]),
  );
const votesOf = ({ data, validator }) => [{ slot: Number(data.slot), validator }];
const heads = (votes, slots = { from: 1, to: 4 }) => accountHeads({ window: slots, blocks: chainOf(votes), votesOf });

test("a vote for another block than the chain's is found, whatever a ledger says of it", () => {
  assert.deepEqual(heads({ 2: [[1, 9, "root1"]], 4: [[2, 8, "root2"], [3, 7, "root2"]] }).wrong, []); // slot 3 is empty
  const { known, right, wrong } = heads({ 2: [[1, 9, "root0"], [1, 8, "root1"]] });
  assert.deepEqual([known, right, wrong], [2, 1, ["1/9"]]);
  assert.deepEqual(heads({ 4: [[3, 7, "root1"]] }).wrong, ["3/7"]);
  assert.deepEqual(heads({ 2: [[1, 9, "root1"]], 4: [[1, 9, "root0"]] }).wrong, []); // the first inclusion counts
  assert.equal(heads({ 5: [[5, 9, "root4"]] }, { from: 1, to: 9 }).known, 0); // the last block's root stands nowhere
  assert.equal(heads({ 2: [[1, 9, "root0"]] }, { from: 2, to: 4 }).known, 0);
});

test("selection asks once per validator and subcommittee, and by the proof", () => {
  const signer = { selectionProof: (validator) => [validator], syncSelectionProof: (validator, _slot, part) => [validator, part] };
  const selection = new Selection(signer, {
    isAggregator: (length, [validator]) => validator % length === 0,
    isContributor: ([validator, part]) => validator === 1 || part === 3,
    subcommitteeSize: 8,
  });
  const duties = [4, 5, 8].map((validator) => ({ validator, slot: 7, length: 4 }));
  assert.deepEqual([...selection.aggregators(duties)], ["aggregator/7/4", "aggregator/7/8"]);
  const members = [
    { validator: 1, positions: [0, 7, 8] },
    { validator: 2, positions: [1, 31] },
  ];
  assert.deepEqual([...selection.contributors(7, members)], ["sync_committee_contribution/7/1/0", "sync_committee_contribution/7/1/1", "sync_committee_contribution/7/2/3"]);
});

test("an exit is late, early, or never, and each is found", () => {
  const look = (epoch, status, exitEpoch = 11) => ({ epoch, status, exitEpoch });
  const good = [look(6, "active_ongoing"), look(7, "active_exiting"), look(10, "active_exiting"), look(11, "exited_unslashed")];
  const judge = (looks) => judgeExit({ requested: 6, looks });
  assert.deepEqual([judge(good).isInTime, judge(good).isAtItsEpoch, judge(good).exitEpoch], [true, true, 11]);
  assert.equal(judge(good.map((each) => ({ ...each, epoch: each.epoch + 2 }))).isInTime, false);
  assert.equal(judge([look(6, "active_ongoing")]).isInTime, false);
  assert.equal(judge([...good.slice(0, 3), look(11, "active_exiting")]).isAtItsEpoch, false);
  assert.equal(judge([...good.slice(0, 2), look(10, "exited_unslashed")]).isAtItsEpoch, false);
  assert.equal(judge(good.slice(0, 3)).isAtItsEpoch, false); // never seen at its epoch
});

test("a block that pays a stranger and one of the wrong fork are found", () => {
  const blocks = new Map([[1, block(5)], [2, block(6, { recipient: "0xBB", version: "fulu" })], [3, block(5, { recipient: "0xAA" })]]);
  const recipients = accountRecipients({ window: { from: 1, to: 4 }, blocks, recipientOf: () => "0xaa" });
  assert.deepEqual([recipients.due, recipients.right, recipients.wrong], [3, 2, [{ slot: 2, proposer: 6, paid: "0xbb" }]]);
  const forks = accountForks({ window: { from: 1, to: 4 }, blocks, forkOf: (slot) => (slot < 2 ? "electra" : "fulu") });
  assert.deepEqual([[...forks.counts], forks.wrong], [[["electra", 2], ["fulu", 1]], [3]]);
});

test("a helper's blocks can be left out, a bid of Gloas says whom a block pays, and a block that names nobody is wrong", () => {
  const ofGloas = (proposer, bid) => ({ version: "gloas", message: { proposer_index: String(proposer), body: { signed_execution_payload_bid: bid && { message: { fee_recipient: bid } } } } });
  const blocks = new Map([[1, block(9, { recipient: "0xab" })], [2, ofGloas(5, "0xAA")], [3, ofGloas(5, "0x00")], [4, ofGloas(5)]]);
  const { due, wrong } = accountRecipients({ window: { from: 1, to: 4 }, blocks, recipientOf: () => "0xaa", isCounted: (proposer) => proposer !== 9 });
  assert.deepEqual([due, wrong.map(({ slot }) => slot)], [3, [3, 4]]);
});

// --- the relay

test("registrations with bad signatures, of strangers, with another recipient, or none at all are found", () => {
  const expected = new Map([["0xaa", { index: 1, recipient: "0x11" }], ["0xbb", { index: 2, recipient: "0x22" }], ["0xcc", { index: 70, recipient: "0x22" }]]);
  const line = (good, bad = []) => ({ type: "registrations", good, bad });
  const judge = (lines) => judgeRegistrations({ lines, expected, slots: 20, slotsPerRound: 80 });
  const good = [line([{ pubkey: "0xAA", fee_recipient: "0x11" }]), line([{ pubkey: "0xbb", fee_recipient: "0x22" }])];
  assert.deepEqual(judge(good), { registered: 2, bad: 0, foreign: 0, wrong: [], missing: [] });
  assert.deepEqual(judge(good.slice(1)).missing, [1]);
  assert.equal(judge([...good, line([], [{}])]).bad, 1);
  assert.equal(judge([...good, line([{ pubkey: "0xdd", fee_recipient: "0x11" }])]).foreign, 1);
  assert.deepEqual(judge([...good, line([{ pubkey: "0xaa", fee_recipient: "0x99" }])]).wrong, [1]);
});

test("a block that becomes the head too late, or never, is found", () => {
  const blocks = new Map([[1, {}], [2, {}], [3, {}]]);
  const seen = new Map([[1, 1_600], [2, 2_700]]);
  const { due, timely, late } = inTime({ window: { from: 1, to: 4 }, seen, blocks, slotStart: (slot) => slot * 1_000, slotMicros: 1_000 });
  assert.deepEqual([due, timely, late.map(({ slot }) => slot)], [3, 1, [2, 3]]);
});

// --- the network

test("the chain's validators are all in clusters, of four and of seven, and the faults leave what they should", () => {
  assert.deepEqual(clusterValidators(ALL_DUTIES).sort((a, b) => a - b), Array.from({ length: ALL_DUTIES.validators }, (_unused, index) => index));
  assert.deepEqual(ALL_DUTIES.clusters.map(({ operators }) => operators.length), [4, 4, 7]);
  const missing = (down) => ALL_DUTIES.clusters.map((cluster) => cluster.operators.filter((operator) => down.includes(operator)).length - faulty(cluster));
  assert.deepEqual(missing([1, 5]), [0, 0, 0]);
  assert.deepEqual(missing([1, 2, 5]), [1, 0, 1]);
  assert.equal(validatorsOf(ALL_DUTIES, 4).length, 64);
});

test("the exit's calldata is the contract's", () => {
  const words = exitCalldata(`0x${"ab".repeat(48)}`, [1, 2, 3, 4]).slice(10).match(/.{64}/g);
  const word = (number) => number.toString(16).padStart(64, "0");
  assert.deepEqual(words, [word(64), word(160), word(48), "ab".repeat(32), "ab".repeat(16).padEnd(64, "0"), word(4), word(1), word(2), word(3), word(4)]);
});

test("a liquidation names the cluster as the last event told it", () => {
  const word = (number) => number.toString(16).padStart(64, "0");
  const cluster = [8, 0, 0, 1, 5].map(word).join("");
  assert.equal(clusterIn(`0x${word(256)}${word(416)}${word(512)}${cluster}${word(4)}`), cluster);
  const words = liquidateCalldata("0x0a", [1, 2], cluster).slice(10).match(/.{64}/g);
  assert.deepEqual(words, [word(10), word(224), ...cluster.match(/.{64}/g), word(2), word(1), word(2)]);
  assert.equal(removeOperatorCalldata(4), `0x2e168e0e${word(4)}`);
});

test("the report of a duty ends where the node's own steps begin", () => {
  const text = "slot 7: 2 duties\n\nattestation of 1: submitted\n  who was late\n    operator 6\n  what this node did\n      0.2 s  started\n\nattestation of 2\n";
  assert.deepEqual(firstDuty(text), ["attestation of 1: submitted", "  who was late", "    operator 6"]);
  assert.deepEqual(firstDuty("slot 7: no duties\n"), []);
});
