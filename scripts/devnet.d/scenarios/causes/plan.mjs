// The network of the scenario `causes`. Each victim has a committee of its own with the same three others, so all can be struck at once.
import { range } from "../../lib/plans.mjs";
/** @import { Plan } from "../../lib/types.mjs" */

/** They are in every committee. */
export const CORE = [1, 2, 3];
export const VICTIMS = range({ first: 4, last: 8 });
export const OPERATORS = [...CORE, ...VICTIMS];
/** Signs through a remote signer. */
export const REMOTE = 8;
/** Operators that strangers choose, and that never run. */
export const GHOSTS = [9, 10, 11];

const OWN = 6;
const OF_STRANGERS = 4;
const FIRST_STRANGER = OWN * VICTIMS.length;
/** A stranger has the account of a core operator, and validators that nobody signs for. @param {number} account */
export const validatorsOfStranger = (account) => range({ first: 0, last: OF_STRANGERS - 1 }).map((offset) => FIRST_STRANGER + OF_STRANGERS * CORE.indexOf(account) + offset);

/** @satisfies {Plan} */
export const CAUSES = {
  name: "causes",
  operators: OPERATORS,
  validators: 96,
  helper: { first: FIRST_STRANGER + OF_STRANGERS * CORE.length, last: 95 },
  clusters: VICTIMS.map((victim, at) => ({ account: victim, operators: [...CORE, victim], first: OWN * at, last: OWN * (at + 1) - 1 })),
  beacons: ["beacon"],
  forks: { fulu: 0, boole: 1 },
  shardCommitteePeriod: 64,
  asksBuilder: true,
};
