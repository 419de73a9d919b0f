// What follows from the faults alone, before anything runs: in which slots votes are possible, and what each operator must say of itself.
import { faulty } from "../../lib/plans.mjs";
import { inWindow, slotsOf } from "../../lib/window.mjs";
import { COMMITTEE } from "./days.mjs";
/** @import { Fault, Kind } from "../../network/stand-in.mjs" */

/** The stated delays, in slots. */
export const DELAYS = {
  /** From the beginning of a fault to "not ready", or to its note. */
  notice: 5,
  /** From its end to votes and "ready". */
  recovery: 5,
  /** More after a start or a step of the clock, for the search for a second copy. */
  search: 3,
  /** From a start to the first answer of the API. */
  answer: 3,
  /** More than `notice`, for a committee without a quorum. */
  quorum: 8,
};

/**
 * What a fault does to those it strikes. It `stops` their votes; they are not ready, with a `reason` that names it; or they stay ready, with a
 * `note`. Their peers hear nothing of them if they are `isSilent`, and they look for a second copy afterwards if it `isSearched`.
 * @typedef {{ stops?: boolean, reason?: RegExp, note?: RegExp, isSilent?: boolean, isSearched?: boolean }} Effect
 */

/** @type {Record<Kind, Effect>} */
export const EFFECTS = {
  down: { stops: true, isSilent: true, isSearched: true },
  "cannot-start": { stops: true, isSilent: true, isSearched: true },
  thin: {},
  unjustified: {},
  // Shares that are armed anew vote from the next epoch on.
  rebuilt: { stops: true, reason: /mark|floor|activated|next epoch/i },
  "finality-refused": {},
  "spare-optimistic": { note: /optimistic/i },
  optimistic: { stops: true, reason: /optimistic/i },
  "clock-ahead": { stops: true, reason: /clock/i, isSilent: true, isSearched: true },
  "forgotten-fallback": { note: /fork/i },
  "wrong-date": { note: /\bdates?\b/i },
  registration: {},
  "failed-writes": { stops: true, reason: /slashing protection database/i },
  "full-disk": { reason: /journal/i },
  "registry-unwritten": { stops: true, reason: /contract|registry/i },
  "post-refused": {},
  "validators-refused": { stops: true, reason: /beacon node.*validators|validators.*beacon node/i, isSilent: true, isSearched: true },
  starved: { stops: true, reason: /starved|overloaded|CPU/i },
};

const SPARE = faulty({ operators: COMMITTEE });

/**
 * The last slot in which a fault may still show.
 * @param {Fault} fault
 */
export function lastSlotOf({ kind, to }) {
  const { stops, reason, isSearched } = EFFECTS[kind];
  return to + (stops || reason ? DELAYS.recovery : 0) + (isSearched ? DELAYS.search : 0);
}

/** @type {(fault: Fault, slot: number) => boolean} */
const mayShow = (fault, slot) => inWindow({ from: fault.from, to: lastSlotOf(fault) }, slot);
/** @type {(fault: Fault, slot: number) => boolean} */
const mustShow = ({ kind, from, to, amount = from }, slot) => inWindow({ from: (kind === "forgotten-fallback" ? amount : from) + DELAYS.notice, to }, slot);
/** @type {(faults: Fault[]) => number} */
const countStruck = (faults) => COMMITTEE.filter((operator) => faults.some(({ operators }) => operators.includes(operator))).length;

/**
 * Whether a quorum is free of everything that stops votes, and has had its time to recover.
 * @param {Fault[]} faults
 * @param {number} slot
 */
export const isPossible = (faults, slot) => countStruck(faults.filter((fault) => EFFECTS[fault.kind].stops && mayShow(fault, slot))) <= SPARE;

/**
 * What an operator must say. Within a delay `isReady` is undefined. One of `reasons` must be named, and each of `notes`.
 * @typedef {{ isReady?: boolean, reasons?: RegExp[], notes?: RegExp[], mayBeDown?: boolean }} Expected
 */

/**
 * @param {Fault[]} faults
 * @param {number} operator
 * @param {number} slot
 * @returns {Expected}
 */
export function expectedOf(faults, operator, slot) {
  const own = faults.filter((fault) => fault.operators.includes(operator) && mayShow(fault, slot));
  const stops = own.filter(({ kind }) => kind === "down" || kind === "cannot-start");
  if (stops.length > 0) return { mayBeDown: stops.some(({ to }) => slot <= to + DELAYS.answer) };
  /** @type {(some: Fault[], what: "reason" | "note") => RegExp[]} */
  const patterns = (some, what) => some.flatMap(({ kind }) => EFFECTS[kind][what] ?? []);
  const shown = own.filter((fault) => mustShow(fault, slot));
  if (patterns(shown, "reason").length > 0) return { isReady: false, reasons: patterns(own, "reason") };
  if (patterns(own, "reason").length > 0) return {};
  if (COMMITTEE.includes(operator)) {
    /** @param {number} slots */
    const last = (slots) => [...slotsOf({ from: slot - slots, to: slot })];
    /** @param {number} each */
    const isUnheard = (each) => countStruck(faults.filter((fault) => EFFECTS[fault.kind].isSilent && inWindow(fault, each))) > SPARE;
    if (last(DELAYS.quorum + DELAYS.notice).every(isUnheard)) return { isReady: false, reasons: [/quorum/i] };
    if (!last(DELAYS.recovery).every((each) => isPossible(faults, each))) return {};
  }
  return { isReady: true, notes: patterns(shown, "note") };
}
