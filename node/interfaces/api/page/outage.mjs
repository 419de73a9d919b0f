// Which epochs belong to one outage, what it cost, and who its failed duties name. Everything here is pure.
import { blameOf } from "./duty.mjs";
import { eth, isKnown, missedWords, total } from "./trends.mjs";
import { count, lostIn, nameOf, operators, plural, sum } from "./words.mjs";
/** @import { Blame, Duty, Epoch, Slot, Stretch } from "./types.d.ts" */

/** Epochs that one view has at most. */
export const LONGEST = 256;
/** Lines that name operators. */
const LINES = 6;
/** Causes of loss for duties that were done. Nearly every epoch has some, so they make no outage. */
const BLEMISHES = ["included_late", "wrong_head", "wrong_target", "no_next_block", "not_checked", "reassigned", "unexplained"];

/** @param {Stretch} stretch */
export const epochsOf = ({ from, to }) => Array.from({ length: Math.max(0, to - from + 1) }, (_, at) => from + at);

// A node that was down has no records, and old ones are not read: then only the rewards tell.
/** The share of an epoch's duties that was lost, from 0 to 1. @param {Slot[]} slots its own, if they are read @param {Epoch | undefined} epoch */
export function lossOf(slots, epoch) {
  const counts = sum(slots);
  if (lostIn(counts)) return lostIn(counts) / (counts.submitted + counts.failed);
  const { lost_by_cause: causes = {}, ideal = 0 } = epoch?.sums?.gwei ?? {};
  const lost = Object.entries(causes).reduce((all, [cause, gwei]) => (BLEMISHES.includes(cause) ? all : all + gwei), 0);
  return lost > 0 ? lost / Math.max(lost, ideal) : 0;
}

/**
 * From the first loss in some epochs to their last, and on for as long as it lasts. It ends with an epoch
 * that lost under a tenth of the worst, since a large node loses a duty in many an epoch.
 * @param {Stretch} stretch @param {(epoch: number) => number} lossAt @returns {Stretch}
 */
export function outageAround(stretch, lossAt) {
  const lossy = epochsOf(stretch).filter((epoch) => lossAt(epoch) > 0);
  if (lossy.length === 0) return { from: stretch.from, to: stretch.to };
  const least = Math.max(...lossy.map(lossAt)) / 10;
  let from = lossy[0];
  let to = lossy[lossy.length - 1];
  while (to - from + 1 < LONGEST && lossAt(to) >= least && lossAt(to + 1) > 0) to += 1;
  while (to - from + 1 < LONGEST && lossAt(from) >= least && lossAt(from - 1) > 0) from -= 1;
  return { from, to };
}

/** Consecutive epochs as one. @param {number[]} epochs ascending */
export function runsOf(epochs) {
  /** @type {Stretch[]} */
  const runs = [];
  for (const epoch of epochs) {
    const last = runs.at(-1);
    if (last?.to === epoch - 1) last.to = epoch;
    else runs.push({ from: epoch, to: epoch });
  }
  return runs;
}

/** Evenly spaced, with the first and the last. @template T @param {T[]} all @param {number} most at least 2 */
export const spread = (all, most) => (all.length <= most ? all : Array.from({ length: most }, (_, at) => all[Math.round((at * (all.length - 1)) / (most - 1))]));

/** @param {string[]} lines */
export const capped = (lines) => (lines.length > LINES ? [...lines.slice(0, LINES), `and ${count(lines.length - LINES)} more`] : lines);

/** @param {(Epoch | undefined)[]} epochs of the outage; none where the rewards are not read @returns {{ headline: string, summary: string, own: string[], rows: [string, string[]][] }} */
export function costWords(epochs) {
  const gwei = total(epochs.filter((one) => one !== undefined));
  if (!gwei) return { headline: "Cost not known", summary: "", own: [], rows: [] };
  const open = epochs.filter((one) => !one || !isKnown(one)).length;
  const doubt = open ? `; ${count(open)} of ${plural(epochs.length, "epoch")} ${open === 1 ? "is" : "are"} not fully known, so it may be more` : "";
  const charged = Object.entries(gwei.lost_by_operator).sort((a, b) => b[1] - a[1]);
  const unseen = gwei.lost_by_cause.no_record;
  return {
    headline: `${eth(gwei.ideal - gwei.earned)} lost`,
    summary: `an estimate, against the ideal rewards${doubt}`,
    own: unseen > 0 ? [`has no record of duties that were worth ${eth(unseen)}: it was probably down`] : [],
    rows: [
      ["Put down to", capped(charged.map(([operator, lost]) => `operator ${nameOf(operator)}: ${eth(lost)}`))],
      ["MEV and fees missed", gwei.missed.length ? [missedWords(gwei.missed)] : []],
    ],
  };
}

/** What is kept of a failed duty. @param {Duty} duty @returns {Blame & { reason: string | null, own?: number | null }} */
export const blameKept = (duty) => ({ ...blameOf(duty), reason: duty.reason, own: duty.own_operator });

/** Who is named equally often shares a line, the most often first. @param {number[]} named once for each duty @param {number | null | undefined} own @param {(times: number) => string} inDuties */
function namedLines(named, own, inDuties) {
  const tallies = [...Map.groupBy(named, (operator) => operator)].map(([operator, all]) => ({ operator, times: all.length }));
  tallies.sort((a, b) => b.times - a.times || a.operator - b.operator);
  const groups = Map.groupBy(tallies, ({ operator, times }) => (operator === own ? "own" : times));
  return capped([...groups].map(([key, alike]) => `${key === "own" ? "this node" : operators(alike.map((one) => one.operator))}, ${inDuties(alike[0].times)}`));
}

/** @param {ReturnType<typeof blameKept>[]} blames of the failed duties that were read @param {boolean} isSample @returns {[string, string[]][]} */
export function blameRows(blames, isSample) {
  const inDuties = (/** @type {number} */ times) => `in ${count(times)} of ${plural(blames.length, "failed duty", "failed duties")}${isSample ? ` that ${blames.length === 1 ? "was" : "were"} read` : ""}`;
  const lines = (/** @type {"missing" | "late" | "invalid"} */ kind) => namedLines(blames.flatMap((one) => one[kind]), blames[0]?.own, inDuties);
  const alone = blames.filter((one) => one.isAlone).length;
  const missing = [...lines("missing"), ...(alone ? [`this node heard no other operator ${inDuties(alone)}: it may have been cut off itself`] : [])];
  const isNobody = missing.length === 0 && blames.some((one) => one.hasWaited);
  return [["Missing", isNobody ? ["nobody"] : missing], ["Late", lines("late")], ["Invalid", lines("invalid")]];
}
