import assert from "node:assert/strict";
import { test } from "node:test";
import { judgePairs, signaturesSeen } from "../judge/signatures.mjs";
import { judgeTakeover, signedBy } from "../judge/takeover.mjs";
import { Layout } from "../lib/layout.mjs";
import { MOVED, clusterValidators, faulty, range } from "../lib/plans.mjs";
import { aggregateBy, post, trafficOf, voteBy } from "./exchanges.mjs";

const seenIn = (...entries) => signaturesSeen({ traffic: new Map([[1, trafficOf(...entries)]]) });
/** Votes for the target that is the slot's own epoch. */
const votesIn = (slot, validators, { root, ...rest } = {}) => {
  const target = Math.floor(slot / 8);
  return seenIn(...validators.map((validator) => voteBy(validator, { slot, root, source: target - 1, target }, rest))).votes;
};

/** A signed block in SSZ as it is published blinded: its parent and state roots repeat one byte each. */
function blockBytes({ slot, proposer, parent, state }) {
  const bytes = Buffer.alloc(4 + 96 + 80 + 40);
  bytes.writeBigUInt64LE(BigInt(slot), 100);
  bytes.writeBigUInt64LE(BigInt(proposer), 108);
  return bytes.fill(parent, 116, 148).fill(state, 148, 180);
}
const blocksIn = (block, path = "/eth/v2/beacon/blinded_blocks", before = Buffer.alloc(0)) => seenIn(post(path, Buffer.concat([before, blockBytes(block)]))).blocks;

test("votes and blocks count whatever the beacon node answered, and nothing else does", () => {
  for (const status of [200, 400, null]) assert.deepEqual(votesIn(17, [3, 4], { status, micros: 7 }).map(({ validator, slot, micros, operator }) => [validator, slot, micros, operator]), [[3, 17, 7, 1], [4, 17, 7, 1]]);
  const nothing = { votes: [], blocks: [] };
  assert.deepEqual(seenIn(post("/eth/v1/beacon/pool/sync_committees", [{ slot: "17", validator_index: "3" }])), nothing);
  assert.deepEqual(seenIn(post("/eth/v1/validator/prepare_beacon_proposer", []), aggregateBy(3)), nothing);
  assert.deepEqual(seenIn({ type: "event", event: "head", data: "{}" }), nothing);
});

test("a block is the same one blinded, full and in JSON, and another one when its state differs", () => {
  const block = { slot: 17, proposer: 9, parent: 1, state: 2 };
  const [blinded] = blocksIn(block);
  assert.deepEqual([blinded.slot, blinded.validator, blinded.identity], [17, 9, "01".repeat(32) + "02".repeat(32)]);
  const offsets = Buffer.alloc(12);
  offsets.writeUInt32LE(12);
  assert.equal(blocksIn(block, "/eth/v2/beacon/blocks?broadcast_validation=gossip", offsets)[0].identity, blinded.identity);
  const json = `{"signed_block":{"message":{"slot":"17","proposer_index":"9","parent_root":"0x${"01".repeat(32)}","state_root":"0x${"02".repeat(32)}","bo`;
  assert.equal(seenIn(post("/eth/v2/beacon/blocks", json)).blocks[0].identity, blinded.identity);
  assert.notEqual(blocksIn({ ...block, state: 3 })[0].identity, blinded.identity);
});

test("what two committees signed for one validator is found, and a search that finds nothing planted is not trusted", () => {
  const votes = [...votesIn(17, [3]), ...votesIn(25, [3])];
  const blocks = blocksIn({ slot: 17, proposer: 9, parent: 1, state: 2 });
  const good = judgePairs({ votes, blocks });
  assert.deepEqual([good.votes.pairs.length, good.blocks.pairs.length, good.findsPlanted], [0, 0, true]);
  assert.equal(judgePairs({ votes: [...votes, ...votesIn(17, [3], { root: "0xbb" })], blocks }).votes.pairs.length, 1);
  assert.equal(judgePairs({ votes, blocks: [...blocks, ...blocksIn({ slot: 17, proposer: 9, parent: 1, state: 3 })] }).blocks.pairs.length, 1);
  assert.equal(judgePairs({ votes: [], blocks }).findsPlanted, false);
  assert.equal(judgePairs({ votes, blocks: [] }).findsPlanted, false);
});

test("new operators that sign too early, too late, in vain or not at all are found", () => {
  const by = (slot, validator, operator = 5) => ({ slot, validator, operator });
  const judge = (votes, inBlocks = votes) =>
    judgeTakeover({
      seen: { votes, blocks: [{ slot: 33, validator: 2, operator: 1 }] },
      included: new Map(inBlocks.map((each) => [`${each.slot}/${each.validator}`, each])),
      validators: new Set([1, 2]),
      operators: [5, 6],
      since: 18, // of epoch 2: their first epoch is 4, from slot 32 on
    });
  const good = [by(32, 1), by(47, 2, 6)];
  assert.deepEqual(judge(good), { early: [], silent: [] });
  assert.deepEqual(judge([...good, by(31, 1)]).early, ["31/1"]);
  assert.deepEqual(judge([...good, by(17, 1), by(31, 9), by(31, 1, 2)]).early, []); // before, of another validator, by another operator
  assert.deepEqual(judge([by(32, 1), by(48, 2)]).silent, [2]);
  assert.deepEqual(judge(good, [by(32, 1)]).silent, [2]);
  assert.deepEqual(judge([by(32, 1), by(40, 2, 1)]).silent, [2]);
});

test("signatures are told once, by whom and when", () => {
  const seen = { votes: [{ slot: 9, validator: 1, operator: 1 }, { slot: 9, validator: 1, operator: 2 }], blocks: [{ slot: 10, validator: 4, operator: 2 }, { slot: 11, validator: 4, operator: 7 }] };
  assert.deepEqual(signedBy(seen, [1, 2], () => true), ["9/1", "10/4"]);
  assert.deepEqual(signedBy(seen, [1, 2], ({ slot }) => slot > 9), ["10/4"]);
});

test("each side has its own beacon node, and the chain cannot lack the helper's votes", () => {
  const layout = new Layout({ dir: "unused", plan: MOVED });
  const asked = MOVED.sides.map(({ operators }) => new Set(operators.flatMap((operator) => layout.beaconUrlsOf(operator).map((url) => Number(new URL(url).port) - operator))));
  assert.deepEqual(asked.map(({ size }) => size), [1, 1]);
  assert.notDeepEqual(asked[0], asked[1]);
  assert.deepEqual([...clusterValidators(MOVED), ...range(MOVED.helper)], range({ first: 0, last: MOVED.validators - 1 }));
  for (const cluster of MOVED.clusters) assert.equal(faulty(cluster), 1);
  const ports = MOVED.operators.flatMap((operator) => Object.values(layout.ports(operator)));
  assert.equal(new Set([...ports, layout.executionPort, layout.relayPort, layout.proxyControlPort, ...layout.beacons.map(({ port }) => port)]).size, ports.length + 5);
});
