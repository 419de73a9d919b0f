import assert from "node:assert/strict";
import { test } from "node:test";
import { ssz } from "@lodestar/types";
import { Bids } from "../network/bids.mjs";
import { LOCAL_WEI, accountBids, blockRequests, firstToAnswer } from "../scenarios/best-block/judge.mjs";

const bid = (slot, micros, wei = LOCAL_WEI + 1n) => ({ type: "header", slot, micros: 50, answered_micros: 50 + micros, hash: `bid ${slot}`, wei: String(wei) });

/** `hashes` are those of the chain's payloads, by slot. */
function account(lines, hashes) {
  const blocks = new Map(Object.entries(hashes).map(([slot, hash]) => [Number(slot), { message: { body: { execution_payload: { block_hash: hash } } } }]));
  return accountBids({ window: { from: 1, to: 6 }, lines, blocks, slotMicros: 12_000 });
}

test("a better bid is taken only if the block of its slot has its payload", () => {
  const { better } = account([1, 2, 3, 4, 7].map((slot) => bid(slot, 10)), { 1: "bid 1", 2: "local", 3: "bid 1", 7: "bid 7" });
  assert.deepEqual(better, { slots: [1, 2, 3, 4], taken: [1] });
});

test("a bid is in time if one request had it within a twelfth of the slot, and better if it pays more than a local block", () => {
  const lines = [bid(1, 1_000), bid(2, 1_001), bid(3, 1_500), bid(3, 900), bid(4, 10, LOCAL_WEI), { type: "header", slot: 5, mode: "silent", micros: 1 }, { type: "error" }];
  assert.deepEqual(account(lines, { 2: "bid 2", 4: "bid 4" }), { better: { slots: [1, 3], taken: [] }, late: { slots: [2], taken: [2] }, worse: { slots: [4], taken: [4] } });
});

test("the first block of a slot is the first good answer to a request for it", () => {
  const asked = (slot, node, answeredMicros, status = 200) => ({ path: `/eth/v3/validator/blocks/${slot}?graffiti=0x00`, node, answeredMicros, status });
  const exchanges = [asked(1, "slow", 9), asked(1, "quick", 5), asked(1, "broken", 1, 500), asked(2, "silent", null, null), asked(3, "quick", 1), { path: "/eth/v2/beacon/blocks/1" }];
  const requests = blockRequests(exchanges, { from: 1, to: 2 });
  assert.deepEqual([requests.length, firstToAnswer(requests, 1), firstToAnswer(requests, 2)], [4, "quick", undefined]);
});

test("a relay publishes the block of its bid once, with the payload, and no other block", async () => {
  const bids = new Bids();
  const executionPayload = { ...ssz.electra.ExecutionPayload.defaultValue(), blockHash: new Uint8Array(32).fill(7), transactions: [Uint8Array.of(1)] };
  const { body } = bids.offer({ executionPayload, blobsBundle: ssz.fulu.BlobsBundle.defaultValue(), executionRequests: ssz.electra.ExecutionRequests.defaultValue() }, 5n);
  assert.equal(body.data.message.value, "5");
  const published = [];
  const publishBlockV2 = async ({ signedBlockContents }) => {
    published.push(signedBlockContents.signedBlock.message);
    return { assertOk() {}, value() {} };
  };
  const blinded = ssz.electra.SignedBlindedBeaconBlock.defaultValue();
  const publish = async () => (await bids.publish(Buffer.from(JSON.stringify(ssz.electra.SignedBlindedBeaconBlock.toJson(blinded))), { beacon: { publishBlockV2 } })).status;
  assert.equal(await publish(), 400);
  blinded.message.body.executionPayloadHeader = ssz.electra.SignedBuilderBid.fromJson(body.data).message.header;
  assert.deepEqual([await publish(), await publish()], [202, 202]);
  assert.deepEqual(published.map((block) => ssz.electra.BeaconBlock.hashTreeRoot(block)), [ssz.electra.BlindedBeaconBlock.hashTreeRoot(blinded.message)]);
});
