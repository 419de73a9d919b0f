// Whether a dead leader costs time, and when it leads again: pure judgements.
/** @import { Compared } from "../../judge/leaders.mjs" */
/** @import { DutyRow } from "../../lib/types.mjs" */

/** How much longer a duty may take in the slots of a dead leader, at the median. */
export const LIMIT = 1.5;
/** Of its slots, so that a median says something. */
const LEAST_SLOTS = 8;

/** @param {Compared} compared */
export const costsNoTime = ({ led, ratio }) => led.slots >= LEAST_SLOTS && ratio <= LIMIT;

/**
 * The first slot whose votes every ledger has as decided in round 1, on the proposal of `operator`.
 * @param {DutyRow[][]} ledgers
 * @param {number} operator
 */
export function firstLed(ledgers, operator) {
  const [first = [], ...others] = ledgers.map((rows) =>
    rows.filter(({ role, outcome, round, leader }) => role === "attester" && outcome === "submitted" && round === 1 && leader === operator).map(({ slot }) => slot),
  );
  return first.sort((a, b) => a - b).find((slot) => others.every((slots) => slots.includes(slot)));
}
