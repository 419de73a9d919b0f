// The node's last status, and the chain's time that follows from it.
/** @import { Status } from "./types.d.ts" */

export const node = {
  /** @type {Status | null} */
  status: null,
  answeredAt: 0,
  /** Why there is no answer now; none if there is one. @type {string | null} */
  silence: null,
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

export const validatorCount = () => Object.values(node.status?.validators?.by_state ?? {}).reduce((a, b) => a + b, 0);
