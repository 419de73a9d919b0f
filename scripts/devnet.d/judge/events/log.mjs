// A node's event log, and verdicts on lists of ids.
import { request } from "../../lib/http.mjs";
/** @import { Network } from "../../network/network.mjs" */

/** @typedef {{ id: string, type: string, time: string, final: boolean, data: Record<string, unknown> }} NodeEvent */

/**
 * @param {Network} net
 * @param {number} operator
 * @param {string} [filter] further parameters, each after an ampersand
 */
export async function eventsOf(net, operator, filter = "") {
  /** @type {{ events: NodeEvent[], next: string, more: boolean }} */
  let page = { events: [], next: "oldest", more: true };
  const all = [];
  while (page.more) {
    page = await request(`${net.layout.apiUrl(operator)}/v1/events?limit=1000&after=${page.next}${filter}`);
    all.push(...page.events);
  }
  return all;
}

/** @param {{ id: string }[]} events */
export const idsOf = (events) => events.map(({ id }) => id);

/**
 * Passes if `found` is `expected`, in its order, and that is not empty.
 * @param {Network} net
 * @param {string} claim
 * @param {{ found: string[], expected: string[], mayRepeat?: boolean }} lists
 */
export function claimSame(net, claim, { found, expected, mayRepeat = false }) {
  const distinct = [...new Set(found)];
  const wrong = expected.findIndex((id, at) => distinct[at] !== id);
  const repeats = found.length - distinct.length;
  const isSame = wrong < 0 && distinct.length === expected.length && expected.length > 0 && (mayRepeat || repeats === 0);
  const order = wrong < 0 ? "" : `; number ${wrong} is ${distinct[wrong]}, not ${expected[wrong]}`;
  net.report.check(claim, isSame, `${distinct.length} of ${expected.length}, ${repeats} repeated${order}`);
}
