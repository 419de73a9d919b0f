// What the charts and the rewards say, as numbers and words. Everything here is pure.
import { count, plain, plural, span, sum } from "./words.mjs";
/** @import { Column, Finding, Rewards, Slot } from "./types.d.ts" */

/** Epochs of the charts. The node reads every record of the slots that are asked for, so one with many validators is asked for the eight epochs that it has in memory. */
export const EPOCHS = 16;
/** @param {number} validators */
export const epochsToLoad = (validators) => (validators > 1000 ? 8 : EPOCHS);

/** A round number that an axis ends at, and whose half is round too. @param {number} most */
export function axisEnd(most) {
  const unit = 10 ** Math.floor(Math.log10(Math.max(most, 2) - 1e-9));
  return unit * ([2, 4, 6, 8].find((step) => step * unit >= most) ?? 10);
}

/** Rounded down: 100 % means that nothing is missing. @param {number} part @param {number} whole */
export const percent = (part, whole) => `${Math.floor((1000 * part) / whole) / 10} %`;

/** @param {number} gwei */
export const eth = (gwei) => `${gwei > 0 && gwei < 1000 ? "<0.000001" : gwei && (gwei / 1e9).toFixed(Math.abs(gwei) < 1e8 ? 6 : 4)} ETH`;

/** An epoch without records is not known: the node may have been off. @param {number} epoch @param {Slot[]} slots @returns {Column} */
export function dutyColumn(epoch, slots) {
  const { submitted, failed } = sum(slots);
  return submitted + failed ? { epoch, values: [submitted, failed], text: `${count(submitted)} submitted, ${count(failed)} failed` } : { epoch };
}

/** @param {number} epoch @param {number[]} times in milliseconds @returns {Column} */
export function latencyColumn(epoch, times) {
  const sorted = times.toSorted((a, b) => a - b);
  const last = sorted.length - 1;
  if (last < 0) return { epoch };
  const median = Math.round((sorted[last >> 1] + sorted[(last + 1) >> 1]) / 2);
  return { epoch, values: [median, sorted[last]], text: `median ${count(median)} ms, slowest ${count(sorted[last])} ms, ${plural(last + 1, "sample")}` };
}

/** In percent of the ideal, since one block is worth thousands of attestations. An epoch that is known in part is not drawn. @param {Rewards["epochs"][number]} one @returns {Column} */
export function rewardColumn({ epoch, sums }) {
  if (!sums?.gwei || sums.unknown) return { epoch };
  const { earned, ideal } = sums.gwei;
  const lost = earned >= ideal ? 0 : earned > 0 ? 100 - (100 * earned) / ideal : 100;
  return { epoch, values: [100 - lost, lost], text: `${eth(earned)} earned, ${eth(ideal - earned)} lost` };
}

/** An outage of this node leaves no failed duties, only a loss. @param {Rewards | null} rewards @returns {Finding[]} */
export function rewardFindings(rewards) {
  const newest = rewards?.epochs.findLast(({ sums }) => sums?.gwei);
  const gwei = newest?.sums?.gwei;
  return gwei && gwei.earned < 0.9 * gwei.ideal ? [{ text: `Epoch ${newest.epoch} lost over 10 % of its possible rewards`, place: "income" }] : [];
}

/** A sum of which parts may be unknown. @param {(number | null)[]} amounts in gwei @param {number} unknown how many blocks it lacks */
function partly(amounts, unknown) {
  const known = amounts.filter((one) => one !== null);
  return known.length ? `${eth(known.reduce((a, b) => a + b))}${unknown ? ` + ${unknown} not known` : ""}` : "not known";
}

/** @param {Rewards} rewards @returns {{ headline: string, summary: string, rows: [string, string][] }} */
export function rewardWords({ total: { gwei }, epochs, blocks }) {
  if (!gwei) return { headline: "Not known", summary: epochs.at(-1)?.unknown_because ?? "", rows: [] };
  const { earned, ideal } = gwei;
  const unknown = epochs.filter(({ sums }) => sums?.unknown !== 0).length;
  const time = epochs.length > 1 ? ` (${span((epochs[1].time - epochs[0].time) * epochs.length)})` : "";
  const causes = Object.entries(gwei.lost_by_cause).sort((a, b) => b[1] - a[1]);
  const paid = blocks.filter((one) => !one.missed_because).map(({ value_wei: wei }) => (wei === null ? null : Number(wei) / 1e9));
  const missed = Object.values(gwei.missed_payloads_by_cause);
  /** @type {[string, string][]} */
  const rows = [["Lost", eth(ideal - earned)]];
  for (const [cause, lost] of causes.slice(0, 3)) rows.push([`– ${plain(cause)}`, eth(lost)]);
  if (paid.length) rows.push(["MEV and fees, on top", partly(paid, paid.filter((one) => one === null).length)]);
  if (missed.length) rows.push(["MEV and fees missed", partly(missed.map((one) => one.gwei), missed.reduce((all, one) => all + one.unknown, 0))]);
  const summary = `${ideal > 0 ? `${percent(earned, ideal)} of the ideal in ` : ""}${plural(epochs.length, "epoch")}${time}${unknown ? `; ${unknown} not fully known` : ""}`;
  return { headline: `${eth(earned)} earned`, summary, rows };
}
