// The duties of one validator in one slot: each step, and when each operator was heard.
import { link } from "./address.mjs";
import { STEPS, led, waits } from "./duty.mjs";
import { aside, card, make, para, row, table } from "./elements.mjs";
import { reading } from "./reading.mjs";
import { NO_RECORD, Records, into, storyBlocks } from "./records.mjs";
import { resultOf, roleWords } from "./results.mjs";
import { whenWords } from "./view-slot.mjs";
import { nameOf, plain, sentence, short } from "./words.mjs";
/** @import { Duty, View } from "./types.d.ts" */

const MILESTONES = [
  ["start", "Started"],
  ["pre_quorum", "Pre-consensus quorum"],
  ["asked", "Beacon node asked"],
  ["data", "Beacon node responded"],
  ["proposal", "Proposal accepted"],
  ["decided", "Decided"],
  ["post_quorum", "Signature complete"],
  ["submitted", "Submitted"],
  ["failed", "Failed"],
  ["included", "Seen in a block"],
];

/** @param {Duty} duty */
function milestones({ micros }) {
  const reached = MILESTONES.flatMap(([field, name]) => (micros[field] == null ? [] : [{ name, time: micros[field] }])).sort((a, b) => a.time - b.time);
  const rows = reached.map(({ name, time }, at) => ({ cells: [name, into(time), at ? `+${Math.round((time - reached[at - 1].time) / 1000)} ms` : ""] }));
  return rows.length ? [table(["Step", "At", "Took"], rows, "figures")] : [];
}

/** @param {Duty} duty */
function hearing({ heard = {}, operators = [], own_operator: own }) {
  const steps = STEPS.filter(([part]) => Object.keys(heard[part] ?? {}).length > 0);
  const rows = operators.map((operator) => ({ cells: [operator === own ? `${operator} (you)` : nameOf(operator), ...steps.map(([part]) => into(heard[part]?.[operator]) || "–")] }));
  return steps.length && rows.length ? [table(["Operator", ...steps.map(([, name]) => sentence(name))], rows, "records hearing")] : [];
}

/** @param {Duty} duty */
function dutyCard(duty) {
  const { level, words } = resultOf(duty);
  const told = storyBlocks([duty]);
  const usual = [["Leader", led(duty)], ["This node waited for", waits(duty).join(", ")]];
  const facts = [...(told.length ? [] : usual), ["Warnings", (duty.warnings ?? []).map(plain).join(", ")]];
  return card(
    `view-${duty.role}`,
    sentence(roleWords(duty.role)),
    { width: "whole", level, note: "times count from the start of the slot" },
    make("p", { class: "big" }, sentence(words)),
    make("ul", { class: "blocks" }, ...told),
    make("dl", {}, ...facts.flatMap(([name, text]) => (text ? [row(name, [text])] : []))),
    make("div", { class: "beside" }, ...milestones(duty), ...hearing(duty)),
  );
}

/** @param {number} slot @param {string} validator its index or key @param {string} role of the duty that comes first @returns {View} */
export function dutyView(slot, validator, role) {
  const records = new Records(validator);
  return {
    title: `Validator ${short(validator)} in slot ${slot}`,
    trail: () => [link({ validator }, `Validator ${short(validator)}`), link({ slot }, `Slot ${slot}`)],
    load: () => records.load(slot, slot),
    head: () => [aside(whenWords(slot)), para(records.duties?.length ? "" : records.duties ? NO_RECORD : reading())],
    cards: () => (records.duties ?? []).toSorted((a, b) => +(b.role === role) - +(a.role === role)).map(dutyCard),
  };
}
