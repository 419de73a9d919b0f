// The rewards by epoch: the newest now and then, older ones once, and their sums for the chosen range.
import { Refusal, ask } from "./answers.mjs";
import { chart } from "./chart.mjs";
import { answer, say, tableRow } from "./elements.mjs";
import { epochLength, epochOf, epochsIn, slotNow } from "./node.mjs";
import { range } from "./range.mjs";
import { accountable, rewardColumn, rewardFindings, rewardWords, stretches, total } from "./trends.mjs";
/** @import { Epoch, RewardedBlock } from "./types.d.ts" */

/** Epochs after which the rewards of one are known. */
const DELAY = 2;
/** The newest epochs, which the node may still fetch, or fetch again after a reorg. */
const UNSETTLED = 10;
/** Epochs of one answer at most. */
const PART = 256;
/** Epochs that the page holds at most: over 30 days of the public networks. */
const MOST = 8192;

/** Every epoch from `first` to `last`. @type {Map<number, Epoch & { blocks: RewardedBlock[] }>} */
const held = new Map();
let [first, last, askedAt] = [Infinity, -Infinity, -Infinity];

/** The first of the epochs that cover so many seconds. @param {number} seconds */
export const firstEpochOf = (seconds) => Math.max(0, last - Math.min(MOST, epochsIn(seconds)) + 1);

/** What the page holds from an epoch on, oldest first. @param {number} from */
export function epochsFrom(from) {
  const all = [];
  for (let epoch = Math.max(from, first); epoch <= last; epoch += 1) all.push(held.get(epoch));
  return all.filter((one) => one !== undefined);
}

/** An answer that took the node too long has only the later epochs. @param {number} from @param {number} to @returns the first that it has */
async function load(from, to) {
  const { epochs, blocks } = await ask("rewards", { from_epoch: from, to_epoch: to });
  if (epochs.length === 0) throw new Refusal("the node is starting");
  for (const one of epochs) held.set(one.epoch, { ...one, blocks: blocks.filter(({ slot }) => epochOf(slot) === one.epoch) });
  return epochs[0].epoch;
}

/** Reads one part more. @param {number} down to this epoch @returns the epochs that it read; none if all are there */
export async function loadEarlier(down) {
  if (first <= down || last < 0) return [];
  const end = first;
  first = Math.min(first, await load(Math.max(down, end - PART), end - 1));
  return epochsFrom(first).filter(({ epoch }) => epoch < end);
}

async function loadNewest() {
  const [slot, newest] = [slotNow(), epochOf(slotNow()) - DELAY];
  // they change once an epoch, soon after its start
  const every = epochLength() / (held.get(last)?.is_pending ? 8 : 2);
  if (newest < 0 || (newest === last && slot - askedAt < every)) return;
  if (newest < last || newest - last > PART) {
    held.clear();
    [first, last] = [newest + 1, newest];
  } else {
    const from = Math.max(first, last - UNSETTLED + 1);
    for (let to = newest; to >= from; ) to = (await load(from, to)) - 1;
  }
  [last, askedAt] = [newest, slot];
  for (; first <= last - MOST; first += 1) held.delete(first);
}

const inRange = () => epochsFrom(firstEpochOf(range().seconds));

function show() {
  const asked = inRange();
  const { headline, summary, rows } = rewardWords(asked, asked.flatMap((one) => one.blocks));
  answer("rewards", "none", headline, rows.map((cells) => tableRow(cells)));
  say("rewards-summary", summary);
  const covered = `last ${range().words}${last >= 0 && first > firstEpochOf(range().seconds) ? ", reading more…" : ""}`;
  for (const id of ["rewards-range", "income-range"]) say(id, covered);
  const epochs = accountable(asked);
  const start = epochs[0]?.epoch ?? 0;
  const all = epochs.length ? stretches(start, start + epochs.length - 1, 32) : [];
  chart("rewards-chart", "% of the ideal", all.map((one) => rewardColumn(one, epochs.slice(one.from - start, one.to - start + 1))));
}

export async function lookAtRewards() {
  await loadNewest();
  while ((await loadEarlier(firstEpochOf(range().seconds))).length) show();
  show();
}

/** In gwei, within the range; none if that is not known. */
export const lostByOperator = () => total(inRange())?.lost_by_operator;

export const lossFindings = () => rewardFindings(epochsFrom(last - UNSETTLED));
