// From the settings to the slots of every day and fault, and to the network that they need.
import { createHash } from "node:crypto";
import { inWindow, slotsOf } from "../../lib/window.mjs";
import { BOOTNODE, COMMITTEE, DAYS, DEFAULT_DAYS, EPOCH_SLOTS, FOLLOW_DISTANCE, NUMBERS, failedStarts } from "./days.mjs";
import { EFFECTS, lastSlotOf } from "./expected.mjs";
/** @import { Plan } from "../../lib/types.mjs" */
/** @import { Fault } from "../../network/stand-in.mjs" */
/** @import { Numbers } from "./days.mjs" */

/** The committee's validators: two votes a slot. Those that are registered later follow them. */
export const OWN_VALIDATORS = 64;
/** So many that the chain lives without the committee, and that half of its validators have one seat in the sync committee. */
const ALL_VALIDATORS = 1_024;
/** Nobody votes in epoch 0, and the first slots after it show that all is well. */
const FIRST_DAY = EPOCH_SLOTS + 4;
/** While a spare node is optimistic, one block in so many is the invalid one: the healthy node has none then. */
const INVALID_EVERY = 3;

/**
 * A day, or several at once, in the slots `from` to `to`. Its faults have ended or done their harm by `proofFrom`.
 * @typedef {{ name: string, from: number, to: number, proofFrom: number, faults: Fault[] }} Day
 */

/** @typedef {{ days: Day[], faults: Fault[], from: number, to: number }} Schedule */

/** @param {string} text */
function readNumbers(text) {
  const limits = new Map(Object.entries(NUMBERS));
  const numbers = Object.fromEntries([...limits].map(([name, [usual]]) => [name, usual]));
  for (const pair of text.split(",").filter(Boolean)) {
    const [name, value = ""] = pair.trim().split("=");
    const [, least, most] = limits.get(name) ?? [];
    if (least === undefined) throw new Error(`CAPSTAN_BAD_NUMBERS has ${name}: there are ${[...limits.keys()].join(", ")}`);
    if (!/^\d+$/.test(value) || Number(value) < least || Number(value) > most) throw new Error(`CAPSTAN_BAD_NUMBERS has ${pair}: it must be a whole number from ${least} to ${most}`);
    numbers[name] = Number(value);
  }
  return /** @type {Numbers} */ (numbers);
}

/** @param {string} text */
function readDays(text) {
  const days = text.split(",").map((day) => day.split("+").map((name) => name.trim()));
  const unknown = days.flat().find((name) => !Object.hasOwn(DAYS, name));
  if (unknown !== undefined) throw new Error(`CAPSTAN_BAD_DAYS has "${unknown}": there are ${Object.keys(DAYS).join(", ")}`);
  if (days.flat().filter((name) => name === "forgotten-fallback").length > 1) throw new Error("CAPSTAN_BAD_DAYS has forgotten-fallback twice: the chain has one fork");
  if (days.some((names) => new Set(names).size < names.length)) throw new Error("CAPSTAN_BAD_DAYS has a day at once with itself");
  return days;
}

/**
 * In an order that the seed and the purpose decide; as they are without a seed.
 * @template T
 * @param {T[]} items
 * @param {string | undefined} seed
 * @param {string} purpose
 */
function shuffled(items, seed, purpose) {
  if (!seed) return items;
  const lots = items.map((item, at) => ({ item, lot: createHash("sha256").update(`${seed}/${purpose}/${at}`).digest().readUInt32BE() }));
  return lots.sort((a, b) => a.lot - b.lot).map(({ item }) => item);
}

/**
 * Every day ends with slots in which there is no quorum without those that it struck: if that was one operator, a healthy one is away.
 * @param {string[]} names
 * @param {{ from: number, cast: number[], numbers: Numbers }} input
 * @returns {Day}
 */
