// Asking the node.
/** @import { Cluster, Committee, Duty, Peer, Reason, Slot, Status, ValidatorsPage } from "./types.d.ts" */

/** Longer than the node needs for its slowest answer, and shorter than a slot. */
const PATIENCE_MS = 10_000;

/** The node answered that it cannot or will not say. */
export class Refusal extends Error {}

/**
 * @param {string} path relative, so that the page also works behind a proxy that puts it into a folder
 * @param {Record<string, string | number | null>} [query] what is null or empty is left out
 * @returns {Promise<unknown>}
 */
async function ask(path, query = {}) {
  const given = Object.entries(query).flatMap(([name, value]) => (value === null || value === "" ? [] : [[name, String(value)]]));
  const response = await fetch(`v1/${path}?${new URLSearchParams(given)}`, { cache: "no-store", signal: AbortSignal.timeout(PATIENCE_MS) });
  if (response.ok) return response.json();
  const said = /** @type {{ error?: string } | null} */ (await response.json().catch(() => null));
  throw new Refusal(said?.error ?? `the node answered with code ${response.status}`);
}

export const askStatus = () => /** @type {Promise<Status>} */ (ask("status"));
export const askPeers = () => /** @type {Promise<{ peers: Peer[] }>} */ (ask("peers"));
export const askCommittees = () => /** @type {Promise<{ committees: Committee[] }>} */ (ask("committees"));
export const askClusters = () => /** @type {Promise<{ clusters: Cluster[] }>} */ (ask("clusters"));
export const askReasons = () => /** @type {Promise<{ reasons: Record<string, Reason> }>} */ (ask("reasons"));

/** @param {number} from @param {number} to both belong to the question; at most 64 slots */
export const askSlots = (from, to) => /** @type {Promise<{ slots: Slot[] }>} */ (ask("slots", { from_slot: from, to_slot: to }));

/** @param {number} slot */
export const askDuties = (slot) => /** @type {Promise<{ duties: Duty[] }>} */ (ask("duties", { from_slot: slot, to_slot: slot }));

/** @param {{ state: string, validator: string, after: string | null }} question */
export const askValidators = (question) => /** @type {Promise<ValidatorsPage>} */ (ask("validators", { ...question, limit: 100 }));
