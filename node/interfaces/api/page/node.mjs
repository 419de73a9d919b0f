// The node's last status, and the chain's time that follows from it.
/** @import { Status } from "./types.d.ts" */

export const node = {
  /** @type {Status | null} */
  status: null,
  answeredAt: 0,
  /** Why there is no answer now; none if there is one. @type {string | null} */
  silence: null,
  /** Whether that is because the node wants its token. */
  isLocked: false,
};

// Until the node knows its chain, that of the public networks stands in.
export const epochLength = () => node.status?.slots_per_epoch || 32;
export const slotMillis = () => node.status?.slot_millis || 12_000;
export const slotNow = () => node.status?.slot ?? 0;

/** @param {number} slot */
export const epochOf = (slot) => Math.floor(slot / epochLength());

/** The first slot of so many epochs up to now. @param {number} epochs */
export const startOf = (epochs) => Math.max(0, (epochOf(slotNow()) - epochs + 1) * epochLength());

/** How many epochs cover so many seconds. @param {number} seconds */
export const epochsIn = (seconds) => Math.ceil((seconds * 1000) / (slotMillis() * epochLength()));

/** In seconds. @param {number} slots */
export const lengthOf = (slots) => (slots * slotMillis()) / 1000;

/** When a slot starts, in milliseconds since 1970. @param {number} slot */
export const timeOf = (slot) => (node.status?.genesis_time ?? 0) * 1000 + slot * slotMillis();

/** Between two looks at least, however short the slots are. */
const LEAST_MS = 2_000;

/** The time between two looks. */
export const paceMillis = () => Math.max(LEAST_MS, slotMillis());

/** Whether what came at this time is two slots old. @param {number} millis since 1970; 0 if nothing came */
export const isOld = (millis) => millis > 0 && Date.now() - millis >= 2 * paceMillis();

/** In seconds. Ages go on while the node is silent. */
export const statusAge = () => Math.max(0, Date.now() - node.answeredAt) / 1000;

/** Below 0 for a slot to come. It counts from the node's slot: the reader's clock may be wrong, and only tells how far into that slot the status came. @param {number} slot */
export function secondsSince(slot) {
  const into = node.answeredAt - timeOf(slotNow());
  return lengthOf(slotNow() - slot) + statusAge() + (into > 0 && into < slotMillis() ? into / 1000 : 0);
}

export const validatorCount = () => Object.values(node.status?.validators?.by_state ?? {}).reduce((a, b) => a + b, 0);
