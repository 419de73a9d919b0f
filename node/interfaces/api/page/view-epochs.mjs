// Some epochs of the past, as a bar of a chart leads to them: their slots, why duties failed, and what that cost.
import { link, placeOfEpochs } from "./address.mjs";
import { blocksCard } from "./blocks.mjs";
import { aside, byId, card, make } from "./elements.mjs";
import { gridOf } from "./grid.mjs";
import { epochLength, epochOf, slotNow, timeOf } from "./node.mjs";
import { NO_RECORD, firstUnsettled } from "./records.mjs";
import { ViewRewards } from "./rewards.mjs";
import { askSlots, knowReasons } from "./slots.mjs";
import { failures, moment, sentence, slotWords, sum } from "./words.mjs";
import { failureBlock } from "./working.mjs";
/** @import { Place, Slot, Stretch, View } from "./types.d.ts" */

/** Epochs whose duties a view reads at most: the node reads every record of them. No bar of a view's chart has more. */
export const DETAILED = 8;
export const TOO_LONG = `Duties are shown for up to ${DETAILED} epochs at a time: choose a bar.`;

/** @param {Stretch} stretch */
export const slotsOfEpochs = ({ from, to }) => ({ from: from * epochLength(), to: (to + 1) * epochLength() - 1 });

/** @param {Stretch} stretch */
export const epochWords = ({ from, to }) => (from === to ? `epoch ${from}` : `epochs ${from} to ${to}`);

/** @param {Stretch} stretch */
export const periodOf = ({ from, to }) => `${moment(timeOf(from * epochLength()))} to ${moment(timeOf((to + 1) * epochLength()))}`;

/** Links to as many epochs before and after. @param {Stretch} stretch @param {Place} [within] */
export function neighbours({ from, to }, within) {
  const size = to - from + 1;
  const earlier = link({ ...within, ...placeOfEpochs({ from: Math.max(0, from - size), to: from - 1 }) }, "← Earlier");
  const later = link({ ...within, ...placeOfEpochs({ from: to + 1, to: to + size }) }, "Later →");
  return make("p", { class: "steps" }, ...(from > 0 ? [earlier] : []), ...(to < epochOf(slotNow()) ? [later] : []));
}

/** @param {Stretch} stretch @returns {View} */
export function epochsView(stretch) {
  const isDetailed = stretch.to - stretch.from < DETAILED;
  const rewards = new ViewRewards({}, stretch);
  /** @type {Map<number, Slot>} */
  const slots = new Map();
  let settledBefore = 0;
  let isRead = false;

  /** @param {() => boolean} draw */
  async function load(draw) {
    if (isDetailed) {
      const { from, to } = slotsOfEpochs(stretch);
      const unsettled = firstUnsettled();
      for (const one of await askSlots(Math.max(from, settledBefore), Math.min(to, slotNow()))) slots.set(one.slot, one);
      await knowReasons(failures([...slots.values()]).map(({ reason }) => reason));
      settledBefore = unsettled;
      isRead = true;
      draw();
    }
    await rewards.load(draw);
  }

  function slotsCard() {
    const all = [...slots.values()];
    const { submitted, failed, running } = sum(all);
    if (submitted + failed + running === 0) return card("view-slots", "Slots", { width: "whole" }, aside(!isDetailed ? TOO_LONG : isRead ? NO_RECORD : "Reading…"));
    const legend = make("p", { class: "aside legend" }, ...byId("legend").cloneNode(true).childNodes);
    const grid = gridOf(slots, all[0].slot, all.at(-1)?.slot ?? 0);
    return card("view-slots", "Slots", { width: "whole", note: slotWords(sum(all)) }, grid, legend, make("ul", { class: "blocks tiles" }, ...failures(all).map(failureBlock)));
  }

  return {
    title: sentence(epochWords(stretch)),
    load,
    head: () => [aside(periodOf(stretch)), neighbours(stretch)],
    cards: () => [slotsCard(), ...rewards.cards(), ...blocksCard(rewards.blocks)],
  };
}
