// A builder beside the mock engine, which takes any payload whose parent it knows.
import { randomBytes } from "node:crypto";
import { ssz } from "@lodestar/types";
import { bytesOf } from "../lib/hex.mjs";
import { valueOf } from "./helper/client.mjs";
/** @import { fulu } from "@lodestar/types" */
/** @import { Built } from "./bids.mjs" */
/** @import { Connection } from "./helper/client.mjs" */

/**
 * A payload of Fulu on the head of the beacon node, for a chain without withdrawals. It has no transaction to pay the proposer with, so it names the
 * proposer's address as its fee recipient, as some builders do.
 * @param {Connection} connection
 * @param {number} slot
 * @param {string} recipient
 * @returns {Promise<Built>}
 */
export async function emptyPayload({ api, genesisMillis, slotMillis }, slot, recipient) {
  const [head, mix] = await Promise.all([api.beacon.getBlockV2({ blockId: "head" }), api.beacon.getStateRandao({ stateId: "head" })]);
  const parent = /** @type {fulu.SignedBeaconBlock} */ (valueOf(head)).message.body.executionPayload;
  const executionPayload = {
    ...ssz.electra.ExecutionPayload.defaultValue(),
    parentHash: parent.blockHash,
    feeRecipient: bytesOf(recipient),
    blockHash: randomBytes(32),
    blockNumber: parent.blockNumber + 1,
    gasLimit: parent.gasLimit,
    prevRandao: valueOf(mix).randao,
    timestamp: (genesisMillis + slot * slotMillis) / 1000,
  };
  return { executionPayload, blobsBundle: ssz.fulu.BlobsBundle.defaultValue(), executionRequests: ssz.electra.ExecutionRequests.defaultValue() };
}