function dayOf(names, { from, cast: [first, second, away], numbers }) {
  const blockEvery = names.includes("thin-chain") ? numbers.block_every : 1;
  const planned = names.flatMap((name) => DAYS[name]({ from, first, second, numbers, blockEvery }));
  planned.push(...failedStarts(planned));
  const proofFrom = 1 + Math.max(...planned.map(lastSlotOf));
  const end = proofFrom + numbers.proof_slots - 1;
  const faults = planned.map((fault) => (fault.isLasting ? { ...fault, to: end } : fault));
  if (faults.some(({ kind, operators }) => kind !== "down" && operators.length === 1)) faults.push({ kind: "down", operators: [away], from: proofFrom, to: end });
  const ends = faults.filter(({ kind }) => EFFECTS[kind].stops).map(lastSlotOf);
  // Two slots for what was changed to be changed back.
  return { name: names.join("+"), from, to: Math.max(end + 2, ...ends), proofFrom, faults };
}

/**
 * @param {Record<string, string | undefined>} [env]
 * @returns {Schedule}
 */
export function readSchedule({ CAPSTAN_BAD_DAYS: chosen, CAPSTAN_BAD_NUMBERS: set = "", CAPSTAN_BAD_SEED: seed } = process.env) {
  const numbers = readNumbers(set);
  /** @type {Day[]} */
  const days = [];
  let from = FIRST_DAY;
  for (const names of shuffled(readDays(chosen || DEFAULT_DAYS), seed, "days")) {
    const day = dayOf(names, { from, cast: shuffled(COMMITTEE, seed, `cast ${days.length}`), numbers });
    days.push(day);
    from = day.to + 1;
  }
  return { days, faults: days.flatMap(({ faults }) => faults), from: FIRST_DAY, to: from - 1 };
}

/**
 * The validators that are registered on the way, each with the first slot in which it may vote: a whole epoch passes first.
 * @param {Fault[]} faults
 */
export const joinersOf = (faults) =>
  faults.filter(({ kind }) => kind === "registration").map((fault, at) => ({ fault, validator: OWN_VALIDATORS + at, votesFrom: (Math.floor(fault.to / EPOCH_SLOTS) + 2) * EPOCH_SLOTS }));

/**
 * The slots whose blocks the beacon node loses.
 * @param {Fault[]} faults
 */
export function lostSlots(faults) {
  const thin = faults.filter(({ kind }) => kind === "thin");
  const invalid = faults.filter(({ kind }) => kind === "spare-optimistic").flatMap((fault) => [...slotsOf(fault)].filter((slot) => slot % INVALID_EVERY === 0));
  return [
    ...thin.flatMap(({ from, to, amount = 1 }) => [...slotsOf({ from, to })].filter((slot) => (slot - from + 1) % amount !== 0)),
    ...invalid.filter((slot) => !thin.some((fault) => inWindow(fault, slot))),
  ];
}

/**
 * The operators have the default guards and the follow distance of the public networks.
 * @param {Schedule} schedule
 * @returns {Plan}
 */
export function planOf({ faults }) {
  const fork = faults.find(({ kind }) => kind === "forgotten-fallback")?.amount ?? 0;
  return {
    name: "bad-days",
    preset: "mainnet",
    followDistance: FOLLOW_DISTANCE,
    operators: [BOOTNODE, ...COMMITTEE],
    validators: ALL_VALIDATORS,
    helper: { first: OWN_VALIDATORS + joinersOf(faults).length, last: ALL_VALIDATORS - 1 },
    helperOmits: { sync: true, votes: faults.filter(({ kind }) => kind === "unjustified").map(({ from, to }) => ({ from, to })) },
    clusters: [{ account: 6, operators: COMMITTEE, first: 0, last: OWN_VALIDATORS - 1 }],
    beacons: ["beacon"],
    forks: { fulu: fork / EPOCH_SLOTS, boole: 1 },
    shardCommitteePeriod: 64,
  };
}
