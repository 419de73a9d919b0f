// How the recent duties ended, what the chain did with them, and why those failed that did.
import { link } from "./address.mjs";
import { denial, losesDuties } from "./causes.mjs";
import { answer, put, say, tableRow } from "./elements.mjs";
import { Failures, IN_VAIN } from "./failures.mjs";
import { epochOf, node, slotNow, timeOf } from "./node.mjs";
import { roleWords } from "./results.mjs";
import { RECENT, historyStart, placeOfOutage, recentSlots, slotsIn } from "./slots.mjs";
import { percent, withRest } from "./trends.mjs";
import { count, failures, lostIn, moment, plain, plural, sentence, sum } from "./words.mjs";
/** @import { Finding, Inclusion } from "./types.d.ts" */

/** Reasons that have a row. */
const REASONS = 2;

const recentFailures = new Failures();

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
  return last ? [tableRow(["Last duty lost", link(placeOfOutage({ from: epochOf(last.slot), to: epochOf(last.slot) }), moment(timeOf(last.slot)))])] : [];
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
}

export async function lookAtFailures() {
  const all = recentSlots();
  await recentFailures.load(all).finally(() => put("failures", recentFailures.blocks(all)));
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
