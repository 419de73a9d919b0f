// The bad days: which faults each is made of, whom they strike and when.
import { range } from "../../lib/plans.mjs";
import { inWindow } from "../../lib/window.mjs";
import { isOfTheDisk } from "../../network/host.mjs";
/** @import { Fault, Kind } from "../../network/stand-in.mjs" */

/** Of the mainnet preset, whatever the preset of the program that reads this. */
export const EPOCH_SLOTS = 32;
/** That of the public networks, in blocks. */
export const FOLLOW_DISTANCE = 8;
/** It has no validators, and all others learn of each other through it. */
export const BOOTNODE = 1;
export const COMMITTEE = range({ first: 2, last: 5 });

/** What `CAPSTAN_BAD_NUMBERS` may set: the default, the least and the most. */
export const NUMBERS = {
  proof_slots: [24, 20, 320],
  block_every: [5, 2, 16],
  finality_refused_slots: [6, 4, 64],
  optimistic_slots: [14, 8, 320],
  clock_seconds: [3_600, 60, 1_000_000],
  clock_slots: [10, 2, 320],
  date_seconds: [20, 5, 1_000_000],
  failed_write_slots: [2, 1, 320],
  full_disk_slots: [16, 8, 320],
  unknown_slots: [14, 10, 320],
  starved_slots: [14, 8, 320],
};

/** @typedef {Record<keyof typeof NUMBERS, number>} Numbers */

/**
 * A day begins in slot `from`. It strikes `first`, or `second` too; `blockEvery` is 1 unless the chain is thin on that day.
 * @typedef {{ from: number, first: number, second: number, numbers: Numbers, blockEvery: number }} Setting
 */

/** The place in its epoch at which registries are rebuilt: the shares are armed in the same epoch, and little of it is lost. */
const REBUILD_PLACE = 20;
/** Between two restarts, so that the first operator is back. */
const RESTART_SLOTS = 9;
/** For a node to take note of a change of its beacon nodes. */
const LEAD_SLOTS = 6;
/** A registry that cannot be written is too old after an epoch, less the follow distance and a margin. */
const UNWRITTEN_SLOTS = EPOCH_SLOTS - FOLLOW_DISTANCE - 4;

/** @type {(kind: Kind, operators: number[], from: number, slots: number, amount?: number) => Fault} */
const passing = (kind, operators, from, slots, amount) => ({ kind, operators, from, to: from + slots - 1, amount });
/** @type {typeof passing} */
const lasting = (...fault) => ({ ...passing(...fault), isLasting: true });
/** @type {(operators: number[], slot: number) => Fault} */
const restart = (operators, slot) => passing("down", operators, slot, 1);
/** @type {(setting: Setting) => Fault[]} */
const restartsInTurn = ({ from, first, second }) => [restart([first], from + 1), restart([second], from + 1 + RESTART_SLOTS)];
/** @type {(slot: number, place: number) => number} the first slot from `slot` on with that place in its epoch */
const nextAt = (slot, place) => slot + ((place - (slot % EPOCH_SLOTS) + EPOCH_SLOTS) % EPOCH_SLOTS);

/** @type {Record<string, (setting: Setting) => Fault[]>} */
export const DAYS = {
  "thin-chain": ({ from, blockEvery }) => [lasting("thin", [], from, FOLLOW_DISTANCE * blockEvery, blockEvery)],
  "no-justification": ({ from, first, second, numbers }) => {
    // Only from epoch 2 on can the justified epoch be older than the previous one.
    const rebuilt = nextAt(Math.max(from, 2 * EPOCH_SLOTS), REBUILD_PLACE);
    const previousEpoch = rebuilt - REBUILD_PLACE - EPOCH_SLOTS;
    return [
      lasting("unjustified", [], previousEpoch, 2 * EPOCH_SLOTS),
      restart([first, second], rebuilt),
      passing("rebuilt", [first, second], rebuilt, EPOCH_SLOTS - REBUILD_PLACE),
      passing("finality-refused", [first, second], rebuilt, numbers.finality_refused_slots),
    ];
  },
  "spare-optimistic": ({ from, first, second }) => [lasting("spare-optimistic", [first, second], from, 2)],
  "only-optimistic": ({ from, first, numbers }) => [passing("optimistic", [first], from, numbers.optimistic_slots)],
  "clock-ahead": ({ from, first, numbers, blockEvery }) => [passing("clock-ahead", [first], from + 2 * blockEvery, numbers.clock_slots, numbers.clock_seconds)],
  "bootnodes-down": (setting) => [lasting("down", [BOOTNODE], setting.from, 1), ...restartsInTurn(setting)],
  "forgotten-fallback": ({ from, first, second }) => {
    const fork = nextAt(from + LEAD_SLOTS, 0);
    return [lasting("forgotten-fallback", [first, second], from, fork - from, fork)];
  },
  "wrong-date": ({ from, first, second, numbers, blockEvery }) => [
    // A node that has seen right dates takes earlier ones for those of a cache, so it is started on the wrong ones.
    restart([first, second], from),
    // A registry that stands still at the registration is too old an epoch after it.
    lasting("wrong-date", [first, second], from, RESTART_SLOTS + Math.max(EPOCH_SLOTS, (FOLLOW_DISTANCE + 1) * blockEvery), numbers.date_seconds),
    // The commands take some slots, and the transaction waits for a block.
    passing("registration", [], from + RESTART_SLOTS, LEAD_SLOTS + blockEvery),
  ],
  "failed-writes": ({ from, first, second, numbers }) => [passing("failed-writes", [first, second], from, numbers.failed_write_slots)],
  "full-disk": ({ from, first, second, numbers: { full_disk_slots: slots } }) => [
    passing("full-disk", [first, second], from, slots),
    ...(slots > UNWRITTEN_SLOTS ? [passing("registry-unwritten", [first, second], from + UNWRITTEN_SLOTS, slots - UNWRITTEN_SLOTS)] : []),
  ],
  "post-refused": (setting) => [lasting("post-refused", [setting.first, setting.second], setting.from, 1), ...restartsInTurn(setting)],
  "validators-refused": ({ from, first, numbers }) => [restart([first], from), passing("validators-refused", [first], from, numbers.unknown_slots)],
  starved: ({ from, first, numbers }) => [passing("starved", [first], from, numbers.starved_slots)],
};

/**
 * What days at once add to each other: a node that is started on a disk that takes no writes cannot open its registry, and ends with code 1 until it can.
 * @param {Fault[]} faults
 * @returns {Fault[]}
 */
export function failedStarts(faults) {
  return faults.filter(isOfTheDisk).flatMap((disk) =>
    faults
      .filter(({ kind, to }) => kind === "down" && inWindow(disk, to + 1))
      .map(({ operators, to }) => passing("cannot-start", operators.filter((operator) => disk.operators.includes(operator)), to + 1, disk.to - to + 1))
      .filter(({ operators }) => operators.length > 0),
  );
}

/** Every day once, two pairs among them, in an order that waits little for the beginnings of epochs. */
export const DEFAULT_DAYS =
  "validators-refused,forgotten-fallback,bootnodes-down+post-refused,only-optimistic,starved,no-justification,spare-optimistic,failed-writes,wrong-date,full-disk,thin-chain+clock-ahead";
