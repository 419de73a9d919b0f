// What the logs of the Go peers and the operators' views of them say about distances, scores, streams and the odd messages.
import { valueOrNew } from "../../lib/maps.mjs";
import { ODD } from "./plan.mjs";
/** @import { Link } from "./plan.mjs" */

/**
 * What a node thinks of another. Only Go peers count messages: since their start.
 * @typedef {{ score: number, connections: number, isSubscribed: boolean, received?: number, sent?: number, requestedByOldId?: number, requestedByNewId?: number }} Neighbour
 */

/** @typedef {{ type: "sample", neighbours: Record<string, Neighbour>, signatures?: Record<string, Record<string, number>>, lostSegments?: number }} Sample */

/**
 * What the node `by` has told. A message of the odd peer has a `tag`: it is `accepted` from a peer, comes again as an operator's `copy`, or is `forwarded` to an operator.
 * @typedef {{ by: string, millis: number } & (Sample
 *   | { type: "started", id: string, library: string }
 *   | { type: "lost", peer: string, what: string }
 *   | { type: "refused", peer: string, why: string }
 *   | { type: "errand", oddity: string, route: string, isNameless: boolean }
 *   | { type: "odd", oddity: string, route: string, tag: string, to: string[] }
 *   | { type: "accepted" | "copy" | "forwarded", peer: string, tag: string })} Line
 */

/**
 * A time in which the scenario itself broke the links of `node`: all, or that to `peer`.
 * @typedef {{ node: string, peer?: string, from: number, to: number }} Outage
 */

/** @param {string} name */
export const isOperator = (name) => name.startsWith("operator-");

/**
 * Each neighbour in each sample, in the order of the lines.
 * @param {Line[]} lines
 */
export const viewsIn = (lines) => lines.flatMap((line) => (line.type === "sample" ? Object.entries(line.neighbours).map(([peer, view]) => ({ ...view, by: line.by, peer, millis: line.millis })) : []));

/** @typedef {ReturnType<typeof viewsIn>[number]} View */

/**
 * @param {Outage[]} outages
 * @param {{ by: string, peer: string, millis: number }} event
 */
const isPlanned = (outages, { by, peer, millis }) =>
  outages.some((outage) => millis >= outage.from && millis <= outage.to && [outage.node, outage.peer ?? outage.node].every((end) => end === by || end === peer));

/**
 * The shortest way between any two operators, over every connection that there ever was. The odd peer relays nothing.
 * @param {View[]} views
 * @param {string[]} operators
 */
export function distancesOf(views, operators) {
  /** @type {Map<string, Set<string>>} */
  const graph = new Map();
  const around = (/** @type {string} */ name) => valueOrNew(graph, name, () => new Set());
  for (const { by, peer, connections } of views) {
    if (connections === 0 || by === ODD || peer === ODD) continue;
    around(by).add(peer);
    around(peer).add(by);
  }
  return operators.flatMap((from, at) => {
    const hops = new Map([[from, 0]]);
    for (const [name, count] of hops) for (const next of around(name)) if (!hops.has(next)) hops.set(next, count + 1);
    return operators.slice(at + 1).map((to) => hops.get(to) ?? Number.POSITIVE_INFINITY);
  });
}

/**
 * Streams and connections that ended outside the scenario's outages.
 * @param {Line[]} lines
 * @param {Outage[]} outages
 */
export function judgeLosses(lines, outages) {
  const all = lines.filter((line) => line.type === "lost");
  const unplanned = all.filter((line) => !isPlanned(outages, line)).sort((a, b) => a.millis - b.millis);
  return { planned: all.length - unplanned.length, unplanned };
}

/**
 * The messages that Go peers asked operators for, by the kind of their id. A Go peer's counts begin anew when it restarts, so its highest is taken.
 * @param {View[]} views
 */
