// The network in which Capstan shares a committee with other clients: as much like a public one as these need.
import { PUBLIC_FOLLOW_DISTANCE, PUBLIC_LIMITS, PUBLIC_TIMEOUTS } from "./plans.mjs";
/** @import { Plan } from "./types.mjs" */

const OPERATORS = [1, 2, 3, 4];
/** The cluster has 37 % of the stake, so that the helper alone justifies nothing. */
const VALIDATORS_FOR_EACH = 2.7;
/** Seats in each of the four parts of the sync committee. */
const SUBCOMMITTEE = 128;
/** The helper's members of it: so many that one of them aggregates in every slot. */
const OTHER_MEMBERS = 96;
/** So many are registered at a time. */
const BATCH = 100;

/**
 * ssv 2.3 takes index 0 for no index, so that validator is nobody's.
 * @param {{ validators: number, syncMembers: number }} settings
 * @returns {Omit<Plan, "name">}
 */
export function mixedPlanOf({ validators, syncMembers }) {
  const total = Math.round(validators * VALIDATORS_FOR_EACH);
  const firsts = Array.from({ length: Math.ceil(validators / BATCH) }, (_unused, at) => 1 + at * BATCH);
  return {
    preset: "mainnet",
    // ssv 2.3 does not start before genesis, and votes from the epoch after the one in which it has read the registrations.
    startSlot: 26 - Math.floor(validators / 250),
    followDistance: PUBLIC_FOLLOW_DISTANCE,
    timeouts: PUBLIC_TIMEOUTS,
    limits: PUBLIC_LIMITS,
    operators: OPERATORS,
    validators: total,
    helper: { first: validators + 1, last: total - 1 },
    clusters: firsts.map((first) => ({ account: 5, operators: OPERATORS, first, last: Math.min(validators, first + BATCH - 1) })),
    // Drawn by lot, a member could have more seats than the 13 that a message of ssv 2.3 may sign for. Here ours have one in each part.
    syncCommittee: Array.from({ length: SUBCOMMITTEE }, (_unused, seat) => (seat < syncMembers ? 1 + seat : validators + 1 + (seat % OTHER_MEMBERS))),
    beacons: ["beacon"],
    forks: { fulu: 0 },
    shardCommitteePeriod: 64,
    isTimed: true,
    asksBuilder: true,
  };
}
