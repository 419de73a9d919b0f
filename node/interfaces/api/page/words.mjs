// Numbers, times, slots, peers and validators as people read them. Nothing here touches the page.
/** @import { Counts, Level, Peer, Slot, Stretch } from "./types.d.ts" */

const format = new Intl.NumberFormat("en");

/** An amount or a block. Slots, epochs, operators and validators are written as commands and logs have them. @param {number | null | undefined} number */
export const count = (number) => (number == null ? "unknown" : format.format(number));

/** @param {number} number @param {string} one @param {string} [many] */
export const plural = (number, one, many = `${one}s`) => `${count(number)} ${number === 1 ? one : many}`;

/** `1`, `1 and 2`, `1, 2 and 3`. @param {(string | number)[]} items */
export const list = (items) => (items.length < 2 ? items.join("") : `${items.slice(0, -1).join(", ")} and ${items.at(-1)}`);

/** @type {Record<string, string>} */
let names = {};

/** From now on operators are called so. @param {Record<string, string>} byId */
export function useNames(byId) {
  names = byId;
}

/** `7 (Alice)`, or `7`: the id is what commands and logs have. @param {number | string} id */
export const nameOf = (id) => (names[id] ? `${id} (${names[id]})` : String(id));

/** @param {(number | string)[]} ids */
export const operators = (ids) => `operator${ids.length === 1 ? "" : "s"} ${list(ids.map(nameOf))}`;

/** @param {number} micros */
export const seconds = (micros) => `${(micros / 1e6).toFixed(micros < 1e7 ? 2 : 0)} s`;

/** A length of time in its one or two largest units. @param {number} length in seconds */
export function span(length) {
  const whole = Math.max(0, Math.round(length));
  if (whole < 120) return `${whole} s`;
  const minutes = Math.round(whole / 60);
  if (minutes < 120) return `${minutes} min`;
  const hours = Math.floor(minutes / 60);
  return hours < 48 ? `${hours} h${minutes % 60 ? ` ${minutes % 60} min` : ""}` : `${Math.round(hours / 24)} days`;
}

/** Names of the interface as words. @param {string} name */
export const plain = (name) => name.replaceAll("_", " ");

/** Keys and hashes by both ends, wherever they stand in a text. @param {string} text */
export const short = (text) => text.replace(/0x[0-9a-f]{40,}/gi, (hex) => `${hex.slice(0, 8)}…${hex.slice(-4)}`);

/** A name of the interface at its start becomes words, and a setting stays as it is written. @param {string} text */
export function sentence(text) {
  if (/^[a-z0-9]+\.[a-z]/.test(text)) return text;
  return text.replace(/^\w+/, (word) => word.charAt(0).toUpperCase() + plain(word.slice(1)));
}

/** In the reader's time zone. @param {number} millis since 1970 @param {"short" | "medium"} [timeStyle] */
export const clock = (millis, timeStyle = "short") => new Date(millis).toLocaleTimeString("en-GB", { timeStyle });

/** @param {number} millis since 1970 */
export const day = (millis) => new Date(millis).toLocaleDateString("en-GB", { day: "numeric", month: "short" });

/** @param {number} millis since 1970 */
export const moment = (millis) => `${day(millis)} ${clock(millis)}`;

/** In the units of `df -h`, rounded down. @param {number} amount */
export function bytes(amount) {
  const power = Math.min(4, Math.floor(Math.log2(Math.max(1, amount)) / 10));
  const value = amount / 1024 ** power;
  return `${value < 10 ? Math.floor(value * 10) / 10 : Math.floor(value)} ${["B", "KiB", "MiB", "GiB", "TiB"][power]}`;
}

/** @type {Level[]} */
const WORST_FIRST = ["bad", "watch", "good", "none"];

/** @param {{ level: Level }} a @param {{ level: Level }} b */
export const worstFirst = (a, b) => WORST_FIRST.indexOf(a.level) - WORST_FIRST.indexOf(b.level);

/** @param {{ level: Level }} one */
export const isWeak = ({ level }) => level === "bad" || level === "watch";

// --- Slots

