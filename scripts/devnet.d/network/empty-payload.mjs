// A builder beside the mock engine, which takes any payload whose parent it knows.
import { randomBytes } from "node:crypto";
import { ssz } from "@lodestar/types";
import { valueOf } from "./helper/client.mjs";
/** @import { fulu } from "@lodestar/types" */
/** @import { Built } from "./bids.mjs" */
/** @import { Connection } from "./helper/client.mjs" */

/**
 * A payload of Fulu on the head of the beacon node, for a chain without withdrawals. It names nobody as its fee recipient.
 * @param {Connection} connection
 * @param {number} slot
 * @returns {Promise<Built>}
 */
export async function emptyPayload({ api, genesisMillis, slotMillis }, slot) {
  const [head, mix] = await Promise.all([api.beacon.getBlockV2({ blockId: "head" }), api.beacon.getStateRandao({ stateId: "head" })]);
  const parent = /** @type {fulu.SignedBeaconBlock} */ (valueOf(head)).message.body.executionPayload;
  const executionPayload = {
    ...ssz.electra.ExecutionPayload.defaultValue(),
    parentHash: parent.blockHash,
    blockHash: randomBytes(32),
    blockNumber: parent.blockNumber + 1,
    gasLimit: parent.gasLimit,
    prevRandao: valueOf(mix).randao,
    timestamp: (genesisMillis + slot * slotMillis) / 1000,
  };
  return { executionPayload, blobsBundle: ssz.fulu.BlobsBundle.defaultValue(), executionRequests: ssz.electra.ExecutionRequests.defaultValue() };
}
