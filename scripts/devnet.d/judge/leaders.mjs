// Who leads a round of consensus, and how long duties take in the slots of one leader against all others.
import { firstSlotOf } from "../lib/beacon-api.mjs";
import { valueAt } from "../lib/maps.mjs";
import { millis } from "../lib/report.mjs";
import { inWindow } from "../lib/window.mjs";
import { earliest, headToPublish, summary } from "./latency.mjs";
/** @import { Plan, Window } from "../lib/types.mjs" */
/** @import { Network } from "../network/network.mjs" */

/** Slots without a message after which an operator counts as silent. */
export const SILENT_SLOTS = 8;
/** From Boole on the turns move by one after so many slots. */
const SLOTS_PER_SHIFT = 32;

/**
 * The leader of round 1, in a plan whose operators are one committee.
 * @param {Pick<Plan, "operators" | "forks">} plan
 * @param {number} slot
 */
export function leaderOf({ operators, forks: { boole = Number.POSITIVE_INFINITY } }, slot) {
  const shift = slot >= firstSlotOf(boole) ? Math.floor(slot / SLOTS_PER_SHIFT) : 0;
  return operators[(slot + shift) % operators.length];
}

/**
 * The samples of the slots that are led against the others. `ratio` is that of the medians, and no number where one is missing.
 * @param {{ slot: number, micros: number }[]} samples
 * @param {(slot: number) => boolean} isLed
 */
export function compareLed(samples, isLed) {
  const [led, others] = [true, false].map((wanted) => {
    const part = samples.filter(({ slot }) => isLed(slot) === wanted);
    return { ...summary(part.map(({ micros }) => micros)), slots: new Set(part.map(({ slot }) => slot)).size };
  });
  return { led, others, ratio: (led.p50 ?? Number.NaN) / (others.p50 ?? Number.NaN) };
}

/** @typedef {ReturnType<typeof compareLed>} Compared */

/**
 * By the proxies of the living operators, a sample for each of them and each slot: from the head event to its votes, and from the start of the
 * slot to its block.
 * @param {Network} net
 * @param {Window} window
 * @param {number} dead
 */
export function timesWithout(net, window, dead) {
  const living = net.plan.operators.filter((operator) => operator !== dead).map((operator) => valueAt(net.evidence.traffic, operator));
  const slotStart = (/** @type {number} */ slot) => net.slotStartMicros(slot);
  const postsOf = (/** @type {(typeof living)[number]} */ { requests }, /** @type {string} */ role) => requests.filter((request) => request.role === role && inWindow(window, request.slot));
  // However late the head is: to leave such a slot out would hide what a dead leader costs.
  const votes = living.flatMap((traffic) => headToPublish({ heads: traffic.heads, posts: postsOf(traffic, "attester"), slotStart, slotMicros: Number.POSITIVE_INFINITY }));
  const blocks = living.flatMap((traffic) => [...earliest(postsOf(traffic, "proposer"))].map(([slot, micros]) => ({ slot, micros: micros - slotStart(slot) })));
  const isLed = (/** @type {number} */ slot) => leaderOf(net.plan, slot) === dead;
  return { votes: compareLed(votes, isLed), blocks: compareLed(blocks, isLed) };
}

export const INTERVALS = /** @type {const} */ ([
  ["votes", "head event to attestations"],
  ["blocks", "slot start to block"],
]);

/** @param {Compared} compared */
export function shownTimes({ led, others, ratio }) {
  const shown = (/** @type {Compared["led"]} */ { p50, max, slots }) => `median ${millis(p50)}, max ${millis(max)} in ${slots}`;
  return `${Number.isNaN(ratio) ? "no ratio" : `${ratio.toFixed(2)} times`}; ${shown(led)} of its slots, ${shown(others)} others`;
}

/**
 * The same, told and not judged.
 * @param {Network} net
 * @param {Window} window
 * @param {number} dead
 * @param {string} when
 */
export function noteTimesWithout(net, window, dead, when) {
  const times = timesWithout(net, window, dead);
  for (const [kind, name] of INTERVALS) net.report.note(`${when}, ${name}: ${shownTimes(times[kind])}`);
}
