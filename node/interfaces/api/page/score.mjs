// The estimate of the operator's score in SSV's Explorer, and what cost most of it.
import { answer, say, tableRow } from "./elements.mjs";
import { epochLength, lengthOf, node } from "./node.mjs";
import { day as dayOf, moment, operators, plain, span } from "./words.mjs";
/** @import { ScoreWindow, Status } from "./types.d.ts" */

/** Rows of each kind of loss. */
const NAMED = 2;

/** @param {ScoreWindow} window */
const figure = ({ percent }) => `${percent.toFixed(2)} %`;

export function showScore() {
  const score = node.status?.score;
  if (!score) {
    answer("score", "none", "Not known", []);
    say("score-summary", node.status?.is_observer ? "an observer has none" : "until an epoch of duties is over");
    return;
  }
  const { day, month } = score;
  const isDay = day.percent <= month.percent;
  const { steps, committees, periods } = isDay ? day : month;
  const losses = [
    steps.map(({ step, lost }) => ({ what: `Step: ${plain(step)}`, lost })),
    committees.map((one) => ({ what: `With ${operators(one.operators)}`, lost: one.lost })),
    periods.map(({ time, lost }) => ({ what: isDay ? `Hour from ${moment(time * 1000)}` : `Day of ${dayOf(time * 1000)}`, lost })),
  ].flatMap((some) => some.slice(0, NAMED));
  const head = tableRow([`Cost most in ${isDay ? "24 hours" : "30 days"}`, "Points"], "none", "th");
  const rows = losses.map(({ what, lost }) => tableRow([what, lost.toFixed(2)]));
  answer("score", day.is_low || month.is_low ? "watch" : "none", `${figure(day)} in 24 hours`, rows.length ? [head, ...rows] : []);
  say("score-summary", `${figure(month)} in 30 days; ${span(lengthOf((month.last_epoch - month.first_epoch + 1) * epochLength()))} counted`);
}

/** @param {Status} status */
export function scoreFindings({ score }) {
  const low = [score?.month, score?.day].find((window) => window?.is_low);
  return low ? [{ text: `The estimated score is ${figure(low)}`, place: "score" }] : [];
}
