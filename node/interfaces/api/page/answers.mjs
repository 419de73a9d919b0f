// Asking the node.
/** @import { Answers } from "./types.d.ts" */

/** Longer than the node needs for its slowest answer, and shorter than a slot. */
const PATIENCE_MS = 10_000;

/** The node answered that it cannot or will not say. */
export class Refusal extends Error {}

/** The node wants its token, or another one. */
export class Locked extends Refusal {}

/** The token lasts as long as the tab. A browser may be set to store nothing. @param {(storage: Storage) => string | null | void} use */
function stored(use) {
  try {
    return use(sessionStorage) ?? "";
  } catch {
    return "";
  }
}

/** Several nodes may be behind one proxy. */
const TOKEN_KEY = `token ${location.pathname}`;
let token = stored((storage) => storage.getItem(TOKEN_KEY));

export const hasToken = () => token !== "";

/** @param {string} given empty to forget it */
export function useToken(given) {
  token = given;
  stored((storage) => storage.setItem(TOKEN_KEY, given));
}

// The path is relative, so that the page also works below a proxy's prefix. What is null or empty in the query is left out.
/** @template {keyof Answers} P @param {P} path @param {Record<string, string | number | null>} [query] @returns {Promise<Answers[P]>} */
export async function ask(path, query = {}) {
  const given = Object.entries(query).flatMap(([name, value]) => (value === null || value === "" ? [] : [[name, String(value)]]));
  // Not from the document's address: fetch refuses one with a login in it.
  const url = new URL(`v1/${path}?${new URLSearchParams(given)}`, location.origin + location.pathname);
  // The first header keeps the node from having the browser ask for a login.
  const headers = { "X-Requested-With": "page", ...(token && { Authorization: `Bearer ${token}` }) };
  const response = await fetch(url, { headers, cache: "no-store", signal: AbortSignal.timeout(PATIENCE_MS) });
  if (response.ok) return response.json();
  if (response.status === 401) throw new Locked("the node needs its token");
  /** @type {{ error?: string } | null} */
  const said = await response.json().catch(() => null);
  throw new Refusal(said?.error ?? `HTTP ${response.status}`);
}

/** @param {unknown} error */
export const messageOf = (error) => (error instanceof Refusal ? error.message : "the node did not respond");
