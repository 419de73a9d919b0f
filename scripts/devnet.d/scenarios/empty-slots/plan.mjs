// The network of the scenario `empty-slots`, and which of its slots have no block.
import { PUBLIC_FOLLOW_DISTANCE } from "../../lib/plans.mjs";
/** @import { Plan } from "../../lib/types.mjs" */

export const FOLLOW_DISTANCE = PUBLIC_FOLLOW_DISTANCE;
/** Of the mainnet preset. The registry's allowed age, an epoch, must exceed the follow distance. */
const EPOCH_SLOTS = 32;
/** So many empty slots come in a row, around the beginning of an epoch: its checkpoint is an older block then. */
const ROW = 4;
const DEFAULT_PERCENT = "25";

/** Nobody signs for it until the scenario registers it. */
export const JOINER = 48;

/**
 * Capstan has 37.5 % of the stake, so nothing is justified without it. Its settings are the defaults.
 * @satisfies {Plan}
 */
export const EMPTY_SLOTS = {
  name: "empty-slots",
  preset: "mainnet",
  followDistance: FOLLOW_DISTANCE,
  operators: [1, 2, 3, 4],
  validators: 128,
  helper: { first: JOINER + 1, last: 127 },
  clusters: [{ account: 5, operators: [1, 2, 3, 4], first: 0, last: JOINER - 1 }],
  beacons: ["beacon"],
  forks: { fulu: 0, boole: 1 },
  shardCommitteePeriod: 64,
};

/**
 * The places in every epoch that have no block, for a share in percent: a row, and the rest spread evenly.
 * @param {string} [percent]
 */
export function emptyPlaces(percent = process.env.CAPSTAN_EMPTY_PERCENT ?? DEFAULT_PERCENT) {
  if (!/^\d+$/.test(percent) || Number(percent) < 13 || Number(percent) > 90) throw new Error(`CAPSTAN_EMPTY_PERCENT is ${percent}: it must be a whole number from 13 to 90`);
  const spread = Math.round((Number(percent) * EPOCH_SLOTS) / 100) - ROW;
  const row = Array.from({ length: ROW }, (_unused, at) => (EPOCH_SLOTS - ROW / 2 + at) % EPOCH_SLOTS);
  const others = Array.from({ length: spread }, (_unused, at) => ROW / 2 + Math.floor(((at + 0.5) * (EPOCH_SLOTS - ROW)) / spread));
  return [...row, ...others].sort((a, b) => a - b);
}
