// The network of the standby part: three operators run on two machines each, so that three faults can last at the same time.
/** @import { Plan } from "../../lib/types.mjs" */

/** The operators that run as a standby group. */
export const GROUPS = [4, 5, 6];
const VALIDATORS_EACH = 16;

/**
 * A second machine takes the ports and the folder of an operator that does not exist.
 * @param {number} operator
 */
export const placesOf = (operator) => [operator, operator + GROUPS.length];
export const PLACES = GROUPS.flatMap(placesOf);
/** The place of a copy outside its group. */
export const STRANGER = Math.max(...PLACES) + 1;

/**
 * Each group has its own committee with three operators that no fault strikes. Its members of the sync committee give it duties in every slot.
 * @satisfies {Plan}
 */
export const STANDBY = {
  name: "standby",
  operators: [1, 2, 3, ...GROUPS],
  validators: GROUPS.length * VALIDATORS_EACH,
  helper: null,
  clusters: GROUPS.map((operator, at) => ({ account: 9 - at, operators: [1, 2, 3, operator], first: at * VALIDATORS_EACH, last: (at + 1) * VALIDATORS_EACH - 1 })),
  beacons: ["beacon"],
  forks: { fulu: 0, boole: 1 },
  shardCommitteePeriod: 64,
  doppelganger: GROUPS,
};
