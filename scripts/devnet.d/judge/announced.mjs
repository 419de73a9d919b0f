// Whether a beacon node was told of duties in time.
import { dutyKey } from "../lib/keys.mjs";
import { inWindow, slotsOf } from "../lib/window.mjs";
/** @import { SlotDuty, Window } from "../lib/types.mjs" */
/** @import { Announced, SyncSubscription } from "../network/evidence/announced.mjs" */

/**
 * How much was due, and which of it is missing.
 * @param {{ key: string, isTold: unknown }[]} due
 */
function accountOf(due) {
  const missing = due.filter(({ isTold }) => !isTold).map(({ key }) => key);
  return { due: due.length, good: due.length - missing.length, missing };
}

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
  const due = [...slotsOf(window)].flatMap((slot) => {
    const proposer = proposerOf(slot);
    if (proposer === undefined || !validators.has(proposer)) return [];
    const last = announced.preparations.get(proposer)?.findLast(({ micros }) => micros < slotStart(slot));
    return { key: `${slot}/${proposer}`, isTold: last?.recipient === recipientOf(proposer) };
  });
  return accountOf(due);
}

/**
 * Votes of `validators` in the window whose subnet was subscribed to before their slot.
 * @param {{ announced: Announced, window: Window, validators: Set<number>, duties: SlotDuty[], slotStart: (slot: number) => number }} input
 */
export function judgeSubscribed({ announced, window, validators, duties, slotStart }) {
  const due = duties.filter(({ slot, validator }) => inWindow(window, slot) && validators.has(validator));
  return accountOf(due.map((duty) => ({ key: dutyKey(duty), isTold: (announced.subscriptions.get(dutyKey(duty)) ?? Number.POSITIVE_INFINITY) < slotStart(duty.slot) })));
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
  const members = epochs.flatMap(({ epoch, members: all }) => all.filter(({ validator }) => validators.has(validator)).map((member) => ({ ...member, epoch })));
  const due = members.map(({ epoch, validator, positions }) => {
    /** @param {SyncSubscription} subscription */
    const covers = ({ micros, untilEpoch, positions: told }) => micros < epochStart(epoch) && untilEpoch > epoch && positions.every((position) => told.includes(position));
    return { key: `epoch ${epoch}/${validator}`, isTold: announced.syncSubscriptions.get(validator)?.some(covers) };
  });
  return accountOf(due);
}
