import assert from "node:assert/strict";
import { test } from "node:test";
import { publishAsLighthouse } from "../network/beacon/publication.mjs";

const ROOT = new Uint8Array(32).fill(7);
const BLOCK = { signedBlockContents: { signedBlock: { message: { slot: 9 } } } };
const PAYLOAD = { signedEnvelopeOrContents: { signedExecutionPayloadEnvelope: { message: { beaconBlockRoot: ROOT } } } };

/** The answers for a block and for its payload, where Lodestar's own handlers end with `failure`. */
async function answers({ hasBlock, isRelayed = false, failure }) {
  const own = async () => {
    if (failure) throw new Error(failure);
  };
  const api = { beacon: { publishBlockV2: own, publishExecutionPayloadEnvelope: own } };
  const config = { getForkTypes: () => ({ BeaconBlock: { hashTreeRoot: () => ROOT } }) };
  publishAsLighthouse(api, { config, forkChoice: { hasBlock: (root) => hasBlock && root === ROOT } }, () => isRelayed);
  const outcomes = await Promise.allSettled([api.beacon.publishBlockV2(BLOCK), api.beacon.publishExecutionPayloadEnvelope(PAYLOAD)]);
  return outcomes.map(({ reason }) => (reason ? (reason.statusCode ?? 500) : 200));
}

test("a payload before its block is refused, unless a peer tells of it", async () => {
  assert.deepEqual(await answers({ hasBlock: false }), [200, 400]);
  assert.deepEqual(await answers({ hasBlock: false, isRelayed: true }), [200, 200]);
});

test("a known block gets 202 and a known payload 200, and other failures stay", async () => {
  assert.deepEqual(await answers({ hasBlock: true, failure: "EXECUTION_PAYLOAD_ENVELOPE_ERROR_ALREADY_KNOWN" }), [202, 200]);
  assert.deepEqual(await answers({ hasBlock: true, isRelayed: true, failure: "INVALID_SIGNATURE" }), [500, 500]);
});
