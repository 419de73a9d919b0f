// What the charts and the rewards say, as numbers and words. Everything here is pure.
import { count, plain, plural, sum } from "./words.mjs";
/** @import { Amounts, Column, Earnings, Epoch, Finding, RewardedBlock, Slot, Stretch } from "./types.d.ts" */

/** Epochs of duties that the page holds at most. */
export const MOST_EPOCHS = 256;

// The node reads every record of the slots that are asked for, and has eight epochs in memory.
/** @param {number} wanted @param {number} validators @param {boolean} isAskedFor whether the reader has chosen a long range */
export function epochsToLoad(wanted, validators, isAskedFor) {
  const affordable = Math.floor((isAskedFor ? 100_000 : 16_000) / Math.max(1, validators));
  return Math.min(wanted, MOST_EPOCHS, Math.max(8, affordable));
}

/** Epochs in about `most` columns at most, whose borders stay where they are as time goes by. @param {number} first @param {number} last @param {number} most @returns {Stretch[]} */
export function stretches(first, last, most) {
  const size = Math.ceil((last - first + 1) / most);
  const all = [];
  for (let from = first - (first % size); from <= last; from += size) all.push({ from: Math.max(from, first), to: Math.min(from + size - 1, last) });
  return all;
}

/** A round number that an axis ends at, and whose half is round too. @param {number} most */
export function axisEnd(most) {
  const unit = 10 ** Math.floor(Math.log10(Math.max(most, 2) - 1e-9));
  return unit * ([2, 4, 6, 8].find((step) => step * unit >= most) ?? 10);
}

/** Rounded down: 100 % means that nothing is missing. @param {number} part @param {number} whole */
export const percent = (part, whole) => `${Math.floor((1000 * part) / whole) / 10} %`;

/** What is too small for its decimals says so. @param {number} gwei */
export function eth(gwei) {
  if (gwei !== 0 && Math.abs(gwei) < 1000) return `${gwei > 0 ? "<" : ">-"}0.000001 ETH`;
  return `${gwei && (gwei / 1e9).toFixed(Math.abs(gwei) < 1e8 ? 6 : 4)} ETH`;
}

/** Digits are cut off and never rounded, and dots stand for them. A tiny amount keeps four. @param {string} amount with 18 decimals @param {string} asset */
export function tokens(amount, asset) {
  const whole = BigInt(amount) / 10n ** 18n;
  const decimals = amount.padStart(18, "0").slice(-18).replace(/0+$/, "");
  const shown = decimals.slice(0, whole ? 6 : Math.max(6, decimals.search(/[1-9]/) + 4));
  return `${whole.toLocaleString("en")}${shown && `.${shown}`}${shown === decimals ? "" : "…"} ${asset}`;
}

/** @param {Earnings | null | undefined} earnings */
export function earningsWords(earnings) {
  if (!earnings?.amounts.length) return "not known yet";
  const held = earnings.amounts.filter(({ amount }) => Number(amount) > 0);
  return (held.length ? held : earnings.amounts.slice(0, 1)).map(({ amount, asset }) => tokens(amount, asset)).join(" and ");
}

/** The largest parts, and the others as one, so that they add up to their sum. @param {{ name: string, amount: number }[]} parts @param {number} named @param {string} others */
export function withRest(parts, named, others) {
  const sorted = parts.toSorted((a, b) => b.amount - a.amount);
  const rest = sorted.slice(named);
  return rest.length < 2 ? sorted : [...sorted.slice(0, named), { name: `${rest.length} ${others}`, amount: rest.reduce((all, one) => all + one.amount, 0) }];
}

/** Epochs without records are not known: the node may have been off. @param {Stretch} epochs @param {Slot[]} slots @param {number} [present] the epoch whose duties may be still to come @returns {Column} */
export function dutyColumn(epochs, slots, present = Infinity) {
  const { submitted, failed, not_included: absent, without_payload: empty } = sum(slots);
  if (submitted + failed === 0) return epochs;
  const seen = new Set(slots.map(({ epoch }) => epoch).filter((epoch) => epoch !== null && epoch !== present));
  const blank = Math.min(epochs.to, present - 1) - epochs.from + 1 - seen.size;
  const text = `${count(submitted)} submitted${absent ? ` (${count(absent)} reached no block)` : ""}${empty ? ` (${count(empty)} without payload)` : ""}, ${count(failed)} failed`;
  const column = { ...epochs, values: /** @type {[number, number]} */ ([submitted - absent - empty, failed + absent + empty]), text };
  return blank > 0 ? { ...column, isPartial: true, text: `${text}; ${plural(blank, "epoch")} without records` } : column;
}

/** @param {Stretch} epochs @param {number[]} times in milliseconds @returns {Column} */
export function latencyColumn(epochs, times) {
  const sorted = times.toSorted((a, b) => a - b);
  const last = sorted.length - 1;
  if (last < 0) return epochs;
  const median = Math.round((sorted[last >> 1] + sorted[(last + 1) >> 1]) / 2);
  return { ...epochs, values: [median, sorted[last]], text: `median ${count(median)} ms, slowest ${count(sorted[last])} ms, ${plural(last + 1, "sample")}` };
}

/** @param {Epoch} one */
export const isKnown = ({ sums }) => sums?.unknown === 0;

/** Such an epoch has all its amounts, but no balance confirms them. @param {Epoch} one */
const isUnchecked = (one) => isKnown(one) && Boolean(one.sums?.unchecked);

/** Whether all the rewards of at least one validator are known. @param {Epoch} one */
const hasWhole = ({ sums }) => Boolean(sums?.checked || sums?.unchecked);

