// Penalties and disconnections. `/v1/peers` has only the current score and state; the operators' logs also tell of a peer that has left, or is back.
import { existsSync, readFileSync } from "node:fs";
import { countBy } from "../devnet.d/lib/maps.mjs";
import { operatorName } from "../devnet.d/network/setup/operators.mjs";
/** @import { Layout } from "../devnet.d/lib/layout.mjs" */

const REJECTION = /^(\S+) .* a message was rejected /gm;

/**
 * When messages were rejected, in Unix milliseconds.
 * @param {string} text
 */
export const rejectionsIn = (text) => [...text.matchAll(REJECTION)].map(([, time]) => Date.parse(time));

/**
 * How many messages cost their forwarders score: those rejected from `since` on, and all with a gossipsub signature, which are counted but not logged.
 * The router's only other penalties are for behaviour, such as broken promises, and for a shared address, which no operator has here.
 * @param {{ rejections: number[], dropped: Map<string, number> }} seen
 * @param {number} since
 */
export const countInvalid = ({ rejections, dropped }, since) => rejections.filter((millis) => millis >= since).length + (dropped.get("network_signature_present") ?? 0);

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
  return { rejections: texts.flatMap(rejectionsIn), partings: texts.flatMap(partingsIn) };
}
