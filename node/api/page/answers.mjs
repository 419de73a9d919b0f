// Asking the node.
/** @import { Answers } from "./types.d.ts" */

/** Longer than the node needs for its slowest answer, and shorter than a slot. */
const PATIENCE_MS = 10_000;

/** The node answered that it cannot or will not say. */
export class Refusal extends Error {}

// The path is relative, so that the page also works below a proxy's prefix. What is null or empty in the query is left out.
/** @template {keyof Answers} P @param {P} path @param {Record<string, string | number | null>} [query] @returns {Promise<Answers[P]>} */
async function ask(path, query = {}) {
  const given = Object.entries(query).flatMap(([name, value]) => (value === null || value === "" ? [] : [[name, String(value)]]));
  const response = await fetch(`v1/${path}?${new URLSearchParams(given)}`, { cache: "no-store", signal: AbortSignal.timeout(PATIENCE_MS) });
  if (response.ok) return response.json();
  const said = /** @type {{ error?: string } | null} */ (await response.json().catch(() => null));
  throw new Refusal(said?.error ?? `the node answered with code ${response.status}`);
}

export const askStatus = () => ask("status");
export const askPeers = () => ask("peers");
export const askCommittees = () => ask("committees");
export const askClusters = () => ask("clusters");
export const askRewards = () => ask("rewards");
export const askReasons = () => ask("reasons");

/** @param {number} from @param {number} to both belong to the question; at most 64 slots */
export const askSlots = (from, to) => ask("slots", { from_slot: from, to_slot: to });

/** @param {number} slot */
export const askDuties = (slot) => ask("duties", { from_slot: slot, to_slot: slot });

/** @param {{ state: string, validator: string, after: string | null }} question */
export const askValidators = (question) => ask("validators", { ...question, limit: 100 });
