// The counts of duties by slot: the newest at every look, older ones once, and their chart.
import { accounts } from "./accounts.mjs";
import { placeOfEpochs } from "./address.mjs";
import { ask } from "./answers.mjs";
import { chart } from "./chart.mjs";
import { put, say } from "./elements.mjs";
import { epochLength, epochOf, epochsIn, lengthOf, slotNow, startOf, validatorCount } from "./node.mjs";
import { lossOf, outageAround } from "./outage.mjs";
import { isLong, range } from "./range.mjs";
import { MOST_EPOCHS, dutyColumn, epochsToLoad, stretches } from "./trends.mjs";
import { NO_BLOCK, NO_PAYLOAD, failures, span } from "./words.mjs";
/** @import { Reason, Slot, Stretch } from "./types.d.ts" */

/** Epochs of the grid. */
export const RECENT = 4;
/** Slots that one request may span. */
export const SPAN = 64;
/** After a pause of more epochs, catching up costs more than beginning anew. */
const LONGEST_PAUSE = 8;

export const recorded = {
  /** Every slot from `first` to `last`. @type {Map<number, Slot>} */
  slots: new Map(),
  first: 0,
  last: -Infinity,
  /** @type {Record<string, Reason>} */
  reasons: {},
};

/** @param {number} from @param {number} to */
export function slotsIn(from, to) {
  const all = [];
  for (let slot = Math.max(from, recorded.first); slot <= Math.min(to, recorded.last); slot += 1) all.push(recorded.slots.get(slot));
  return all.filter((one) => one !== undefined);
}

export const recentSlots = () => slotsIn(startOf(RECENT), Infinity);

/** @param {number} from @param {number} to */
export async function askSlots(from, to) {
  const all = [];
  for (let start = from; start <= to; start += SPAN) all.push(...(await ask("slots", { from_slot: start, to_slot: Math.min(to, start + SPAN - 1) })).slots);
  return all;
}

/** @param {number} from @param {number} to */
async function load(from, to) {
  for (const one of await askSlots(from, to)) recorded.slots.set(one.slot, one);
}

/** Has the node explain its reasons, if one of these is new. @param {string[]} names */
export async function knowReasons(names) {
  if (names.some((name) => name !== NO_BLOCK && name !== NO_PAYLOAD && !(name in recorded.reasons))) recorded.reasons = (await ask("reasons")).reasons;
}

export async function lookAtSlots() {
  const [slot, start] = [slotNow(), startOf(RECENT)];
  const isNew = slot < recorded.last || recorded.last < startOf(LONGEST_PAUSE);
  if (isNew) Object.assign(recorded, { slots: new Map(), first: start, last: -Infinity });
  if (slot === 0) return;
  // a duty may end over an epoch after its slot
  await load(isNew ? start : Math.max(recorded.first, recorded.last - 2 * epochLength() + 2), slot);
  recorded.last = slot;
  for (; recorded.first < startOf(MOST_EPOCHS); recorded.first += 1) recorded.slots.delete(recorded.first);
  await knowReasons(failures(recentSlots()).map(({ reason }) => reason));
}

/** The first slot of the charts of duties. What came in while the page was open costs nothing more. */
export function historyStart() {
  const wanted = epochsIn(range().seconds);
  const affordable = startOf(epochsToLoad(wanted, validatorCount(), isLong()));
  return Math.max(startOf(wanted), Math.min(affordable, recorded.first));
}

/** What the charts of duties cover. */
export function historyWords() {
  const from = Math.max(historyStart(), recorded.first);
  const covered = `last ${span(lengthOf(slotNow() - from))}`;
  if (historyStart() < recorded.first) return `only the ${covered} so far`;
  return from > startOf(epochsIn(range().seconds)) ? `only the ${covered}` : `last ${range().words}`;
}

/** The stretches of epochs that have a column each, from the first record on. @param {number} most */
export function historyStretches(most) {
  const first = slotsIn(historyStart(), Infinity).find(({ epoch }) => epoch !== null);
  return first ? stretches(epochOf(first.slot), epochOf(recorded.last), most) : [];
}

/** @param {{ from: number, to: number }} epochs */
export const slotsOf = ({ from, to }) => slotsIn(from * epochLength(), (to + 1) * epochLength() - 1);

/** @param {number} epoch */
const lossAt = (epoch) => lossOf(slotsOf({ from: epoch, to: epoch }), accounts.at(epoch));

/** Where some epochs of the overview lead if they have lost duties. @param {Stretch} stretch */
export const placeOfOutage = (stretch) => placeOfEpochs(outageAround(stretch, lossAt));

function show() {
  const columns = historyStretches(32).map((epochs) => dutyColumn(epochs, slotsOf(epochs), epochOf(recorded.last)));
  say("history-range", slotNow() ? historyWords() : "");
  put("duties-chart", chart("duties", columns, { placeOf: placeOfEpochs, placeOfLoss: placeOfOutage }));
}

export async function lookAtHistory() {
  while (slotNow() > 0 && historyStart() < recorded.first) {
    show();
    const { slots, first } = recorded;
    const from = Math.max(historyStart(), first - 4 * SPAN);
    await load(from, first - 1);
    // unless all was begun anew meanwhile
    if (slots === recorded.slots) recorded.first = from;
  }
  show();
}
