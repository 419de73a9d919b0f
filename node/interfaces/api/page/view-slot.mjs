// One slot: what became of each of its duties, and of its block.
import { link, validatorLink } from "./address.mjs";
import { blockTable } from "./blocks.mjs";
import { aside, card, make } from "./elements.mjs";
import { epochOf, node, secondsSince, slotNow, timeOf } from "./node.mjs";
import { rewardedRow } from "./proposals.mjs";
import { reading } from "./reading.mjs";
import { NO_RECORD, Records, slotTable, storyBlocks } from "./records.mjs";
import { resultOf, tally } from "./results.mjs";
import { ViewRewards } from "./rewards.mjs";
import { clock, count, day, plural, span, worstFirst } from "./words.mjs";
/** @import { Duty, View } from "./types.d.ts" */

/** Duties that have a row. */
const ROWS = 500;

/** @param {number} slot */
export function whenWords(slot) {
  const age = secondsSince(slot);
  return `${day(timeOf(slot))} ${clock(timeOf(slot), "medium")}, ${age < 0 ? `in ${span(-age)}` : `${span(age)} ago`}`;
}

/** @param {number} slot */
function toCome(slot) {
  const proposal = node.status?.upcoming?.proposals.find((one) => one.slot === slot);
  return make("p", {}, "This slot has not begun.", ...(proposal ? [" Validator ", validatorLink(proposal.validator_index), " will propose its block."] : []));
}

/** The worst first, and a block before the rest. @param {Duty[]} duties */
const inOrder = (duties) => duties.toSorted((a, b) => worstFirst(resultOf(a), resultOf(b)) || +(b.role === "proposer") - +(a.role === "proposer") || a.validator_index - b.validator_index);

/** @param {number} slot @returns {View} */
export function slotView(slot) {
  const records = new Records(null);
  /** @type {ViewRewards | null} */
  let rewards = null;

  /** @param {() => boolean} draw */
  async function load(draw) {
    await records.load(slot, slot);
    draw();
    // a block that was missed while the node was off has no record, and is only in the rewards
    rewards ??= new ViewRewards({}, { from: epochOf(slot), to: epochOf(slot) });
    await rewards.load(draw);
  }

  function head() {
    const { duties } = records;
    const steps = make("p", { class: "steps" }, ...(slot > 0 ? [link({ slot: slot - 1 }, `← Slot ${slot - 1}`)] : []), ...(slot < slotNow() ? [link({ slot: slot + 1 }, `Slot ${slot + 1} →`)] : []));
    if (slot > slotNow()) return [aside(whenWords(slot)), toCome(slot), steps];
    const summary = duties?.length ? `${plural(duties.length, "duty", "duties")}: ${tally(duties)}` : duties ? NO_RECORD : reading();
    return [aside(whenWords(slot)), make("p", { id: "slot-summary", role: "status" }, summary), steps];
  }

  function cards() {
    const duties = inOrder(records.duties ?? []);
    const told = storyBlocks(duties);
    const blocks = (rewards?.blocks ?? []).filter((one) => one.slot === slot).map(rewardedRow);
    const rest = duties.length > ROWS ? `and ${count(duties.length - ROWS)} more: see \`capstan duty ${slot}\`` : "";
    return [
      ...(blocks.length ? [card("view-blocks", "Block", { width: "whole" }, blockTable(blocks))] : []),
      ...(told.length ? [card("view-stories", "What went wrong", { width: "whole" }, make("ul", { id: "stories", class: "blocks" }, ...told))] : []),
      ...(duties.length ? [card("view-duties", "Duties", { width: "whole", note: "times count from the start of the slot" }, slotTable(duties.slice(0, ROWS)), aside(rest))] : []),
    ];
  }

  return { title: `Slot ${slot}`, trail: () => [link({ epochs: epochOf(slot) }, `Epoch ${epochOf(slot)}`)], load, head, cards };
}
