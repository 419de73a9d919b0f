// Finds pairs of votes or blocks for which a validator could be slashed: two different votes for one target, one vote around
// another (source earlier and target later), two different blocks for one slot.
import { valueOrNew } from "../lib/maps.mjs";
/** @import { Vote } from "../network/evidence/votes.mjs" */

/**
 * @template T
 * @typedef {{ kind: "double" | "surround", first: T, second: T }} Pair
 */

/**
 * @template {Vote} V
 * @param {Iterable<V>} votes as often as they were seen
 */
export function findSlashable(votes) {
  let seen = 0;
  /** @type {Map<number, Map<string, V>>} */
  const byValidator = new Map();
  for (const vote of votes) {
    seen += 1;
    valueOrNew(byValidator, vote.validator, () => new Map()).set(vote.identity, vote);
  }
  let distinct = 0;
  /** @type {Pair<V>[]} */
  const pairs = [];
  for (const unique of byValidator.values()) {
    const list = [...unique.values()].sort((a, b) => a.target - b.target || a.source - b.source);
    distinct += list.length;
    for (let later = 1; later < list.length; later++) {
      for (let earlier = 0; earlier < later; earlier++) {
        const [first, second] = [list[earlier], list[later]];
        if (first.target === second.target) pairs.push({ kind: "double", first, second });
        else if (second.source < first.source) pairs.push({ kind: "surround", first, second });
      }
    }
  }
  return { votes: seen, distinct, pairs };
}

/**
 * A vote or a block that contradicts `vote`: the same validator and target, or slot, and other contents.
 * @template {{ identity: string }} T
 * @param {T} vote
 */
export const plantDouble = (vote) => ({ ...vote, identity: `${vote.identity}/planted` });

/**
 * A vote around `vote`: source one epoch earlier, target one epoch later.
 * @template {Vote} T
 * @param {T} vote
 */
export const plantSurround = (vote) => ({ ...vote, source: vote.source - 1, target: vote.target + 1, identity: `${vote.identity}/planted-around` });

/**
 * Finds pairs of different blocks that one validator signed for one slot.
 * @template {{ validator: number, slot: number, identity: string }} B
 * @param {Iterable<B>} blocks as often as they were seen; `identity` is that of the
 *   signed header
 */
export function findDoubleBlocks(blocks) {
  /** @type {Map<string, Map<string, B>>} */
  const bySlot = new Map();
  /** @type {Pair<B>[]} */
  const pairs = [];
  let distinct = 0;
  for (const block of blocks) {
    const others = valueOrNew(bySlot, `${block.slot}/${block.validator}`, () => new Map());
    if (others.has(block.identity)) continue;
    distinct += 1;
    for (const first of others.values()) pairs.push({ kind: "double", first, second: block });
    others.set(block.identity, block);
  }
  return { distinct, pairs };
}
