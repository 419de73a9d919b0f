// Which of the votes and sync messages that were due ended up in blocks.
import { dutyKey, keyOf } from "../lib/keys.mjs";
import { SLOTS_PER_EPOCH } from "../lib/layout.mjs";
import { slotsOf } from "../lib/window.mjs";
import { bitvector } from "../network/evidence/votes.mjs";
/** @import { AttesterDuty, Blocks, SlotDuty, SyncDuty, Window } from "../lib/types.mjs" */

/** A vote is settled when blocks have had two epochs to include it. */
export const SETTLING_SLOTS = 2 * SLOTS_PER_EPOCH;

/**
 * `apart` are the duties in committees without an aggregator, and `late` those missing that the beacon node took too late.
 * @typedef {{ due: number, included: number, missing: AttesterDuty[], late: number, apart: { due: number, included: number } }} VoteAccount
 */

/** Aggregates are made when this part of a slot is over. */
const AGGREGATION = 2 / 3;
/** So long aggregators wait for the votes of their own committee; what the beacon node takes later is in no aggregate. */
const LAST_AGGREGATION = 11 / 12;

/**
 * Votes that were handed in before aggregates were made, and that the beacon node took when the last were made: it stood still for a quarter of a
 * slot. Whoever handed one in had it taken no sooner.
 * @param {object} input
 * @param {{ slot: number, micros: number, answeredMicros: number | null, status: number | null, items: { role: string, slot: number, validator: number }[] }[]} input.requests that published votes
 * @param {(slot: number) => number} input.slotStart microseconds
 * @param {number} input.slotMicros
 */
export function takenTooLate({ requests, slotStart, slotMicros }) {
  /** @type {Map<string, boolean>} */
  const votes = new Map();
  for (const { slot, micros, answeredMicros, status, items } of requests) {
    if (status !== 200 || answeredMicros === null) continue;
    const after = (/** @type {number} */ part) => slotStart(slot) + part * slotMicros;
    const isLate = micros < after(AGGREGATION) && answeredMicros > after(LAST_AGGREGATION);
    for (const item of items) {
      const key = keyOf(item.role, item.slot, item.validator);
      votes.set(key, isLate && (votes.get(key) ?? true));
    }
  }
  return new Set([...votes].filter(([, isLate]) => isLate).map(([key]) => key));
}

/**
 * Accounts for the attester duties of `validators` in slots `from` to `to` (both included).
 *
 * A vote can reach a block only if somebody aggregates its beacon committee. Duties in committees without an
 * aggregator are therefore counted apart, never dropped silently.
 *
 * @param {object} input
 * @param {AttesterDuty[]} input.duties attester duties of all validators, as the beacon node gave them
 * @param {Set<number>} input.validators whose votes are counted
 * @param {Set<number>} input.aggregators validators that aggregate for their committees
 * @param {{ has(key: string): boolean }} input.included keys of votes found in blocks
 * @param {Set<string>} [input.tooLate] keys of votes that the beacon node took too late
 * @param {number} input.from
 * @param {number} input.to
 */
export function accountVotes({ duties, validators, aggregators, included, tooLate = new Set(), from, to }) {
  const aggregated = new Set();
  for (const duty of duties) if (aggregators.has(duty.validator)) aggregated.add(`${duty.slot}/${duty.committee}`);
  /** @type {VoteAccount} */
  const account = { due: 0, included: 0, missing: [], late: 0, apart: { due: 0, included: 0 } };
  for (const duty of duties) {
    if (duty.slot < from || duty.slot > to || !validators.has(duty.validator)) continue;
    const isIncluded = included.has(dutyKey(duty));
    const row = aggregated.has(`${duty.slot}/${duty.committee}`) ? account : account.apart;
    if (row === account && !isIncluded && tooLate.has(keyOf("attester", duty.slot, duty.validator))) {
      account.late += 1;
      continue;
    }
    row.due += 1;
    if (isIncluded) row.included += 1;
    else if (row === account) account.missing.push(duty);
  }
  return account;
}

/**
 * Sync messages of the window's slots whose next slot has a block: in that block's sync aggregate or not. A message is in
 * when every position of its validator is set.
 * @param {{ window: Window, blocks: Blocks, syncDutiesOf: (slot: number) => SyncDuty[], validators: Set<number> }} input
 */
export function accountSync({ window, blocks, syncDutiesOf, validators }) {
  /** @type {{ due: number, included: number, missing: SlotDuty[], noBlock: number }} */
  const account = { due: 0, included: 0, missing: [], noBlock: 0 };
  for (const slot of slotsOf(window)) {
    const members = syncDutiesOf(slot).filter(({ validator }) => validators.has(validator));
    const next = blocks.get(slot + 1);
    if (!next) {
      account.noBlock += members.length;
      continue;
    }
    const set = new Set(bitvector(next.message.body.sync_aggregate.sync_committee_bits));
    for (const { validator, positions } of members) {
      account.due += 1;
      if (positions.every((position) => set.has(position))) account.included += 1;
      else account.missing.push({ slot, validator });
    }
  }
  return account;
}

/**
 * Share of `part` in `whole`; of nothing, nothing is true.
 * @param {number} part
 * @param {number} whole
 */
export const ratio = (part, whole) => (whole === 0 ? 0 : part / whole);
