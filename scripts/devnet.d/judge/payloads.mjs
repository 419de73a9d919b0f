// The judgements about Gloas over one window of slots: pure functions of the chain's blocks.
import { inWindow, slotsOf } from "../lib/window.mjs";
import { bitvector } from "../network/evidence/votes.mjs";
/** @import { Attestation, Block, Blocks, SlotDuty, Window } from "../lib/types.mjs" */

/** @param {Block} block */
function bidOf(block) {
  const { signed_execution_payload_bid: bid } = block.message.body;
  if (!bid) throw new Error(`the block of slot ${block.message.slot} has no bid`);
  return bid.message;
}

/**
 * The canonical blocks in their order, each with its root and whether its payload is in the chain; the last one has no successor to say so.
 * @param {Blocks} blocks
 */
function told(blocks) {
  const sorted = [...blocks].sort(([a], [b]) => a - b);
  return sorted.slice(0, -1).map(([slot, block], at) => {
    const [, next] = sorted[at + 1];
    const isGloas = block.version === "gloas";
    // the first block of the fork builds on the payload inside the last one before it
    const isFull = !isGloas || bidOf(next).parent_block_hash === bidOf(block).block_hash;
    return { slot, root: next.message.parent_root, isFull };
  });
}

/**
 * Slots of the window whose block has its payload in the chain.
 * @param {{ window: Window, blocks: Blocks }} input
 */
export function accountPayloads({ window, blocks }) {
  const full = new Set(told(blocks).filter(({ isFull }) => isFull).map(({ slot }) => slot));
  const due = [...slotsOf(window)];
  return { due: due.length, full: due.filter((slot) => full.has(slot)).length, missing: due.filter((slot) => !full.has(slot)) };
}

/**
 * The window's votes whose index says of the attested block what is so: 0 for the block of the vote's own slot, and for an older one 1
 * when its payload is in the chain.
 * @param {object} input
 * @param {Window} input.window
 * @param {Blocks} input.blocks
 * @param {(attestation: Attestation) => SlotDuty[]} input.votesOf whose votes an attestation is
 */
export function accountStatuses({ window, blocks, votesOf }) {
  const byRoot = new Map(told(blocks).map((block) => [block.root, block]));
  /** @type {Map<string, boolean>} */
  const isRight = new Map();
  for (const block of blocks.values()) {
    for (const attestation of block.message.body.attestations) {
      const { slot, index, beacon_block_root: root } = attestation.data;
      const attested = byRoot.get(root);
      if (!inWindow(window, Number(slot)) || !attested) continue;
      const expected = attested.slot < Number(slot) && attested.isFull ? 1 : 0;
      for (const vote of votesOf(attestation)) isRight.set(`${vote.slot}/${vote.validator}`, Number(index) === expected);
    }
  }
  const wrong = [...isRight].filter(([, right]) => !right).map(([key]) => key);
  return { known: isRight.size, right: isRight.size - wrong.length, wrong };
}

/**
 * How many bits of a 0x-hex bitvector are set.
 * @param {string} hex
 */
const bitsIn = (hex) => [...BigInt(hex).toString(2)].filter((bit) => bit === "1").length;

/**
 * A block's payload attestations that say of a slot's payload what is so.
 * @param {Block} block
 * @param {number} slot
 * @param {boolean | undefined} isFull
 */
function rightVotesIn({ message: { body } }, slot, isFull) {
  return (body.payload_attestations ?? []).filter(({ data }) => Number(data.slot) === slot && data.payload_present === isFull);
}

/**
 * Seats of the payload timeliness committees whose vote is in the next block, where there is one. All of a slot's votes are about one block, and
 * should agree with the chain on its payload.
 * @param {{ window: Window, blocks: Blocks, seats: number }} input
 */
export function accountSeats({ window, blocks, seats }) {
  const fullAt = new Map(told(blocks).map(({ slot, isFull }) => [slot, isFull]));
  /** @type {{ due: number, right: number, missing: string[] }} */
  const account = { due: 0, right: 0, missing: [] };
  for (const slot of slotsOf(window)) {
    const next = blocks.get(slot + 1);
    if (!fullAt.has(slot) || !next) continue;
    const votes = rightVotesIn(next, slot, fullAt.get(slot));
    const right = votes.reduce((sum, { aggregation_bits: bits }) => sum + bitsIn(bits), 0);
    account.due += seats;
    account.right += right;
    if (right < seats) account.missing.push(`${slot}:${right}`);
  }
  return account;
}

/**
 * The same for the seats of some validators. `committees` has, by slot, the validator of each seat.
 * @param {{ blocks: Blocks, committees: Map<number, number[]>, validators: Set<number> }} input
 */
export function accountOurSeats({ blocks, committees, validators }) {
  const fullAt = new Map(told(blocks).map(({ slot, isFull }) => [slot, isFull]));
  /** @type {{ due: number, right: number, missing: string[] }} */
  const account = { due: 0, right: 0, missing: [] };
  for (const [slot, members] of committees) {
    const next = blocks.get(slot + 1);
    if (!fullAt.has(slot) || !next) continue;
    const voted = new Set(rightVotesIn(next, slot, fullAt.get(slot)).flatMap(({ aggregation_bits: bits }) => bitvector(bits)));
    const seats = [...members.keys()].filter((seat) => validators.has(members[seat]));
    const right = seats.filter((seat) => voted.has(seat)).length;
    account.due += seats.length;
    account.right += right;
    if (right < seats.length) account.missing.push(`${slot}:${right}/${seats.length}`);
  }
  return account;
}