/** @param {Stretch} stretch */
export const epochWords = ({ from, to }) => (from === to ? `epoch ${from}` : `epochs ${from} to ${to}`);

/** Stands among the reasons for duties that were submitted in vain. */
export const NO_BLOCK = "reached_no_block";
/** The same for blocks that are in the chain without their payloads. */
export const NO_PAYLOAD = "block_without_payload";

/** The duties that failed, reached no block or lost their payload. @param {Counts | undefined} slot */
export const lostIn = (slot) => (slot?.failed ?? 0) + (slot?.not_included ?? 0) + (slot?.without_payload ?? 0);

/** @param {Counts | undefined} slot @returns {"failed" | "running" | "submitted" | "idle"} */
export const slotState = (slot) => (lostIn(slot) ? "failed" : slot?.running ? "running" : slot?.submitted ? "submitted" : "idle");

/** @param {Counts | undefined} slot */
export function slotWords(slot) {
  const parts = /** @type {const} */ (["failed", "running", "submitted"]).flatMap((state) => (slot?.[state] ? `${count(slot[state])} ${state}` : []));
  return `${parts.join(", ") || "no duty recorded"}${slot?.not_included ? `, of which ${count(slot.not_included)} reached no block` : ""}${slot?.without_payload ? `, ${count(slot.without_payload)} without payload` : ""}`;
}

/** Why duties failed, the most frequent reason first, each with its slots, the newest first. @param {Slot[]} slots */
export function failures(slots) {
  /** @type {Map<string, { reason: string, count: number, slots: number[] }>} */
  const all = new Map();
  for (const { slot, reasons, not_included: absent, without_payload: empty } of slots.toSorted((a, b) => b.slot - a.slot)) {
    for (const [reason, times] of Object.entries({ ...reasons, ...(absent ? { [NO_BLOCK]: absent } : {}), ...(empty ? { [NO_PAYLOAD]: empty } : {}) })) {
      const one = all.get(reason) ?? { reason, count: 0, slots: [] };
      all.set(reason, { reason, count: one.count + times, slots: [...one.slots, slot] });
    }
  }
  return [...all.values()].sort((a, b) => b.count - a.count);
}

/** @param {Slot[]} slots */
export function sum(slots) {
  const total = { submitted: 0, failed: 0, running: 0, not_included: 0, without_payload: 0 };
  for (const slot of slots) for (const state of /** @type {const} */ (["submitted", "failed", "running", "not_included", "without_payload"])) total[state] += slot[state] ?? 0;
  return total;
}

// --- Peers

/** Partings that are the peer's fault; the others happen to everybody, as most nodes that are met belong elsewhere. */
const FAULTS = ["bad_score", "flooding"];

/** What is wrong with a peer, or nothing. @param {Peer} peer */
export function peerFault({ state, score, rejected, last_rejection }) {
  const parts = [];
  const [, reason] = state.split("disconnected: ");
  if (FAULTS.includes(reason)) parts.push(`disconnected for ${plain(reason)}`);
  if (rejected) parts.push(`${plural(rejected, "message")} rejected${last_rejection ? `, the last for ${plain(last_rejection)}` : ""}`);
  if ((score ?? 0) < 0 && reason === undefined) parts.push(`score ${count(Math.round(score ?? 0))}`);
  return parts.join("; ");
}

/** @param {Peer[]} peers */
export function peerSummary(peers) {
  const connected = peers.filter((peer) => peer.state === "connected");
  const inbound = connected.filter((peer) => peer.direction === "inbound").length;
  return connected.length === 0 ? "None connected." : `${count(connected.length)} connected: ${inbound} in, ${connected.length - inbound} out.`;
}

// --- Validators

/** States that only somebody's action changes come first. */
export const BAD_STATES = ["share_unusable", "liquidated"];

/** @param {Record<string, number>} byState @returns {[string, number][]} */
export function statesInUse(byState) {
  /** @param {string} state */
  const rank = (state) => (BAD_STATES.includes(state) ? 0 : state === "ready" ? 1 : 2);
  return Object.entries(byState)
    .filter(([, number]) => number > 0)
    .sort(([a], [b]) => rank(a) - rank(b));
}
