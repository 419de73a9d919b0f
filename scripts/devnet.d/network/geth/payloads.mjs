// geth's own account of the blocks that the beacon chain gave it.
import { rpc } from "../../lib/http.mjs";
import { quantity } from "./transactions.mjs";

/**
 * A block of geth's canonical chain, with the balance that its payload brought to the proposer's fee recipient.
 * @typedef {object} Payload
 * @property {string} hash
 * @property {string} coinbase
 * @property {number} plain transactions without blobs
 * @property {string[]} blobs versioned hashes, in order
 * @property {number | null} slotNumber a field of Amsterdam
 * @property {bigint} gained wei
 */

/** @typedef {{ number: string, hash: string, timestamp: string, miner: string, slotNumber?: string, transactions: { blobVersionedHashes?: string[] }[] }} RpcBlock */

/**
 * @param {string} url
 * @param {string} tag a number as a quantity, or a name such as `finalized`
 * @returns {Promise<RpcBlock>}
 */
export const blockAt = (url, tag) => rpc(url, "eth_getBlockByNumber", [tag, true]);

/**
 * The payloads from the slot `from` on, by slot. geth keeps the states of 128 blocks, and so no older balances.
 * @param {string} url
 * @param {{ from: number, slotAt: (millis: number) => number, recipientAt: (slot: number) => string | undefined }} input
 */
export async function readPayloads(url, { from, slotAt, recipientAt }) {
  /** @type {Map<number, Payload>} */
  const payloads = new Map();
  for (let number = Number(await rpc(url, "eth_blockNumber")); ; number--) {
    const { hash, timestamp, miner, slotNumber, transactions } = await blockAt(url, quantity(number));
    const slot = slotAt(Number(timestamp) * 1000);
    if (slot < from) return payloads;
    const recipient = recipientAt(slot);
    /** @param {number} at */
    const balance = async (at) => (recipient === undefined ? 0n : BigInt(await rpc(url, "eth_getBalance", [recipient, quantity(at)])));
    payloads.set(slot, {
      hash,
      coinbase: miner,
      plain: transactions.filter(({ blobVersionedHashes }) => !blobVersionedHashes).length,
      blobs: transactions.flatMap(({ blobVersionedHashes = [] }) => blobVersionedHashes),
      slotNumber: slotNumber === undefined ? null : Number(slotNumber),
      gained: (await balance(number)) - (await balance(number - 1)),
    });
  }
}