export function requestsToOperators(views) {
  const links = [...Map.groupBy(views.filter(({ peer }) => isOperator(peer)), ({ by, peer }) => `${by}>${peer}`).values()];
  /** @param {"requestedByOldId" | "requestedByNewId"} count */
  const total = (count) => links.reduce((sum, link) => sum + Math.max(...link.map((view) => view[count] ?? 0)), 0);
  return { byOldId: total("requestedByOldId"), byNewId: total("requestedByNewId") };
}

/**
 * Refusals of what honest nodes sent. A message that is under way at Glamsterdam comes under both of its ids, and the second is rightly ignored.
 * @param {Line[]} lines
 */
export const refusalsOfHonestNodes = (lines) => lines.filter((line) => line.type === "refused").filter(({ peer, why }) => peer !== ODD && why !== "repeated at the fork");

/**
 * The ends of honest links that are not connected and subscribed in their last sample.
 * @param {View[]} views
 * @param {Link[]} links
 */
export function brokenEnds(views, links) {
  const last = new Map(views.map((view) => [`${view.by}>${view.peer}`, view]));
  const ends = links.filter(({ from }) => from !== ODD).flatMap(({ from, to }) => [`${from}>${to}`, `${to}>${from}`]);
  return { ends: ends.length, broken: ends.filter((end) => !(last.get(end)?.connections && last.get(end)?.isSubscribed)) };
}

/**
 * Whether a Go peer held the dead connection beside a new one, and how many messages passed each way in the `millis` after the outage.
 * @param {View[]} views
 * @param {Outage} cut
 * @param {number} millis
 */
export function judgeCut(views, { node, peer, from, to }, millis) {
  const own = views.filter((view) => view.by === node && view.peer === peer);
  const after = own.filter((view) => view.millis > to && view.millis <= to + millis);
  const growth = (/** @type {"received" | "sent"} */ count) => (after.at(-1)?.[count] ?? 0) - (after[0]?.[count] ?? 0);
  return { wasUnseen: own.some((view) => view.millis > from && view.millis <= to && view.connections > 1), received: growth("received"), sent: growth("sent") };
}

/**
 * How often each errand of the odd peer came to each operator, still odd, and was passed on by it. An operator writes what it relays anew, so
 * only a way through Go peers alone counts. It passes on no message without an author: there, the way is enough.
 * @param {Line[]} lines
 * @param {string[]} operators
 * @param {Outage[]} outages
 */
export function judgeOddities(lines, operators, outages) {
  /** @type {Map<string, string>} */
  const sources = new Map();
  /** @type {Map<string, string[]>} */
  const forwarders = new Map();
  const relayed = new Set();
  for (const line of lines) {
    if (line.type === "accepted") sources.set(`${line.tag} ${line.by}`, line.peer);
    if (line.type === "accepted" || line.type === "copy") relayed.add(`${line.tag} ${line.peer}`);
    if (line.type === "forwarded" && !isPlanned(outages, line)) valueOrNew(forwarders, `${line.tag} ${line.peer}`, () => []).push(line.by);
  }
  /** @type {(tag: string, name: string) => boolean} */
  const hasItOdd = (tag, name) => {
    const way = new Set([name]);
    for (const one of way) way.add(sources.get(`${tag} ${one}`) ?? one);
    return way.has(ODD) && ![...way].some(isOperator);
  };
  const sent = lines.filter((line) => line.type === "odd");
  const errands = new Map(lines.filter((line) => line.type === "errand").map((line) => [`${line.oddity} ${line.route}`, line]));
  const counts = [...errands.values()].flatMap(({ oddity, route, isNameless }) =>
    operators.map((operator) => {
      const came = sent.filter(({ tag, to, ...line }) => line.oddity === oddity && line.route === route && (to.includes(operator) || forwarders.get(`${tag} ${operator}`)?.some((name) => hasItOdd(tag, name))));
      return { oddity, route, operator, came: came.length, taken: came.filter(({ tag }) => isNameless || relayed.has(`${tag} ${operator}`)).length };
    }),
  );
  return { sent: sent.length, counts, missing: counts.filter(({ taken }) => taken === 0) };
}
