// The lost duties of some epochs as one thing: when, what they cost, and who was missing.
import { DELAY } from "./accounts.mjs";
import { link, placeOfEpochs } from "./address.mjs";
import { aside, card, factRows, make } from "./elements.mjs";
import { epochLength, epochOf, lengthOf, slotNow, timeOf } from "./node.mjs";
import { LONGEST, costWords, epochsOf, outageAround, runsOf } from "./outage.mjs";
import { count, epochWords, lostIn, moment, span, sum } from "./words.mjs";
/** @import { Failures } from "./failures.mjs" */
/** @import { Epoch, Slot, Stretch } from "./types.d.ts" */

/** What a view has read of its epochs and of the one on either side. @typedef {{ slotsAt: (epoch: number) => Slot[], rewardsAt: (epoch: number) => Epoch | undefined, lossAt: (epoch: number) => number }} Known */

/** Outages that have a line. */
const LINES = 6;
/** Epochs by which a view grows at least when an outage reaches beyond it. */
const GROWTH = 4;

/** From its first lost duty to its last, or by whole epochs where records may be lacking. @param {Stretch} run @param {Known} known */
function runWords(run, { slotsAt, rewardsAt }) {
  const lostAt = (/** @type {number} */ epoch) => (rewardsAt(epoch)?.sums?.gwei?.lost_by_cause.no_record ? [] : slotsAt(epoch).filter(lostIn));
  const first = lostAt(run.from).at(0)?.slot ?? run.from * epochLength();
  const end = (lostAt(run.to).at(-1)?.slot ?? (run.to + 1) * epochLength() - 1) + 1;
  return `between ${moment(timeOf(first))} and ${moment(timeOf(end))} (${span(lengthOf(end - first))}), in ${epochWords(run)}`;
}

/** A part of an outage must not pass for the whole. @param {Stretch} stretch @param {Known} known */
function beyond({ from, to }, { lossAt }) {
  const whole = outageAround({ from, to }, lossAt);
  const isFull = to - from + 1 >= LONGEST;
  const more = Math.max(GROWTH, to - from + 1);
  const start = Math.max(0, from - more);
  const end = Math.min(epochOf(slotNow()), to + more);
  const hasBegun = isFull ? lossAt(from) && lossAt(from - 1) : whole.from < from;
  const goesOn = isFull ? lossAt(to) && lossAt(to + 1) : whole.to > to;
  return [
    ...(hasBegun ? [link(placeOfEpochs({ from: start, to: Math.min(to, start + LONGEST - 1) }), "It began earlier")] : []),
    ...(goesOn ? [link(placeOfEpochs({ from: Math.max(from, end - LONGEST + 1), to: end }), "It went on later")] : []),
  ];
}

/** @param {Slot[]} slots */
function lostWords(slots) {
  const { failed, not_included: absent, without_payload: empty } = sum(slots);
  return [failed && `${count(failed)} failed`, absent && `${count(absent)} reached no block`, empty && `${count(empty)} without payload`].filter(Boolean).join(", ");
}

/** None if no duty was lost. @param {Stretch} stretch @param {Known} known @param {Failures} failures */
export function outageCard(stretch, known, failures) {
  const lossy = epochsOf(stretch).filter((epoch) => known.lossAt(epoch) > 0);
  if (lossy.length === 0) return [];
  const runs = runsOf(lossy);
  const times = runs.slice(0, LINES).map((run) => (runs.length > 1 ? link(placeOfEpochs(run), runWords(run, known)) : runWords(run, known)));
  const slots = lossy.flatMap(known.slotsAt);
  const read = lossy.filter((epoch) => known.slotsAt(epoch).length > 0).length;
  const lost = lostWords(slots);
  const cost = costWords(lossy.map(known.rewardsAt));
  const isTooNew = lossy[0] > epochOf(slotNow()) - DELAY;
  const rows = factRows([
    ["When", [...times, ...(runs.length > LINES ? [`and ${count(runs.length - LINES)} more times`] : []), ...beyond(stretch, known)]],
    ["This node", cost.own],
    ["Duties", lost ? [read < lossy.length ? `${lost}, in the ${count(read)} of ${count(lossy.length)} epochs that were read` : lost] : []],
    ...failures.rows(read < lossy.length ? Infinity : sum(slots).failed),
    ...cost.rows,
  ]);
  return [card("view-outage", "What went wrong", { width: "whole", level: "bad" }, make("p", { class: "big" }, cost.headline), aside(isTooNew ? "until two epochs later" : cost.summary), make("dl", {}, ...rows))];
}
