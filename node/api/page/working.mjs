// How the recent duties ended, and why those failed that did.
import { denial, losesDuties } from "./causes.mjs";
import { advice, answer, heading, item, make, para, put, say, tableRow } from "./elements.mjs";
import { node, slotNow } from "./node.mjs";
import { RECENT, recentSlots, recorded } from "./slots.mjs";
import { percent } from "./trends.mjs";
import { count, failures, plain, sum } from "./words.mjs";
/** @import { Finding } from "./types.d.ts" */

/** Of the slots with a failure, those that have a button. */
const BUTTONS = 8;

/** @param {ReturnType<typeof failures>[number]} failure */
function failureBlock({ reason, count: times, slots }) {
  const { meaning = "", advice: remedy = "" } = recorded.reasons[reason] ?? {};
  const more = slots.length > BUTTONS ? [`and ${slots.length - BUTTONS} more`] : [];
  const buttons = slots.slice(0, BUTTONS).flatMap((slot) => [make("button", { "data-slot": slot }, String(slot)), " "]);
  const list = make("p", { class: "slots" }, slots.length === 1 ? "Slot " : "Slots ", ...buttons, ...more);
  return item("watch", heading(`${count(times)} × ${plain(reason)}`), para(meaning), advice(remedy), list);
}

export function showWorking() {
  const all = recentSlots();
  const [{ submitted, failed, running }, why] = [sum(all), failures(all)];
  const ended = submitted + failed;
  const figure = ended ? `${percent(submitted, ended)} submitted` : slotNow() ? "None recorded" : "Not known";
  const rows = [["Submitted", count(submitted)], ["Failed", count(failed)], ...why.slice(0, 2).map((one) => [`– ${plain(one.reason)}`, count(one.count)]), ["Running", count(running)]];
  // a duty that is never begun leaves no record, so the records alone can look perfect
  const stopped = denial(node.status);
  const level = stopped ? "bad" : failed || losesDuties(node.status) ? "watch" : ended ? "good" : "none";
  answer("working", level, stopped || figure, ended ? rows.map((cells) => tableRow(cells)) : []);
  say("working-summary", ended ? `${stopped ? "the" : "of the"} duties recorded in the last ${RECENT} epochs${stopped ? ":" : ""}` : `no duty ended in the last ${RECENT} epochs`);
  put("failures", why.map(failureBlock));
}

/** @returns {Finding[]} */
export function dutyFindings() {
  const { failed, submitted } = sum(recentSlots());
  return failed ? [{ text: `${count(failed)} of ${count(failed + submitted)} duties failed in the last ${RECENT} epochs`, place: "duties" }] : [];
}
