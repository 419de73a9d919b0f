// How the recent duties ended, what the chain did with them, and why those failed that did.
import { link, slotLink } from "./address.mjs";
import { denial, losesDuties } from "./causes.mjs";
import { NOT_INCLUDED, WITHOUT_PAYLOAD } from "./duty.mjs";
import { advice, answer, heading, joined, make, para, put, say, tableRow } from "./elements.mjs";
import { epochOf, node, slotNow, timeOf } from "./node.mjs";
import { roleWords } from "./results.mjs";
import { RECENT, historyStart, recentSlots, recorded, slotsIn } from "./slots.mjs";
import { percent, withRest } from "./trends.mjs";
import { NO_BLOCK, NO_PAYLOAD, count, failures, lostIn, moment, plain, plural, sentence, sum } from "./words.mjs";
/** @import { Finding, Inclusion } from "./types.d.ts" */

/** Of the slots with a failure, those that have a link. */
const LINKS = 8;
/** Reasons that have a row. */
const REASONS = 2;
/** What became of duties that were submitted in vain. @type {Record<string, typeof NOT_INCLUDED>} */
const IN_VAIN = { [NO_BLOCK]: NOT_INCLUDED, [NO_PAYLOAD]: WITHOUT_PAYLOAD };

/** @param {ReturnType<typeof failures>[number]} failure */
export function failureBlock({ reason, count: times, slots }) {
  const { meaning = "", advice: remedy = "" } = IN_VAIN[reason] ?? recorded.reasons[reason] ?? {};
  const more = slots.length > LINKS ? [` and ${slots.length - LINKS} more`] : [];
  const list = make("p", { class: "slots", "data-still": "" }, slots.length === 1 ? "Slot " : "Slots ", ...joined(slots.slice(0, LINKS).map(slotLink), " "), ...more);
  return make("li", { "data-level": "watch", "data-key": reason }, heading(`${count(times)} × ${plain(reason)}`), para(meaning), advice(remedy), list);
}

/** @param {Inclusion} inclusion */
function inclusionRow({ role, included, missed, without_payload: empty, unchecked, unconfirmed, validators }) {
  const parts = [
    included + missed ? `${count(included)} of ${count(included + missed)}` : "",
    empty ? `${count(empty)} without payload` : "",
    unchecked ? `${count(unchecked)} not checked` : "",
    unconfirmed && !validators.length ? "some not known yet" : "",
  ];
  return tableRow([`${sentence(roleWords(role))}s in the chain`, parts.filter(Boolean).join(", ")], validators.length || empty ? "bad" : "none");
}

/** An outage must not vanish with the four epochs of the card. */
function lastLossRow() {
  const last = slotsIn(historyStart(), Infinity).findLast(lostIn);
  return last ? [tableRow(["Last duty lost", link({ epochs: epochOf(last.slot) }, moment(timeOf(last.slot)))])] : [];
}

export function showWorking() {
  const all = recentSlots();
  const { submitted, failed, running, not_included: absent, without_payload: empty } = sum(all);
  const why = failures(all);
  const ended = submitted + failed;
  const figure = absent > failed ? `${count(absent)} reached no block` : ended ? `${percent(submitted, ended)} submitted` : slotNow() ? "None recorded" : "Not known";
  const reasons = withRest(why.flatMap((one) => (one.reason in IN_VAIN ? [] : [{ name: plain(one.reason), amount: one.count }])), REASONS, "other reasons");
  const rows = [
    ["Submitted", count(submitted)],
    ...(absent ? [["– reached no block", count(absent)]] : []),
    ...(empty ? [["– without payload", count(empty)]] : []),
    ["Failed", count(failed)],
    ...reasons.map(({ name, amount }) => [`– ${name}`, count(amount)]),
    ["Running", count(running)],
  ];
  // a duty that is never begun leaves no record, so the records alone can look perfect
  const stopped = denial(node.status);
  const level = stopped ? "bad" : failed || absent || empty || losesDuties(node.status) ? "watch" : ended ? "good" : "none";
  answer("working", level, stopped || figure, [...(ended ? rows.map((cells) => tableRow(cells)) : []), ...lastLossRow()]);
  const judged = node.status?.inclusion ?? [];
  put("inclusion", judged.length ? [tableRow(["Submitted, and judged lately", ""], "none", "th"), ...judged.map(inclusionRow)] : []);
  say("working-summary", ended ? `${stopped ? "the" : "of the"} duties recorded in the last ${RECENT} epochs${stopped ? ":" : ""}` : `no duty ended in the last ${RECENT} epochs`);
  put("failures", why.map(failureBlock));
}

/** @returns {Finding[]} */
export function dutyFindings() {
  const { failed, submitted, not_included: absent, without_payload: empty } = sum(recentSlots());
  const what = absent ? (failed ? "failed or reached no block" : "reached no block") : "failed";
  const texts = [
    failed + absent ? `${count(failed + absent)} of ${count(failed + submitted)} duties ${what}` : "",
    empty ? `${plural(empty, "block")} without payload` : "",
  ];
  return texts.filter(Boolean).map((text) => ({ text: `${text} in the last ${RECENT} epochs`, place: "duties" }));
}
