// The network of the scenario `prysm`, and what happens when.
import { givenCount } from "../../lib/given.mjs";
import { PUBLIC_FOLLOW_DISTANCE, PUBLIC_LIMITS, PUBLIC_TIMEOUTS } from "../../lib/plans.mjs";
/** @import { Plan } from "../../lib/types.mjs" */

/**
 * Capstan has half of the stake, so nothing is justified without it. A validator registers with builders in the slot of its index: these do so in
 * epoch 1. `asksBuilder` is the default of the operators, and no relay runs.
 * @satisfies {Plan}
 */
export const PRYSM = {
  name: "prysm",
  execution: "geth",
  preset: "mainnet",
  // Prysm that starts after epoch 0 waits for a peer that is ahead.
  startSlot: 25,
  followDistance: PUBLIC_FOLLOW_DISTANCE,
  timeouts: PUBLIC_TIMEOUTS,
  limits: PUBLIC_LIMITS,
  operators: [1, 2, 3, 4],
  validators: 64,
  helper: { first: 0, last: 31 },
  clusters: [{ account: 5, operators: [1, 2, 3, 4], first: 32, last: 63 }],
  beacons: ["beacon", "beacon-b"],
  forks: { fulu: 0 },
  shardCommitteePeriod: 64,
  asksBuilder: true,
};

/** Without votes in epoch 0, the first checkpoint is final when this epoch ends. */
export const FIRST_FINALITY = 3;

/** So early that the chain has to finalize after them, and that what they leave behind has epochs to show. */
const RESTARTS = 2;

/** Epochs 1 to `last` are judged. The `ordinary` one is the last without restarts. */
export function epochsOf(last = givenCount("CAPSTAN_PRYSM_EPOCHS", { usual: 5, least: 1, most: 200 })) {
  const restarts = Math.min(last, RESTARTS);
  return { last, restarts, ordinary: (last > restarts ? last : last - 1) || null };
}
