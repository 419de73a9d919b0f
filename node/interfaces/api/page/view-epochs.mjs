// Some epochs of the past, as a bar of a chart leads to them: their slots, why duties failed, and what that cost.
import { link, placeOfEpochs } from "./address.mjs";
import { blocksCard } from "./blocks.mjs";
import { aside, byId, card, make } from "./elements.mjs";
import { Failures } from "./failures.mjs";
import { gridOf } from "./grid.mjs";
import { epochLength, epochOf, slotNow, timeOf, validatorCount } from "./node.mjs";
import { epochsOf, lossOf, spread } from "./outage.mjs";
import { reading } from "./reading.mjs";
import { NO_RECORD, firstUnsettled } from "./records.mjs";
import { ViewRewards } from "./rewards.mjs";
import { askSlots, knowReasons } from "./slots.mjs";
import { epochsToLoad } from "./trends.mjs";
import { outageCard } from "./view-outage.mjs";
import { epochWords, failures, moment, plural, sentence, slotWords, sum } from "./words.mjs";
/** @import { Place, Slot, Stretch, View } from "./types.d.ts" */

/** Epochs whose duties a view shows at most. No bar of a view's chart has more. */
export const DETAILED = 8;
export const TOO_LONG = `Duties are shown for up to ${DETAILED} epochs at a time: choose a bar.`;
/** Epochs of a longer view whose slots are read at most: the node reads every record of them. */
const SAMPLED = 64;

/** @param {Stretch} stretch */
export const slotsOfEpochs = ({ from, to }) => ({ from: from * epochLength(), to: (to + 1) * epochLength() - 1 });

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
  const rewards = new ViewRewards({}, stretch, 1);
  const failed = new Failures();
  /** By epoch. @type {Map<number, { slots: Slot[], isSettled: boolean }>} */
  const held = new Map();
  let isRead = false;

  const slotsAt = (/** @type {number} */ epoch) => held.get(epoch)?.slots ?? [];
  const rewardsAt = (/** @type {number} */ epoch) => rewards.at(epoch);
  const lossAt = (/** @type {number} */ epoch) => lossOf(slotsAt(epoch), rewardsAt(epoch));
  const ownSlots = () => epochsOf(stretch).flatMap(slotsAt);

  /** Of a long view, those that have lost duties or may have. The two beside it tell whether an outage reaches further. */
  function wantedEpochs() {
    const suspects = epochsOf(stretch).filter((epoch) => epoch <= epochOf(slotNow()) && (isDetailed || !rewardsAt(epoch)?.sums?.gwei || lossAt(epoch) > 0));
    const beside = [stretch.from - 1, stretch.to + 1].filter((epoch) => epoch >= 0 && epoch <= epochOf(slotNow()));
    return [...spread(suspects, epochsToLoad(SAMPLED, validatorCount(), false)), ...beside];
  }

  /** @param {() => boolean} draw */
  async function loadDuties(draw) {
    for (const epoch of wantedEpochs().filter((one) => !held.get(one)?.isSettled)) {
      const { from, to } = slotsOfEpochs({ from: epoch, to: epoch });
      held.set(epoch, { isSettled: to < firstUnsettled(), slots: await askSlots(from, Math.min(to, slotNow())) });
    }
    await knowReasons(failures(ownSlots()).map(({ reason }) => reason));
    isRead = true;
    if (draw()) await failed.load(ownSlots());
  }

  /** @param {() => boolean} draw */
  async function load(draw) {
    if (!isDetailed) return rewards.load(draw).finally(() => draw() && loadDuties(draw));
    await loadDuties(draw);
    if (draw()) await rewards.load(draw);
  }

  function slotsCard() {
    const all = isRead ? ownSlots() : [];
    const reasons = make("ul", { class: "blocks tiles" }, ...failed.blocks(all));
    if (!isDetailed) {
      const read = epochsOf(stretch).filter((epoch) => held.has(epoch)).length;
      return card("view-slots", "Slots", { width: "whole", note: reasons.hasChildNodes() ? `the failures of ${plural(read, "epoch")}` : "" }, aside(TOO_LONG), reasons);
    }
    const counts = sum(all);
    if (counts.submitted + counts.failed + counts.running === 0) return card("view-slots", "Slots", { width: "whole" }, aside(isRead ? NO_RECORD : reading()));
    const legend = make("p", { class: "aside legend" }, ...byId("legend").cloneNode(true).childNodes);
    const grid = gridOf(new Map(all.map((one) => [one.slot, one])), all[0].slot, all.at(-1)?.slot ?? 0);
    return card("view-slots", "Slots", { width: "whole", note: slotWords(counts) }, grid, legend, reasons);
  }

  return {
    title: sentence(epochWords(stretch)),
    load,
    head: () => [aside(periodOf(stretch)), neighbours(stretch)],
    cards: () => [...(isRead ? outageCard(stretch, { slotsAt, rewardsAt, lossAt }, failed) : []), slotsCard(), ...rewards.cards(), ...blocksCard(rewards.blocks)],
  };
}
