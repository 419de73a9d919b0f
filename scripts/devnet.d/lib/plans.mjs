// The networks of `scripts/devnet`: who takes part, who holds which validator, and when forks come.
//
// A plan may name round `timeouts` and `limits` of peers (by default timeouts are scaled to the slot and nobody is limited),
// the operators' `logLevel`, those with `doppelganger` protection, and whether they ask a builder (`asksBuilder`). Where it names
// `sides`, the operators of each ask its beacon nodes alone, and sign their blocks with its name.
/** @import { Plan, Range } from "./types.mjs" */

/** @param {Range} range */
export const range = ({ first, last }) => Array.from({ length: last - first + 1 }, (_unused, offset) => first + offset);

/** Of the public networks: round timeouts in milliseconds, and what a node bears of its peers. */
export const PUBLIC_TIMEOUTS = { quick: 2_000, slow: 120_000 };
export const PUBLIC_LIMITS = { ipColocation: 10, inboundRate: 8 };
/** And how many blocks behind the head the contract is read. */
export const PUBLIC_FOLLOW_DISTANCE = 8;

/** For plans that are not about a fork. */
const ONE_SET_OF_RULES = { forks: { fulu: 0, boole: 1 }, shardCommitteePeriod: 64 };

/**
 * The smallest network: one committee holds all validators, so every block is its own.
 * @satisfies {Omit<Plan, "name">}
 */
export const ONE_COMMITTEE = {
  operators: [1, 2, 3, 4],
  validators: 16,
  helper: null,
  clusters: [{ account: 5, operators: [1, 2, 3, 4], first: 0, last: 15 }],
  beacons: ["beacon"],
  ...ONE_SET_OF_RULES,
};

/**
 * What `up` and `check` run: four operators beside a helper that proposes, one beacon node. From the first epoch with attestations on, it has
 * the rules of Hoodi: Gloas and Glamsterdam.
 * @satisfies {Plan}
 */
export const CLUSTER = {
  name: "cluster",
  operators: range({ first: 1, last: 4 }),
  validators: 256,
  helper: { first: 98, last: 255 },
  clusters: [
    { account: 5, operators: [1, 2, 3, 4], first: 0, last: 31 },
    { account: 6, operators: [1, 2, 3, 4], first: 32, last: 63 },
    { account: 7, operators: [1, 2, 3, 4], first: 64, last: 95 },
  ],
  beacons: ["beacon"],
  forks: { fulu: 0, gloas: 1 },
  shardCommitteePeriod: 64,
  /** Latencies are measured: the beacon node verifies signatures after everything else, and blocks wait for `blockDelayMillis`. */
  isTimed: true,
};

/**
 * How long proposers wait before they ask for a block. A block of the public networks never comes in the first moments of its slot, in which
 * operators exchange their selection proofs. One that did would put that work, of all operators on one machine, into the latency of the votes.
 * @param {Plan} plan
 */
export const blockDelayMillis = (plan) => (plan.isTimed ? 300 : 0);

/**
 * What `check --all-duties` runs: every validator is in a cluster, so the chain lives on the operators alone. Each of the
 * clusters of four shares all its operators with the cluster of seven; operators 1 and 5 together are no more than f of
 * any cluster.
 * @satisfies {Plan}
 */
export const ALL_DUTIES = {
  name: "all-duties",
  operators: range({ first: 1, last: 7 }),
  validators: 64,
  helper: null,
  clusters: [
    { account: 8, operators: [1, 2, 3, 4], first: 0, last: 23 },
    { account: 9, operators: [4, 5, 6, 7], first: 24, last: 47 },
    { account: 9, operators: [1, 2, 3, 4, 5, 6, 7], first: 48, last: 63 },
  ],
  beacons: ["beacon", "beacon-b"],
  forks: { fulu: 3, boole: 5 },
  shardCommitteePeriod: 1,
  /** Runs with doppelganger protection; in no cluster are there two such. */
  doppelganger: [7],
};

/**
 * What the scenario `moved` runs: two committees, each with a beacon node and a graffiti of its own, so that a slot for which both sign
 * has two blocks. Each has validators that stay; those of the last cluster move from one to the other and back. The helper keeps
 * the chain justifying meanwhile, even with a side down: new operators wait for that.
 * @satisfies {Plan}
 */
