// The network of the scenario `income`, and what happens when.
import { range } from "../../lib/plans.mjs";
import { OBSERVER } from "../../network/observer-node.mjs";
/** @import { Plan } from "../../lib/types.mjs" */

const FIRST = [1, 2, 3, 4];

/** Its owner sends nothing, and is its own fee recipient. */
const LARGE = { account: 5, operators: FIRST, first: 0, last: 3 };
const MIXED = { account: 6, operators: FIRST, first: 4, last: 11 };
export const LIQUIDATED = { account: 7, operators: FIRST, first: 12, last: 13 };
export const MOVED = { account: 8, operators: FIRST, first: 14, last: 15 };
export const NEW_OPERATORS = [2, 3, 4, 5];
/** Of `MIXED`. */
export const EXITING = 11;
/** The operator that is in every cluster, before the move and after it. */
const JUDGED_OPERATOR = 2;
export const JUDGED_NODES = [JUDGED_OPERATOR, OBSERVER];

/** The owners that send transactions name an account that does nothing else. */
export const WITH_OWN_RECIPIENT = [MIXED, LIQUIDATED, MOVED].map(({ account }) => account);
/** @param {number} account */
export const recipientFor = (account) => `0x${"fe".repeat(19)}0${account}`;
export const WITHDRAWAL_ADDRESS = `0x${"dd".repeat(20)}`;

/**
 * Those that go off duty have little of the stake, as on a public network: new operators wait while slots are empty. What they earn is withdrawn
 * all the time, and so is what the largest earns.
 * @param {number} validator
 * @returns {{ ether: number, prefix: "01" | "02" }}
 */
export function stakeOf(validator) {
  if (validator > MOVED.last) return { ether: 320, prefix: "02" };
  if (validator >= 8) return { ether: 32, prefix: "01" };
  return { ether: validator === 0 ? 2048 : 480, prefix: "02" };
}

export const EPOCHS = { first: 0, last: 23 };
/** In these epochs. The relay withholds a block, and the first operator dies, when the moved validators are back at work. */
export const AT = { exit: 2, move: 3, liquidation: 5, withholding: 12, death: 14 };

/**
 * Capstan has 27 % of the stake, so the helper finalizes alone: Lodestar's answers about an inactivity leak are not what its chain does.
 * In the first sync committee, of epochs 0 to 7, are one with several seats and some of each kind that leaves.
 * @satisfies {Plan}
 */
export const INCOME = {
  name: "income",
  execution: "geth",
  operators: [1, 2, 3, 4, 5],
  validators: 64,
  helper: { first: 16, last: 63 },
  clusters: [LARGE, MIXED, LIQUIDATED, MOVED],
  beacons: ["beacon"],
  forks: { fulu: 0, boole: 1 },
  shardCommitteePeriod: 1,
  withdrawabilityDelay: 2,
  syncCommittee: [4, 4, 4, EXITING, LIQUIDATED.first, MOVED.first, ...range({ first: 16, last: 41 })],
  asksBuilder: true,
};
