// Processor time beside another client's in the same committee.
import { valueAt } from "../lib/maps.mjs";
import { slotsOf } from "../lib/window.mjs";
import { operatorName } from "../network/setup/operators.mjs";
/** @import { Window } from "../lib/types.mjs" */
/** @import { Network } from "../network/network.mjs" */

/** @typedef {Map<number, number[]>} SlotTimes the milliseconds of each operator in each slot */

/** The validators of the committee for which the targets are set. */
export const MEASURED_VALIDATORS = 1_000;

/**
 * Waits through the window.
 * @param {Network} net
 * @param {Window} window
 * @returns {Promise<SlotTimes>}
 */
export async function timeSlots(net, window) {
  const used = () => net.plan.operators.map((operator) => net.processes.processorMillisOf(operatorName(operator)));
  await net.reach(window.from - 1);
  const looks = [used()];
  for (const slot of slotsOf(window)) {
    await net.reach(slot);
    looks.push(used());
  }
  return new Map(net.plan.operators.map((operator, at) => [operator, looks.slice(1).map((look, slot) => look[at] - looks[slot][at])]));
}

/**
 * @param {SlotTimes} times
 * @param {number[]} operators
 */
export function meanOf(times, operators) {
  const all = operators.flatMap((operator) => valueAt(times, operator));
  return all.reduce((sum, each) => sum + each, 0) / all.length;
}

/**
 * @param {Network} net
 * @param {SlotTimes} times
 * @param {(operator: number) => string} nameOf
 */
export function noteTimes({ plan, processes, report }, times, nameOf) {
  for (const operator of plan.operators) {
    report.note(`${nameOf(operator)}: ${meanOf(times, [operator]).toFixed(0)} ms a slot, ${Math.max(...valueAt(times, operator))} ms at most; ${processes.megabytesOf(operatorName(operator))} MiB`);
  }
}

/**
 * Capstan's share of another client's processor time beside its target, which fails no run.
 * @param {number} share
 * @param {{ client: string, most: number }} target
 * @param {number} validators
 */
export function describeShare(share, { client, most }, validators) {
  const figure = `processor time, Capstan to ${client}: ${share.toFixed(3)} (target at most ${most.toFixed(2)} with 1,000 validators)`;
  if (validators !== MEASURED_VALIDATORS) return figure;
  return `${share > 0 && share <= most ? "met" : "MISSED"}: ${figure}`;
}
