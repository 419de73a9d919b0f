// The four moves, each with validators and owners of its own.
/** @import { Plan, Range } from "../../lib/types.mjs" */

const FIRST = [1, 2, 3, 4];
const SECOND = [3, 4, 5, 6];

/**
 * Where validators are: with the operators of an owner's cluster, or with an ordinary validator client (null).
 * @typedef {{ account: number, operators: number[] } | null} Home
 */

/** @typedef {{ name: string, validators: Range, from: Home, to: Home }} Move */

/** @satisfies {Move} */
export const INTO = { name: "into SSV", validators: { first: 0, last: 5 }, from: null, to: { account: 5, operators: FIRST } };
/** @satisfies {Move} */
export const OPERATORS = { name: "to other operators", validators: { first: 6, last: 11 }, from: { account: 6, operators: FIRST }, to: { account: 6, operators: SECOND } };
/** @satisfies {Move} */
export const OWNER = { name: "to another owner", validators: { first: 12, last: 17 }, from: { account: 7, operators: FIRST }, to: { account: 8, operators: FIRST } };
/** @satisfies {Move} */
export const OUT = { name: "out of SSV", validators: { first: 18, last: 23 }, from: { account: 9, operators: FIRST }, to: null };

/**
 * As on a public network, what moves is too little of the stake to leave slots empty: after an empty last slot Lodestar tells no rewards, and a
 * command that is run again then waits an epoch longer. And nine in ten are at work, as the command asks of a silent epoch.
 * Every operator has validators that stay, and enough of them to propose blocks.
 * @satisfies {Plan}
 */
export const MOVES = {
  name: "moves",
  operators: [1, 2, 3, 4, 5, 6],
  validators: 256,
  etherOf: (validator) => (validator <= OUT.validators.last ? 32 : 2000),
  helper: { first: 56, last: 255 },
  clusters: [
    ...[OPERATORS, OWNER, OUT].map(({ from, validators }) => ({ ...from, ...validators })),
    { account: 0, operators: FIRST, first: 24, last: 39 },
    { account: 0, operators: SECOND, first: 40, last: 55 },
  ],
  beacons: ["beacon"],
  forks: { fulu: 0, boole: 1 },
  shardCommitteePeriod: 64,
};
