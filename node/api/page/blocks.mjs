// The last blocks with their value: from the rewards, and from the duty records until these are read.
import { ask } from "./answers.mjs";
import { SHOWN, byId, isOpen, make, on, put, say, tableRow } from "./elements.mjs";
import { epochLength, epochOf, lengthOf, slotNow, timeOf } from "./node.mjs";
import { recordedRow, rewardedRow } from "./proposals.mjs";
import { range } from "./range.mjs";
import { epochsFrom, firstEpochOf, loadEarlier } from "./rewards.mjs";
import { recorded, slotsIn } from "./slots.mjs";
import { count, moment, plural, span } from "./words.mjs";
/** @import { BlockRow, Duty } from "./types.d.ts" */

/** Blocks that stand out before the list is opened. */
const LAST = 5;
/** Most operators propose less than a block a day, so a short range would be empty. In seconds. */
const LOOK_BACK = 7 * 24 * 3600;

/** The proposals of slots without rewards; `isSettled` once they cannot change. @type {Map<number, { duties: Duty[], isSettled: boolean }>} */
let records = new Map();
/** Whether looking back has reached the time before the node's records. */
let isAtBeginning = false;

const epochs = () => epochsFrom(firstEpochOf(Math.max(LOOK_BACK, range().seconds)));

async function loadRecords() {
  const read = new Set(epochs().flatMap(({ epoch, sums }) => (sums ? [epoch] : [])));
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

const rows = () =>
  [...epochs().flatMap(({ blocks }) => blocks.map(rewardedRow)), ...[...records.values()].flatMap(({ duties }) => duties.map(recordedRow))].sort((a, b) => b.slot - a.slot);

/** @param {BlockRow} row */
function blockRow({ slot, validator, level, outcome, value, reward }) {
  const age = lengthOf(slotNow() - slot);
  const when = make("span", { title: moment(timeOf(slot)) }, age < 24 * 3600 ? `${span(age)} ago` : moment(timeOf(slot)));
  return tableRow([when, String(slot), String(validator), outcome, value, reward], level);
}

function show() {
  const [all, known] = [rows(), epochs().find(({ sums }) => sums)];
  const head = () => tableRow(["When", "Slot", "Validator", "Outcome", "MEV and fees", "Reward"], "none", "th");
  const missed = all.filter(({ level }) => level === "bad").length;
  const since = known ? ` on record since ${moment(timeOf(known.epoch * epochLength()))}` : "";
  say("blocks-summary", all.length ? `${plural(all.length, "proposal")}${since}${missed ? `, ${count(missed)} missed` : ""}.` : known ? `No proposal${since}.` : "None on record.");
  put("blocks-table", all.length ? [head(), ...all.slice(0, LAST).map(blockRow)] : []);
  byId("blocks-more").hidden = all.length <= LAST;
  if (!isOpen("blocks")) return;
  put("blocks-all", [head(), ...all.slice(LAST, LAST + SHOWN).map(blockRow)]);
  say("blocks-rest", all.length > LAST + SHOWN ? `and ${count(all.length - LAST - SHOWN)} more: see capstan rewards --by block` : "");
}

export async function lookAtBlocks() {
  await loadRecords();
  while (!isAtBeginning && rows().length < LAST) {
    show();
    const more = await loadEarlier(firstEpochOf(LOOK_BACK));
    if (more.length === 0) break;
    isAtBeginning = more.every(({ sums }) => !sums);
  }
  show();
}

on("blocks-more", "toggle", show);
