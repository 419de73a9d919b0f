// The last blocks with their value: from the rewards, and from the duty records until these are read.
import { accounts } from "./accounts.mjs";
import { link, slotLink, validatorLink } from "./address.mjs";
import { ask } from "./answers.mjs";
import { SHOWN, aside, byId, card, isOpen, make, namedRows, on, put, say, table } from "./elements.mjs";
import { epochLength, epochOf, secondsSince, timeOf } from "./node.mjs";
import { recordedRow, rewardedRow } from "./proposals.mjs";
import { range } from "./range.mjs";
import { recorded, slotsIn } from "./slots.mjs";
import { count, moment, plural, span } from "./words.mjs";
/** @import { BlockRow, Duty, RewardedBlock } from "./types.d.ts" */

/** Blocks that stand out before the list is opened. */
const LAST = 5;
/** Most operators propose less than a block a day, so a short range would be empty. In seconds. */
const LOOK_BACK = 7 * 24 * 3600;

/** The proposals of slots without rewards; `isSettled` once they cannot change. @type {Map<number, { duties: Duty[], isSettled: boolean }>} */
let records = new Map();
/** Whether looking back has reached the time before the node's records. */
let isAtBeginning = false;
/** Whether both the rewards and the records have been read: only then a list is all that there is. */
let isRead = false;

const epochs = () => accounts.epochsFrom(accounts.firstEpochOf(Math.max(LOOK_BACK, range().seconds)));

const rewardedEpochs = () => new Set(epochs().flatMap(({ epoch, sums }) => (sums ? [epoch] : [])));

export async function lookAtProposals() {
  const read = rewardedEpochs();
  const wanted = slotsIn(0, Infinity).filter(({ slot, proposals }) => proposals && !read.has(epochOf(slot)));
  /** @type {typeof records} */
  const fresh = new Map();
  for (const { slot } of wanted.slice(-SHOWN)) {
    const before = records.get(slot);
    const duties = before?.isSettled ? before.duties : (await ask("duties", { from_slot: slot, to_slot: slot, role: "proposer" })).duties;
    // whether a block stayed in the chain is noted an epoch after its slot
    fresh.set(slot, { duties, isSettled: recorded.last > slot + epochLength() + 2 });
  }
  records = fresh;
}

function rows() {
  const read = rewardedEpochs();
  const newer = [...records].flatMap(([slot, { duties }]) => (read.has(epochOf(slot)) ? [] : duties.map(recordedRow)));
  return [...epochs().flatMap(({ blocks }) => blocks.map(rewardedRow)), ...newer].sort((a, b) => b.slot - a.slot);
}

const COLUMNS = ["When", "Slot", "Validator", "Outcome", "MEV and fees", "Reward"];

/** @param {BlockRow} row */
function blockRow({ slot, validator, level, outcome, value, reward }) {
  const age = secondsSince(slot);
  const when = make("span", { title: moment(timeOf(slot)) }, age < 24 * 3600 ? `${span(age)} ago` : moment(timeOf(slot)));
  return { cells: [when, slotLink(slot), validatorLink(validator), level === "bad" ? link({ slot }, outcome) : outcome, value, reward], level };
}

/** @param {BlockRow[]} all */
export const blockTable = (all) => table(COLUMNS, all.map(blockRow));

/** @param {number} number of all blocks @param {number} shown */
const restWords = (number, shown) => (number > shown ? `and ${count(number - shown)} more: see \`capstan rewards --by block\`` : "");

/** The blocks of a view, if it has any. @param {RewardedBlock[]} blocks oldest first */
export function blocksCard(blocks) {
  const shown = blocks.slice(-SHOWN).toReversed().map(rewardedRow);
  return shown.length ? [card("view-blocks", "Blocks", { width: "whole" }, blockTable(shown), aside(restWords(blocks.length, SHOWN)))] : [];
}

/** @param {BlockRow[]} all */
function summary(all) {
  const known = epochs().find(({ sums }) => sums);
  const empty = all.filter(({ isWithoutPayload }) => isWithoutPayload).length;
  const missed = all.filter(({ level }) => level === "bad").length - empty;
  const lost = `${missed ? `, ${count(missed)} missed` : ""}${empty ? `, ${count(empty)} without payload` : ""}`;
  if (!isRead) return all.length ? `${plural(all.length, "proposal")}${lost}; there may be more.` : "Not known.";
  const since = known ? ` on record since ${moment(timeOf(known.epoch * epochLength()))}` : "";
  return all.length ? `${plural(all.length, "proposal")}${since}${lost}.` : known ? `No proposal${since}.` : "None on record.";
}

export function showBlocks() {
  const all = rows();
  say("blocks-summary", summary(all));
  put("blocks-table", all.length ? namedRows(COLUMNS, all.slice(0, LAST).map(blockRow)) : []);
  byId("blocks-more").hidden = all.length <= LAST;
  if (!isOpen("blocks")) return;
  put("blocks-all", namedRows(COLUMNS, all.slice(LAST, LAST + SHOWN).map(blockRow)));
  say("blocks-rest", restWords(all.length, LAST + SHOWN));
}

export async function lookAtBlocks() {
  isRead = true;
  while (!isAtBeginning && rows().length < LAST) {
    showBlocks();
    const more = await accounts.loadEarlier(accounts.firstEpochOf(LOOK_BACK));
    if (more.length === 0) break;
    isAtBeginning = more.every(({ sums }) => !sums);
  }
  showBlocks();
}

on("blocks-more", "toggle", showBlocks);
