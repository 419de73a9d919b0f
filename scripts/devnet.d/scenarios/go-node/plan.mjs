// The network of the scenario `go-node`.
import { givenCount, givenProgram } from "../../lib/given.mjs";
import { GAS_LIMIT } from "../../lib/layout.mjs";
import { PUBLIC_FOLLOW_DISTANCE, PUBLIC_LIMITS, PUBLIC_TIMEOUTS } from "../../lib/plans.mjs";
/** @import { Plan } from "../../lib/types.mjs" */

export const CAPSTANS = [1, 2];
export const GO_NODES = [3, 4];
/** By it the beacon node tells the Go nodes apart. */
export const graffitiOf = (/** @type {number} */ operator) => `go node ${operator}`;
const OPERATORS = [...CAPSTANS, ...GO_NODES];

/** The cluster has 37 % of the stake, so that the helper alone justifies nothing. */
const VALIDATORS_FOR_EACH = 2.7;
/** Seats in each of the four parts of the sync committee. */
const SUBCOMMITTEE = 128;
/** The helper's members of it: so many that one of them aggregates in every slot. */
const OTHER_MEMBERS = 96;
/** So many are registered at a time. */
const BATCH = 100;

export const goProgram = () => givenProgram("CAPSTAN_GO_NODE", "the Go node, ssvnode");

export const readSettings = (env = process.env) => ({
  validators: givenCount("CAPSTAN_GO_NODE_VALIDATORS", { usual: 96, least: 64, most: 1_000 }, env),
  syncMembers: givenCount("CAPSTAN_GO_NODE_SYNC_MEMBERS", { usual: 2, least: 0, most: 32 }, env),
  slots: givenCount("CAPSTAN_GO_NODE_SLOTS", { usual: 32, least: 2, most: 3_200 }, env),
});

/**
 * The Go node takes index 0 for no index, so that validator is nobody's.
 * @param {{ validators: number, syncMembers: number }} settings
 * @returns {Plan}
 */
export function planOf({ validators, syncMembers }) {
  const total = Math.round(validators * VALIDATORS_FOR_EACH);
  const firsts = Array.from({ length: Math.ceil(validators / BATCH) }, (_unused, at) => 1 + at * BATCH);
  return {
    name: "go-node",
    preset: "mainnet",
    // The Go node does not start before genesis, and votes from the epoch after the one in which it has read the registrations.
    startSlot: 26 - Math.floor(validators / 250),
    followDistance: PUBLIC_FOLLOW_DISTANCE,
    timeouts: PUBLIC_TIMEOUTS,
    limits: PUBLIC_LIMITS,
    operators: OPERATORS,
    validators: total,
    helper: { first: validators + 1, last: total - 1 },
    clusters: firsts.map((first) => ({ account: 5, operators: OPERATORS, first, last: Math.min(validators, first + BATCH - 1) })),
    // Drawn by lot, a member could have more seats than the 13 that a message of the Go node may sign for. Here ours have one in each part.
    syncCommittee: Array.from({ length: SUBCOMMITTEE }, (_unused, seat) => (seat < syncMembers ? 1 + seat : validators + 1 + (seat % OTHER_MEMBERS))),
    beacons: ["beacon"],
    forks: { fulu: 0 },
    shardCommitteePeriod: 64,
    isTimed: true,
    asksBuilder: true,
    gasLimits: Object.fromEntries(GO_NODES.map((operator) => [operator, GAS_LIMIT])),
  };
}
