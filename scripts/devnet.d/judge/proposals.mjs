// The beacon chain's blocks against geth's and the relay's bids.
import { bytesOf } from "../lib/hex.mjs";
import { clusterValidators } from "../lib/plans.mjs";
import { slotsOf } from "../lib/window.mjs";
import { readPayloads } from "../network/geth/payloads.mjs";
import { versionedHash } from "../network/geth/transactions.mjs";
import { recipientsOf } from "./claims.mjs";
/** @import { Block, Blocks, Window } from "../lib/types.mjs" */
/** @import { Payload } from "../network/geth/payloads.mjs" */
/** @import { Network } from "../network/network.mjs" */

/** @typedef {{ type: "bid", slot: number, hash: string, wei: string }} Bid */

/**
 * The payload and the blobs that a block commits to.
 * @param {Block} block
 */
export function promiseOf({ message: { body } }) {
  const bid = body.signed_execution_payload_bid?.message;
  const commitments = (bid ?? body).blob_kzg_commitments ?? [];
  return { hash: (bid ?? body.execution_payload)?.block_hash, blobs: commitments.map((commitment) => versionedHash(bytesOf(commitment))) };
}

/**
 * Sorts the slots in which Capstan was to propose. Each list is a part of `landed`, except `offered`.
 * @param {object} input
 * @param {{ slot: number, recipient: string }[]} input.duties
 * @param {Blocks} input.blocks
 * @param {Map<number, Payload>} input.payloads
 * @param {Bid[]} input.bids
 */
export function accountProposals({ duties, blocks, payloads, bids }) {
  const landed = duties.flatMap(({ slot, recipient }) => {
    const [block, payload] = [blocks.get(slot), payloads.get(slot)];
    if (!block || !payload) return [];
    const promised = promiseOf(block);
    if (promised.hash !== payload.hash) return [];
    const bid = bids.find(({ hash }) => hash === payload.hash);
    return {
      slot,
      isOfRelay: bid !== undefined,
      isLaden: payload.plain > 0 && payload.blobs.length > 0 && payload.blobs.join() === promised.blobs.join(),
      // a builder takes the tips itself, and pays its bid
      isPaid: bid ? payload.gained === BigInt(bid.wei) : payload.coinbase === recipient && (payload.gained > 0n || payload.plain + payload.blobs.length === 0),
      isOfItsFork: payload.slotNumber === (block.version === "gloas" ? slot : null),
    };
  });
  /** @param {(proposal: (typeof landed)[number]) => boolean} isMeant */
  const slots = (isMeant) => landed.filter(isMeant).map(({ slot }) => slot);
  return {
    /** geth's chain has the payload that the block names. */
    landed: slots(() => true),
    local: slots(({ isOfRelay }) => !isOfRelay),
    /** With transactions, and with the blobs that the block names. */
    laden: slots(({ isLaden }) => isLaden),
    paid: slots(({ isPaid }) => isPaid),
    /** Of Amsterdam in a block of Gloas, and only there. */
    ofItsFork: slots(({ isOfItsFork }) => isOfItsFork),
    offered: duties.map(({ slot }) => slot).filter((slot) => bids.some((bid) => bid.slot === slot)),
    won: slots(({ isOfRelay }) => isOfRelay),
  };
}

/**
 * The same for Capstan's proposals in a window of a running network; `due` has all their slots.
 * @param {Network} net
 * @param {Window} window
 * @param {Bid[]} bids
 */
export async function readProposals(net, window, bids) {
  const { evidence } = net;
  const ours = clusterValidators(net.plan);
  const duties = [...slotsOf(window)].flatMap((slot) => {
    const proposer = evidence.proposerOf(slot);
    return proposer !== undefined && ours.includes(proposer) ? { slot, recipient: recipientsOf(net)(proposer) } : [];
  });
  const payloads = await readPayloads(net.layout.executionUrl, { from: window.from, slotAt: (millis) => net.slotAt(millis), recipientAt: (slot) => duties.find((duty) => duty.slot === slot)?.recipient });
  return { due: duties.map(({ slot }) => slot), ...accountProposals({ duties, blocks: evidence.blocks, payloads, bids }) };
}