export const MOVED = {
  name: "moved",
  operators: range({ first: 1, last: 8 }),
  validators: 256,
  helper: { first: 64, last: 255 },
  sides: [
    { name: "first", operators: [1, 2, 3, 4], beacons: ["beacon"] },
    { name: "second", operators: [5, 6, 7, 8], beacons: ["beacon-b"] },
  ],
  clusters: [
    { account: 7, operators: [1, 2, 3, 4], first: 0, last: 15 },
    { account: 8, operators: [5, 6, 7, 8], first: 16, last: 31 },
    { account: 9, operators: [1, 2, 3, 4], first: 32, last: 63 },
  ],
  beacons: ["beacon", "beacon-b"],
  ...ONE_SET_OF_RULES,
};

/**
 * What the scenario `monitoring` runs: two committees of four that share three operators, and operator 6 without validators. Validator 24 is
 * registered by the scenario. The helper keeps the chain going whoever is down.
 * @satisfies {Plan}
 */
export const STATUSES = {
  name: "statuses",
  operators: range({ first: 1, last: 6 }),
  validators: 128,
  helper: { first: 25, last: 127 },
  clusters: [
    { account: 7, operators: [1, 2, 3, 4], first: 0, last: 15 },
    { account: 9, operators: [2, 3, 4, 5], first: 16, last: 23 },
  ],
  beacons: ["beacon"],
  ...ONE_SET_OF_RULES,
};

/**
 * What the scenario `ceremony` runs: the operators of the cluster make its keys themselves, and give them to a committee of all seven. The helper
 * keeps the chain going.
 * @satisfies {Plan}
 */
export const CEREMONY = {
  name: "ceremony",
  operators: range({ first: 1, last: 7 }),
  validators: 128,
  helper: { first: 16, last: 127 },
  clusters: [{ account: 9, operators: [1, 2, 3, 4], first: 0, last: 15, isFromCeremony: true }],
  beacons: ["beacon"],
  ...ONE_SET_OF_RULES,
};

/**
 * What the scenario `pool` runs: five operators at work for another owner, and a sixth without validators. The pool's validators come after genesis.
 * @satisfies {Plan}
 */
export const POOL = {
  name: "pool",
  operators: range({ first: 1, last: 6 }),
  validators: 64,
  helper: { first: 16, last: 63 },
  clusters: [
    { account: 0, operators: [1, 2, 3, 4], first: 0, last: 7 },
    { account: 0, operators: [2, 3, 4, 5], first: 8, last: 15 },
  ],
  beacons: ["beacon"],
  ...ONE_SET_OF_RULES,
  shardCommitteePeriod: 1,
};

/**
 * The epoch of SSV's fork Glamsterdam, if it comes.
 * @param {Pick<Plan, "forks">} plan
 */
export const glamsterdamOf = ({ forks }) => forks.glamsterdam ?? forks.gloas;

/**
 * The side of `operator`, in a plan that has sides.
 * @param {Plan} plan
 * @param {number} operator
 */
export const sideOf = (plan, operator) => plan.sides?.find(({ operators }) => operators.includes(operator));

/**
 * How many operators of a cluster may be missing.
 * @param {{ operators: number[] }} cluster
 */
export const faulty = ({ operators }) => (operators.length - 1) / 3;

/**
 * The clusters that `operator` is in.
 * @param {Plan} plan
 * @param {number} operator
 */
export const clustersOf = (plan, operator) => plan.clusters.filter((cluster) => cluster.operators.includes(operator));

/**
 * The cluster that `validator` is in.
 * @param {Plan} plan
 * @param {number} validator
 */
export function clusterOf(plan, validator) {
  const cluster = plan.clusters.find(({ first, last }) => validator >= first && validator <= last);
  if (!cluster) throw new Error(`validator ${validator} is in no cluster`);
  return cluster;
}

/**
 * The validators that `operator` has a share of.
 * @param {Plan} plan
 * @param {number} operator
 */
export const validatorsOf = (plan, operator) => clustersOf(plan, operator).flatMap(range);

/**
 * All validators of all clusters.
 * @param {Plan} plan
 */
export const clusterValidators = (plan) => plan.clusters.flatMap(range);
