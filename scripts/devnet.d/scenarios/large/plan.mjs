// Who has how much stake in the scenario `large`.
/** @import { Plan } from "../../lib/types.mjs" */

const OPERATORS = [1, 2, 3, 4];
/** The development account that every validator withdraws to. */
export const WITHDRAWAL = 0;
export const STRANGER = 9;

/**
 * A cluster with an owner of its own. `ether` is what each of its validators has at genesis.
 * @typedef {{ name: string, account: number, operators: number[], indices: number[], ether: number }} Staker
 */

/** @satisfies {Record<string, Staker>} */
export const STAKERS = {
  growing: { name: "the cluster that is consolidated into", account: 5, operators: OPERATORS, indices: [0, 1], ether: 32 },
  asked: { name: "the cluster funded by a beacon node's figures", account: 6, operators: OPERATORS, indices: [2], ether: 2048 },
  deposited: { name: "the cluster funded by deposit data", account: 7, operators: OPERATORS, indices: [3], ether: 2048 },
  control: { name: "the cluster funded as for 32 ETH", account: 8, operators: OPERATORS, indices: [4], ether: 2048 },
};

/** What each other validator has. The churn limit grows with the stake, and so lets both consolidations through in one epoch. */
export const OTHERS_ETHER = 2000;

/**
 * The scenario registers the stakers' validators. Those of the plan keep the operators in touch until then.
 * @satisfies {Plan}
 */
export const LARGE = {
  name: "large",
  operators: OPERATORS,
  validators: 80,
  etherOf: (validator) => Object.values(STAKERS).find(({ indices }) => indices.includes(validator))?.ether ?? OTHERS_ETHER,
  helper: { first: 8, last: 79 },
  clusters: [{ account: 1, operators: OPERATORS, first: 5, last: 7 }],
  beacons: ["beacon"],
  forks: { fulu: 0, boole: 1 },
  shardCommitteePeriod: 1,
  withdrawabilityDelay: 1,
};

/** The sources are the helper's. */
export const CONSOLIDATIONS = STAKERS.growing.indices.map((target) => ({ source: LARGE.helper.first + target, target }));
