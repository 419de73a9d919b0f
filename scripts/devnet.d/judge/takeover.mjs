// What must hold when validators move to other operators: pure functions of what the proxies saw and the chain holds.
import { epochOf } from "../lib/beacon-api.mjs";
import { findDoubleBlocks, findSlashable, plantDouble, plantSurround } from "./slashing.mjs";
/** @import { SlotDuty } from "../lib/types.mjs" */
/** @import { Given, Signed } from "./signatures.mjs" */

/** The first epoch of the new operators, counted from the one that registers a validator with them: one whole epoch lies between. */
export const FIRST_EPOCH = 2;
/** The epoch in which the last of them signs. */
export const LAST_EPOCH = 3;

/**
 * Slashable pairs of votes and of blocks, and how many more are found when one of each kind is planted.
 * @param {Signed} seen
 */
export function judgePairs({ votes, blocks }) {
  const found = findSlashable(votes);
  const doubles = findDoubleBlocks(blocks);
  const victim = votes.findLast((vote) => vote.source > 0);
  const plants = victim === undefined ? [] : [plantDouble(victim), plantSurround(victim)].map((vote) => findSlashable([...votes, vote]).pairs.length - found.pairs.length);
  const last = blocks.at(-1);
  if (last) plants.push(findDoubleBlocks([...blocks, plantDouble(last)]).pairs.length - doubles.pairs.length);
  return { votes: found, blocks: doubles, findsPlanted: plants.length === 3 && plants.every((more) => more >= 1) };
}

/**
 * Votes and blocks of `operators` that pass `isMeant`, each once, as `slot/validator`.
 * @param {Signed} seen
 * @param {number[]} operators
 * @param {(item: Given) => boolean} isMeant
 */
export function signedBy({ votes, blocks }, operators, isMeant) {
  const mine = [...votes, ...blocks].filter((item) => operators.includes(item.operator) && isMeant(item));
  return [...new Set(mine.map(({ slot, validator }) => `${slot}/${validator}`))];
}

/**
 * How `operators` took over `validators` that are theirs since slot `since`: `early` are signatures before their first epoch, `silent` the
 * validators without a vote of theirs in a block by the last one.
 * @param {object} input
 * @param {Signed} input.seen
 * @param {Map<string, unknown>} input.included votes in blocks by `slot/validator`
 * @param {Set<number>} input.validators
 * @param {number[]} input.operators
 * @param {number} input.since
 */
export function judgeTakeover({ seen, included, validators, operators, since }) {
  const registeredIn = epochOf(since);
  /** @param {SlotDuty} item */
  const isTheirs = ({ slot, validator }) => slot >= since && validators.has(validator);
  const early = signedBy(seen, operators, (item) => isTheirs(item) && epochOf(item.slot) < registeredIn + FIRST_EPOCH);
  const inTime = signedBy({ votes: seen.votes, blocks: [] }, operators, (vote) => isTheirs(vote) && epochOf(vote.slot) <= registeredIn + LAST_EPOCH);
  const heard = new Set(inTime.filter((key) => included.has(key)).map((key) => Number(key.split("/")[1])));
  return { early, silent: [...validators].filter((validator) => !heard.has(validator)) };
}
