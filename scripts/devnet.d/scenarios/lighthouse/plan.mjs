// The network of the scenario `lighthouse`, and what happens in it when.
import { PUBLIC_FOLLOW_DISTANCE, PUBLIC_LIMITS, PUBLIC_TIMEOUTS } from "../../lib/plans.mjs";
/** @import { Plan } from "../../lib/types.mjs" */

const OPERATORS = [1, 2, 3, 4];
export const CLUSTER = { account: 5, operators: OPERATORS, first: 0, last: 31 };
/** Lighthouse's own validator client signs for these. */
export const OTHERS = { first: 34, last: 97 };
/** Another owner registers these while the network runs. Nobody has signed for the one, and a validator client goes on signing for the other. */
export const NEWCOMERS = { account: 6, silent: 32, live: 33 };
export const LEAVER = 31;

/** Gloas and Glamsterdam begin, and the newcomers are registered. */
export const FORK_EPOCH = 2;
/** The first beacon node is restarted in the last of them. */
export const JUDGED = { first: 1, last: 3 };
/** The wait of the newcomers is over, and the attestations of the last judged epoch are paid at its end. */
export const LAST_EPOCH = FORK_EPOCH + 2;

/** Seats in each of the four parts of the sync committee. */
const SUBCOMMITTEE = 128;
/** Every member costs each operator four selection proofs a slot. */
const OUR_MEMBERS = 4;

/** @param {number} validator */
function etherOf(validator) {
  if (validator <= CLUSTER.last) return 2_048;
  return validator < OTHERS.first ? 32 : 1_024;
}

/**
 * Capstan has half of the stake, so nothing is justified without it. No operator knows the witness, and only the first beacon node's geth is sent
 * transactions: whatever the witness has of Capstan's blocks has come over Lighthouse's own network.
 * @satisfies {Plan}
 */
export const LIGHTHOUSE = {
  name: "lighthouse",
  execution: "geth",
  preset: "mainnet",
  startSlot: 20,
  followDistance: PUBLIC_FOLLOW_DISTANCE,
  timeouts: PUBLIC_TIMEOUTS,
  limits: PUBLIC_LIMITS,
  operators: OPERATORS,
  validators: OTHERS.last + 1,
  etherOf,
  helper: null,
  clusters: [CLUSTER],
  syncCommittee: Array.from({ length: SUBCOMMITTEE }, (_unused, seat) => (seat < OUR_MEMBERS ? seat : OTHERS.first + (seat % (OTHERS.last - OTHERS.first + 1)))),
  beacons: ["beacon", "beacon-b", "witness"],
  sides: [{ name: "capstan", operators: OPERATORS, beacons: ["beacon", "beacon-b"] }],
  forks: { fulu: 0, gloas: FORK_EPOCH },
  shardCommitteePeriod: 1,
  asksBuilder: true,
};
