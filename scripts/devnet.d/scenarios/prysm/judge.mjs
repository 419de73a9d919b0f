// Counted requests: pure judgements.
import { countBy } from "../../lib/maps.mjs";

/**
 * A path without its query, and without the slots, epochs and roots in it.
 * @param {string} path
 */
const routeOf = (path) => path.split("?")[0].replace(/\/(\d+|0x[0-9a-f]+)(?=\/|$)/gi, "/*");

/**
 * The requests that were sent from `fromMicros` until before `toMicros`; routes with the most come first.
 * @param {{ node: string, path: string, micros: number, status: number | null }[]} exchanges
 * @param {number} fromMicros
 * @param {number} toMicros
 */
export function countRequests(exchanges, fromMicros, toMicros) {
  const sent = exchanges.filter(({ micros }) => micros >= fromMicros && micros < toMicros);
  return {
    all: sent.length,
    unserved: sent.filter(({ status }) => status === null || status >= 400).length,
    nodes: countBy(sent, ({ node }) => node),
    routes: [...countBy(sent, ({ path }) => routeOf(path))].sort((a, b) => b[1] - a[1]),
  };
}
