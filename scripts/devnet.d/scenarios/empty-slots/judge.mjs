// Empty slots and the follow distance: pure judgements.
import { slotsOf } from "../../lib/window.mjs";
/** @import { Window } from "../../lib/types.mjs" */

/** The slots that operators have to read a block, once it is deep enough. */
export const READING_SLOTS = 2;

/**
 * The window's slots without a beacon block, and those that are `odd`: with a block though they were to be empty, or with another number of
 * execution blocks than of beacon blocks.
 * @param {{ window: Window, isMeantEmpty: (slot: number) => boolean, blocks: { has(slot: number): boolean }, executionSlots: number[] }} input
 */
export function accountEmpty({ window, isMeantEmpty, blocks, executionSlots }) {
  const slots = [...slotsOf(window)];
  /** @param {number} slot */
  const isOdd = (slot) => (blocks.has(slot) && isMeantEmpty(slot)) || executionSlots.filter((each) => each === slot).length !== Number(blocks.has(slot));
  let [row, longestRow] = [0, 0];
  for (const slot of slots) {
    row = blocks.has(slot) ? 0 : row + 1;
    longestRow = Math.max(longestRow, row);
  }
  return { due: slots.length, empty: slots.filter((slot) => !blocks.has(slot)), longestRow, odd: slots.filter(isOdd) };
}

/**
 * How many operators had a validator in a slot. `head` is the execution chain's, asked after them.
 * @typedef {{ slot: number, knowing: number, head: number }} Look
 */

/**
 * How `operators` many learnt of a validator that was registered in `block`.
 * @param {{ looks: Look[], block: number, distance: number, operators: number }} input
 */
export function judgePickUp({ looks, block, distance, operators }) {
  const waiting = looks.filter(({ head }) => head >= block && head < block + distance);
  const deepIn = looks.find(({ head }) => head >= block + distance)?.slot;
  const knownIn = looks.find(({ knowing }) => knowing === operators)?.slot;
  return {
    waiting: waiting.length,
    early: waiting.filter(({ knowing }) => knowing > 0).map(({ slot }) => slot),
    deepIn,
    knownIn,
    isInTime: deepIn !== undefined && knownIn !== undefined && knownIn <= deepIn + READING_SLOTS,
  };
}
