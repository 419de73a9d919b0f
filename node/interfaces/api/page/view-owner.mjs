// One owner: its clusters and their committees, what comes next, what its validators earned, and each of them.
import { link, placeOfEpochs } from "./address.mjs";
import { ask } from "./answers.mjs";
import { blocksCard } from "./blocks.mjs";
import { clusterBlock, clusterSummary, worstClustersFirst } from "./clusters.mjs";
import { committeeBlock } from "./committees.mjs";
import { Directory } from "./directory.mjs";
import { SHOWN, aside, card, make, para, row } from "./elements.mjs";
import { reading } from "./reading.mjs";
import { ViewRewards } from "./rewards.mjs";
import { upcomingCard } from "./upcoming.mjs";
import { validatorTable } from "./validators.mjs";
import { neighbours, periodOf } from "./view-epochs.mjs";
import { whole } from "./view-validator.mjs";
import { count, epochWords, plain, short, statesInUse } from "./words.mjs";
/** @import { Cluster, Stretch, Validator, View } from "./types.d.ts" */

/** @param {Validator[]} validators */
function stateWords(validators) {
  /** @type {Record<string, number>} */
  const byState = {};
  for (const { state } of validators) byState[state] = (byState[state] ?? 0) + 1;
  return statesInUse(byState).map(([state, number]) => `${count(number)} ${plain(state)}`).join(", ");
}

/** @param {string} owner @param {Stretch | null} chosen the epochs of its rewards; else the time range @returns {View} */
export function ownerView(owner, chosen) {
  const directory = new Directory({ owners: owner });
  const rewards = new ViewRewards({ owners: owner }, chosen);
  /** @type {Cluster[]} */
  let clusters = [];

  /** @param {() => boolean} draw */
  async function load(draw) {
    clusters = worstClustersFirst((await ask("clusters", { owners: owner })).clusters);
    await directory.load();
    if (draw()) await rewards.load(draw);
  }

  function head() {
    const { all } = directory;
    if (!all?.length) return [para(all ? "This node has no validator of this owner." : reading())];
    const recipients = [...new Set(clusters.map((one) => one.fee_recipient))].map(whole);
    const facts = [row("Address", [whole(owner)]), row("Validators", [stateWords(all)]), row("Clusters", [clusterSummary(clusters)]), ...(recipients.length ? [row("Fee recipient", recipients)] : [])];
    if (!chosen) return [make("dl", {}, ...facts)];
    const period = row("Rewards of", [`${epochWords(chosen)}, ${periodOf(chosen)}`, link(placeOfEpochs(chosen), "The slots and duties of that time")]);
    return [make("dl", {}, ...facts, period), neighbours(chosen, { owner })];
  }

  function cards() {
    const { all, gap } = directory;
    if (!all?.length) return [];
    const blocks = clusters.slice(0, SHOWN).flatMap((one) => [clusterBlock(one), ...(one.committee ? [committeeBlock(one.committee)] : [])]);
    const rest = clusters.length > SHOWN ? `and ${count(clusters.length - SHOWN)} more: see /v1/clusters` : "";
    return [
      upcomingCard(new Set(all.flatMap(({ index }) => index ?? []))),
      card("view-cluster", "Clusters and their committees", { width: "two-thirds" }, make("ul", { class: "blocks tiles" }, ...blocks), aside(rest)),
      ...rewards.cards({ owner }),
      ...blocksCard(rewards.blocks),
      card("view-validators", "Validators", { width: "whole" }, ...validatorTable(all, gap)),
    ];
  }

  return { title: `Owner ${short(owner)}`, load, head, cards };
}
