// Who is who in a committee of two Capstans and two Anchors.
import { givenProgram } from "./given.mjs";
import { needsIsolation } from "./isolation.mjs";
/** @import { Plan } from "./types.mjs" */

export const CAPSTANS = [1, 2];
export const ANCHORS = [3, 4];
/** Anchor 1.5 aggregates only with the selection proofs that it has at the head event, and no public block comes as early as the helper's would. */
export const HELPER_DELAY_MILLIS = 900;

export const anchorProgram = () => givenProgram("CAPSTAN_ANCHOR", "Anchor");

export function needsAnchor() {
  anchorProgram();
  needsIsolation();
}

/** @param {number} operator */
export const clientOf = (operator) => (ANCHORS.includes(operator) ? "Anchor" : "Capstan");
/** @param {number} operator */
export const nameOf = (operator) => `${clientOf(operator)} ${operator}`;

/**
 * The epoch in which Gloas and Glamsterdam begin.
 * @param {Plan} plan
 */
export function forkEpochOf({ name, forks }) {
  if (forks.gloas === undefined) throw new Error(`the plan ${name} has no Gloas: give it an epoch`);
  return forks.gloas;
}
