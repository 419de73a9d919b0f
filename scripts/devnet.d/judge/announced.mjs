// Whether a beacon node was told of duties in time.
import { inWindow, slotsOf } from "../lib/window.mjs";
/** @import { SlotDuty, Window } from "../lib/types.mjs" */
/** @import { Announced, SyncSubscription } from "../network/evidence/announced.mjs" */

/**
 * What was due of what, and which of it is missing.
 * @typedef {{ due: number, good: number, missing: string[] }} Account
 */

/**
 * Proposals of `validators` in the window: before each one's slot the node must have been told of it, and last of the right recipient.
 * @param {object} input
 * @param {Announced} input.announced
 * @param {Window} input.window
 * @param {Set<number>} input.validators
 * @param {(slot: number) => number | undefined} input.proposerOf the proposer of a slot
 * @param {(validator: number) => string} input.recipientOf lower case address
 * @param {(slot: number) => number} input.slotStart microseconds
 */
export function judgePrepared({ announced, window, validators, proposerOf, recipientOf, slotStart }) {
  /** @type {Account} */
  const account = { due: 0, good: 0, missing: [] };
  for (const slot of slotsOf(window)) {
    const proposer = proposerOf(slot);
    if (proposer === undefined || !validators.has(proposer)) continue;
    account.due += 1;
    const last = announced.preparations.get(proposer)?.findLast(({ micros }) => micros < slotStart(slot));
    if (last?.recipient === recipientOf(proposer)) account.good += 1;
    else account.missing.push(`${slot}/${proposer}`);
  }
  return account;
}

/**
 * Votes of `validators` in the window whose subnet was subscribed to before their slot.
 * @param {{ announced: Announced, window: Window, validators: Set<number>, duties: SlotDuty[], slotStart: (slot: number) => number }} input
 */
export function judgeSubscribed({ announced, window, validators, duties, slotStart }) {
  /** @type {Account} */
  const account = { due: 0, good: 0, missing: [] };
  for (const { slot, validator } of duties) {
    if (!inWindow(window, slot) || !validators.has(validator)) continue;
    account.due += 1;
    if ((announced.subscriptions.get(`${slot}/${validator}`) ?? Number.POSITIVE_INFINITY) < slotStart(slot)) account.good += 1;
    else account.missing.push(`${slot}/${validator}`);
  }
  return account;
}

/**
 * Members of the sync committee of an epoch whose subnets were subscribed to before its first slot, and beyond it.
 * @param {object} input
 * @param {Announced} input.announced
 * @param {Set<number>} input.validators
 * @param {{ epoch: number, members: { validator: number, positions: number[] }[] }[]} input.epochs
 * @param {(epoch: number) => number} input.epochStart microseconds
 */
export function judgeSyncSubscribed({ announced, validators, epochs, epochStart }) {
  /** @type {Account} */
  const account = { due: 0, good: 0, missing: [] };
  for (const { epoch, members } of epochs) {
    for (const { validator, positions } of members) {
      if (!validators.has(validator)) continue;
      account.due += 1;
      /** @param {SyncSubscription} subscription */
      const covers = ({ micros, untilEpoch, positions: told }) => micros < epochStart(epoch) && untilEpoch > epoch && positions.every((position) => told.includes(position));
      if (announced.syncSubscriptions.get(validator)?.some(covers)) account.good += 1;
      else account.missing.push(`epoch ${epoch}/${validator}`);
    }
  }
  return account;
}
