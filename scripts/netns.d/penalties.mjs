// Penalties and disconnections, read from the operators' logs. `/v1/peers` has only the current score and state; the gossip library's log lines
// say what a score is made of, and the node's say why a peer that is back had left.
import { existsSync, readFileSync } from "node:fs";
import { countBy } from "../devnet.d/lib/maps.mjs";
import { operatorName } from "../devnet.d/network/setup/operators.mjs";
/** @import { Layout } from "../devnet.d/lib/layout.mjs" */

/** What to add to the log level to have these words. */
export const PENALTY_LOG = "libp2p_gossipsub::peer_score=debug,libp2p_gossipsub::gossip_promises=debug";

/** @typedef {"promise" | "behaviour" | "queue" | "other"} Kind */

/**
 * Kinds of penalty. `behaviour` counts all of its component (P7 of the score): promises, which are messages that a peer announced
 * and did not deliver in time, and meshes joined too early. A full send queue is logged, and has no weight in this network.
 * @type {[Kind, RegExp][]}
 */
const KINDS = [
  ["promise", /\[Penalty\] The peer broke the promise/],
  ["behaviour", /\[Penalty\] Behavioral penalty for peer .*\bcount=(\d+)/],
  ["queue", /\[Penalty\] Expired message penalty/],
  ["other", /\[Penalty\]/],
];

/**
 * A line that tells a penalty.
 * @typedef {{ millis: number, kind: Kind, count: number }} Penalty
 */

/**
 * @param {string} text
 * @returns {Penalty[]}
 */
export function penaltiesIn(text) {
  return text.split("\n").flatMap((line) => {
    for (const [kind, pattern] of KINDS) {
      const told = pattern.exec(line);
      if (told) return [{ millis: Date.parse(line.slice(0, line.indexOf(" "))), kind, count: Number(told[1] ?? 1) }];
    }
    return [];
  });
}

/**
 * How many of each kind there were from `since` on, and when the behaviour was found wanting: first and last, in Unix milliseconds.
 * @param {Penalty[]} penalties
 * @param {number} since
 */
export function sumPenalties(penalties, since) {
  /** @type {Record<Kind, number> & { first: number | null, last: number | null }} */
  const sum = { promise: 0, behaviour: 0, queue: 0, other: 0, first: null, last: null };
  for (const { millis, kind, count } of penalties) {
    if (millis < since) continue;
    sum[kind] += count;
    if (kind !== "behaviour") continue;
    sum.first = Math.min(sum.first ?? millis, millis);
    sum.last = Math.max(sum.last ?? millis, millis);
  }
  return sum;
}

/**
 * `zero` is the moment from which the times are told.
 * @param {ReturnType<typeof sumPenalties>} sum
 * @param {number} zero
 * @param {string} name
 */
export function describePenalties({ promise, behaviour, other, first, last }, zero, name) {
  /** @param {number} millis */
  const seconds = (millis) => `${((millis - zero) / 1000).toFixed(1)} s`;
  const when = first === null || last === null ? "" : `, ${seconds(first)} to ${seconds(last)} after ${name}`;
  return `penalties: ${behaviour} for behaviour (${promise} of them messages announced and not delivered)${when}, ${other} of another kind`;
}

const PARTING = /^(\S+) .* peer disconnected .*\breason=(\w+)/;
/** Ends of a connection that are nobody's judgement of a peer: the line or the other side, no answer, a stop. */
const BLAMELESS = ["Remote", "PingTimeout", "HandshakeTimeout", "Shutdown"];

/**
 * The end of a connection.
 * @typedef {{ millis: number, reason: string }} Parting
 */

/**
 * @param {string} text
 * @returns {Parting[]}
 */
export function partingsIn(text) {
  const found = text.split("\n").map((line) => PARTING.exec(line));
  return found.filter((each) => each !== null).map(([, time, reason]) => ({ millis: Date.parse(time), reason }));
}

/**
 * By reason, from `since` on.
 * @param {Parting[]} partings
 * @param {number} since
 */
export const sumPartings = (partings, since) => countBy(partings.filter(({ millis }) => millis >= since), ({ reason }) => reason);

/** @param {Map<string, number>} partings */
export const isBlameless = (partings) => [...partings.keys()].every((reason) => BLAMELESS.includes(reason));
/** @param {Map<string, number>} partings */
export const describePartings = (partings) => `connections ended since: ${[...partings].map(([reason, count]) => `${count} ${reason}`).join(", ") || "none"}`;

/**
 * All that the operators' logs tell.
 * @param {Layout} layout
 * @param {number[]} operators
 */
export function readLogs(layout, operators) {
  const files = operators.map((operator) => layout.log(operatorName(operator))).filter((file) => existsSync(file));
  const texts = files.map((file) => readFileSync(file, "utf8"));
  return { penalties: texts.flatMap(penaltiesIn), partings: texts.flatMap(partingsIn) };
}
