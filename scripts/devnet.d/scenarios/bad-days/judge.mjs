// What happened, held against what was expected: pure judgements.
import { ratio } from "../../judge/inclusion.mjs";
import { dutyKey } from "../../lib/keys.mjs";
import { inWindow, slotsOf } from "../../lib/window.mjs";
import { expectedOf, isPossible } from "./expected.mjs";
import { OWN_VALIDATORS, joinersOf } from "./schedule.mjs";
/** @import { SlotDuty, Status, Window } from "../../lib/types.mjs" */
/** @import { Fault } from "../../network/stand-in.mjs" */
/** @import { Expected } from "./expected.mjs" */

export const LEAST_SHARE = 0.95;

/**
 * The committee's votes of a window that were possible. `done` has the keys of those that were cast.
 * @param {{ faults: Fault[], window: Window, duties: SlotDuty[], done: { has(key: string): boolean } }} input
 */
export function accountPossible({ faults, window, duties, done }) {
  const joiners = joinersOf(faults);
  /** @param {SlotDuty} duty */
  const isOurs = ({ validator, slot }) => validator < OWN_VALIDATORS || joiners.some((joiner) => joiner.validator === validator && slot >= joiner.votesFrom);
  const due = duties.filter((duty) => inWindow(window, duty.slot) && isOurs(duty));
  const possible = due.filter(({ slot }) => isPossible(faults, slot));
  const missing = possible.filter((duty) => !done.has(dutyKey(duty)));
  const share = ratio(possible.length - missing.length, possible.length);
  return { due: due.length, possible, missing, share, isEnough: share >= LEAST_SHARE };
}

/**
 * What an operator answered when it was asked in `slot`; the last answer came in `until`. Its status is read `before` and `after` the rest.
 * What did not come is null. `hadEnded`: its process had ended with code 1 a moment before.
 * @typedef {object} Sample
 * @property {number} operator
 * @property {number} slot
 * @property {number} until
 * @property {Pick<Status, "ready" | "not_ready_because" | "notes" | "validators"> | null} before
 * @property {Sample["before"]} after
 * @property {number | null} livez
 * @property {number | null} readyz
 * @property {number | null} metric
 * @property {boolean} hadEnded
 */

/**
 * What is wrong with a sample, in words; null if nothing is.
 * @param {Sample} sample
 * @param {Expected} expected
 */
export function flawIn({ before, after, livez, readyz, metric, hadEnded }, { isReady, reasons = [], notes = [], mayBeDown }) {
  if (!before || !after || livez === null || readyz === null || metric === null) return mayBeDown || (hadEnded && isReady !== true) ? null : "no answer";
  if (livez !== 200) return `/livez is ${livez}`;
  // Where the two readings differ, it changed in between.
  if (before.ready === after.ready && (readyz !== (before.ready ? 200 : 503) || metric !== Number(before.ready))) return `ready is ${before.ready}, /readyz ${readyz}, capstan_ready ${metric}`;
  for (const { ready, not_ready_because: because, notes: noted } of [before, after]) {
    if (ready !== (because.length === 0)) return `ready is ${ready} with ${because.length} reasons`;
    if (isReady === true && !ready) return `not ready: ${because.join("; ")}`;
    if (isReady === false && ready) return "ready, and cannot work";
    if (isReady === false && !reasons.some((reason) => because.some((text) => reason.test(text)))) return `no reason like ${reasons.join(" or ")}: ${because.join("; ")}`;
    const unnoted = notes.find((note) => !noted.some((text) => note.test(text)));
    if (unnoted) return `no note like ${unnoted}`;
  }
  return null;
}

/**
 * The readiness of `operators` in every slot of a window. A slow answer is right if it is so for any slot in which it may have been made.
 * @param {{ faults: Fault[], window: Window, operators: number[], samples: Sample[] }} input
 */
export function judgeReadiness({ faults, window, operators, samples }) {
  const counts = { ready: 0, notReady: 0, either: 0 };
  /** @type {{ operator: number, slot: number, flaw: string }[]} */
  const wrong = [];
  for (const operator of operators) {
    for (const slot of slotsOf(window)) {
      const { isReady } = expectedOf(faults, operator, slot);
      counts[isReady === undefined ? "either" : isReady ? "ready" : "notReady"] += 1;
      const sample = samples.find((one) => one.operator === operator && one.slot === slot);
      const flaws = sample ? [...slotsOf({ from: slot, to: sample.until })].map((each) => flawIn(sample, expectedOf(faults, operator, each))) : ["not asked"];
      if (flaws[0] !== null && !flaws.includes(null)) wrong.push({ operator, slot, flaw: flaws[0] });
    }
  }
  return { ...counts, wrong };
}
