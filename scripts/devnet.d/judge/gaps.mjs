// The epochs in which a validator that changes its signer does not vote.
import { range } from "../lib/plans.mjs";
/** @import { Range } from "../lib/types.mjs" */

/**
 * The longest row of `epochs` without a vote of `validator`: its first epoch and its length. It is open if no vote came before it or none after.
 * @param {Iterable<{ validator: number, target: number }>} votes
 * @param {number} validator
 * @param {Range} epochs
 */
export function longestGap(votes, validator, epochs) {
  const voted = new Set([...votes].filter((vote) => vote.validator === validator).map(({ target }) => target));
  let longest = { first: epochs.first, length: 0 };
  let length = 0;
  for (const epoch of range(epochs)) {
    length = voted.has(epoch) ? 0 : length + 1;
    if (length > longest.length) longest = { first: epoch - length + 1, length };
  }
  const isOpen = longest.length > 0 && (longest.first === epochs.first || longest.first + longest.length > epochs.last);
  return { ...longest, isOpen };
}

/**
 * How a validator changed its signers. `missed` is its longest gap on the chain, and `silent` that among all votes that anybody submitted. `strays`
 * submitted a vote on the wrong side of the silence.
 * @param {object} input
 * @param {number} input.validator
 * @param {Range} input.epochs
 * @param {{ validator: number, target: number, operator: number }[]} input.submitted
 * @param {{ validator: number, target: number }[]} input.included
 * @param {number[]} input.before who signed for it
 * @param {number[]} input.after who is to sign for it
 */
export function judgeHandover({ validator, epochs, submitted, included, before, after }) {
  const silent = longestGap(submitted, validator, epochs);
  const astray = submitted.filter((vote) => vote.validator === validator && !(vote.target < silent.first ? before : after).includes(vote.operator));
  return { missed: longestGap(included, validator, epochs), silent, strays: [...new Set(astray.map(({ operator }) => operator))] };
}