/** What some epochs lack, to follow their amounts. @param {Epoch[]} epochs */
function flaws(epochs) {
  const [unknown, unchecked] = [epochs.filter((one) => !isKnown(one)).length, epochs.filter(isUnchecked).length];
  return `${unknown ? `; ${unknown} not fully known` : ""}${unchecked ? `; ${unchecked} not checked against balances` : ""}`;
}

// No fault of the node: the time before its first record, and the newest epoch while it has yet to be read.
/** The epochs that the node can answer for. @param {Epoch[]} epochs oldest first */
export function accountable(epochs) {
  const first = epochs.findIndex(({ sums }) => sums);
  return first < 0 ? [] : epochs.slice(first, epochs.at(-1)?.is_pending ? -1 : undefined);
}

/** @param {Record<string, number>} sums @param {Record<string, number>} more */
function addTo(sums, more) {
  for (const [key, gwei] of Object.entries(more)) sums[key] = (sums[key] ?? 0) + gwei;
}

/** Null if no amount is known. @param {Epoch[]} epochs @returns {(Omit<Amounts, "missed_payloads_by_cause"> & { missed: Amounts["missed_payloads_by_cause"][string][] }) | null} */
export function total(epochs) {
  const known = epochs.flatMap(({ sums }) => sums?.gwei ?? []);
  const all = { earned: 0, ideal: 0, lost_by_cause: {}, lost_by_operator: {}, missed: known.flatMap((one) => Object.values(one.missed_payloads_by_cause)) };
  for (const one of known) {
    all.earned += one.earned;
    all.ideal += one.ideal;
    addTo(all.lost_by_cause, one.lost_by_cause);
    addTo(all.lost_by_operator, one.lost_by_operator);
  }
  return known.length ? all : null;
}

/** In percent of the ideal, since one block is worth thousands of attestations. It counts what the card counts. @param {Stretch} stretch @param {Epoch[]} epochs its own @returns {Column} */
export function rewardColumn(stretch, epochs) {
  const gwei = total(epochs);
  if (!gwei) return stretch;
  const { earned, ideal } = gwei;
  const lost = earned >= ideal ? 0 : earned > 0 ? 100 - (100 * earned) / ideal : 100;
  const lacking = flaws(epochs);
  const text = `${eth(earned)} earned, ${eth(ideal - earned)} lost${lacking}`;
  // mere parts of validators show a loss, but not that all was well
  if (lost < 1 && !epochs.some((one) => isKnown(one) || hasWhole(one))) return earned ? { ...stretch, text } : stretch;
  return { ...stretch, values: [100 - lost, lost], isPartial: lacking !== "", text };
}

/** An outage of this node leaves no failed duties, only a loss. @param {Epoch[]} epochs @returns {Finding[]} */
export function rewardFindings(epochs) {
  const newest = epochs.findLast(({ sums }) => sums?.gwei);
  const gwei = newest?.sums?.gwei;
  return gwei && gwei.earned < 0.9 * gwei.ideal ? [{ text: `Epoch ${newest.epoch} lost over 10 % of its possible rewards`, place: "income" }] : [];
}

/** A sum of which parts may be unknown. @param {(number | null)[]} amounts in gwei @param {number} unknown how many blocks it lacks */
function partly(amounts, unknown) {
  const known = amounts.filter((one) => one !== null);
  return known.length ? `${eth(known.reduce((a, b) => a + b))}${unknown ? ` + ${unknown} not known` : ""}` : "not known";
}

/** @param {Amounts["missed_payloads_by_cause"][string][]} missed */
export const missedWords = (missed) => partly(missed.map((one) => one.gwei), missed.reduce((all, one) => all + one.unknown, 0));

/** @param {Epoch[]} asked those of the range, oldest first @param {RewardedBlock[]} blocks theirs @returns {{ headline: string, summary: string, rows: [string, string][] }} */
export function rewardWords(asked, blocks) {
  const epochs = accountable(asked);
  const gwei = total(epochs);
  if (!gwei || !epochs.some(hasWhole)) {
    const last = asked.findLast((one) => !one.is_pending);
    return { headline: "Not known", summary: asked.length && !last ? "no epoch has been read yet" : (last?.unknown_because ?? last?.unknown_parts?.[0]?.why ?? ""), rows: [] };
  }
  const { earned, ideal, missed } = gwei;
  const causes = Object.entries(gwei.lost_by_cause).map(([cause, amount]) => ({ name: plain(cause), amount }));
  const proposed = blocks.filter((one) => !one.missed_because);
  const paid = proposed.map(({ received_wei: wei }) => (wei == null ? null : Number(wei) / 1e9));
  const unchecked = proposed.filter((one) => one.received_state === "unchecked").length;
  /** @type {[string, string][]} */
  const rows = [["Lost", eth(ideal - earned)]];
  for (const { name, amount } of withRest(causes, 3, "other causes")) rows.push([`– ${name}`, eth(amount)]);
  if (paid.length) rows.push(["MEV and fees, on top", `${partly(paid, paid.filter((one) => one === null).length)}${unchecked ? `, ${unchecked} unchecked` : ""}`]);
  if (missed.length) rows.push(["MEV and fees missed", missedWords(missed)]);
  const begun = epochs[0] === asked[0] ? "" : ", all that are on record";
  const summary = `${ideal > 0 ? `${percent(earned, ideal)} of the ideal in ` : ""}${plural(epochs.length, "epoch")}${begun}${flaws(epochs)}`;
  return { headline: `${eth(earned)} earned`, summary, rows };
}
