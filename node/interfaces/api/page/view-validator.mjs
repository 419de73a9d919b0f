// One validator: whose it is, who runs it, what comes next, what the chain did with its duties, and what it earned.
import { link } from "./address.mjs";
import { ask } from "./answers.mjs";
import { blocksCard } from "./blocks.mjs";
import { clusterBlock } from "./clusters.mjs";
import { committeeBlock } from "./committees.mjs";
import { aside, card, make, para, row } from "./elements.mjs";
import { epochOf, slotNow } from "./node.mjs";
import { reading } from "./reading.mjs";
import { NO_RECORD, Records, historyTable } from "./records.mjs";
import { resultOf, tally } from "./results.mjs";
import { ViewRewards } from "./rewards.mjs";
import { RECENT } from "./slots.mjs";
import { upcomingCard } from "./upcoming.mjs";
import { DETAILED, TOO_LONG, neighbours, periodOf, slotsOfEpochs } from "./view-epochs.mjs";
import { BAD_STATES, count, epochWords, list, nameOf, plain, sentence, short } from "./words.mjs";
/** @import { Cluster, Duty, Stretch, Validator, View } from "./types.d.ts" */

/** @param {string} hex */
export const whole = (hex) => make("code", { class: "hex" }, hex);

/** @param {Validator} validator @param {Cluster | undefined} cluster @param {Node[]} results */
function facts({ public_key, state, because, slashed, owner, operators, effective_balance: balance, withdrawal_credentials: credentials }, cluster, results) {
  return make(
    "dl",
    { id: "validator-facts" },
    row("State", [`${slashed ? "Slashed. " : ""}${sentence(plain(state))}: ${because}`], { "data-level": slashed || BAD_STATES.includes(state) ? "bad" : "none" }),
    ...results,
    row("Public key", [whole(public_key)]),
    ...(owner ? [row("Owner", [make("code", {}, link({ owner }, owner))]), row("Operators", [list(operators.map(nameOf))])] : []),
    ...(balance == null ? [] : [row("Effective balance", [`${count(balance)} ETH`])]),
    ...(cluster ? [row("Fee recipient", [whole(cluster.fee_recipient)])] : []),
    ...(credentials ? [row("Withdrawal credentials", [whole(credentials)])] : []),
  );
}

/** "Ready" says only that it can sign. @param {Duty[]} duties @param {Stretch | null} chosen */
function resultRows(duties, chosen) {
  const level = duties.some((duty) => resultOf(duty).level === "bad") ? "bad" : "none";
  return duties.length ? [row("Duties", [`${sentence(chosen ? epochWords(chosen) : `last ${RECENT} epochs`)}: ${tally(duties)}`], { "data-level": level })] : [];
}

/** @param {string} name its index or key @param {Stretch | null} chosen else the last epochs @returns {View} */
export function validatorView(name, chosen) {
  const records = new Records(name);
  const isDetailed = !chosen || chosen.to - chosen.from < DETAILED;
  const stretch = () => chosen ?? { from: Math.max(0, epochOf(slotNow()) - RECENT + 1), to: epochOf(slotNow()) };
  /** Null if the node does not have it. @type {Validator | null | undefined} */
  let validator;
  /** @type {Cluster | undefined} */
  let cluster;
  /** @type {ViewRewards | undefined} */
  let rewards;

  /** @param {() => boolean} draw */
  async function load(draw) {
    const found = (await ask("validators", { validator: name })).validators.at(0) ?? null;
    const clusters = found?.owner ? (await ask("clusters", { owners: found.owner })).clusters : [];
    validator = found;
    cluster = clusters.find((one) => one.committee_id === found?.committee_id);
    if (!draw()) return;
    const { from, to } = slotsOfEpochs(stretch());
    if (isDetailed) await records.load(from, to);
    const index = found?.index ?? records.duties?.at(0)?.validator_index;
    if (!draw() || index === undefined) return;
    rewards ??= new ViewRewards({ indices: index }, chosen);
    await rewards.load(draw);
  }

  function dutiesCard() {
    const { duties } = records;
    const body = duties?.length ? historyTable(duties.toReversed()) : aside(!isDetailed ? TOO_LONG : duties ? NO_RECORD : reading());
    const note = chosen ? `${epochWords(chosen)}, ${periodOf(chosen)}` : `last ${RECENT} epochs`;
    return card("view-duties", "Duties", { width: "whole", note }, neighbours(stretch(), { validator: name }), body);
  }

  function cards() {
    if (validator === undefined) return [];
    const index = validator?.index;
    const committee = cluster?.committee ? [committeeBlock(cluster.committee)] : [];
    return [
      ...(index == null ? [] : [upcomingCard(new Set([index]))]),
      ...(cluster ? [card("view-cluster", "Cluster and committee", { width: "two-thirds" }, make("ul", { class: "blocks tiles" }, clusterBlock(cluster), ...committee))] : []),
      ...(rewards?.cards({ validator: name }) ?? []),
      ...blocksCard(rewards?.blocks ?? []),
      dutiesCard(),
    ];
  }

  return {
    get title() {
      return `Validator ${validator?.index ?? short(name)}`;
    },
    trail: () => (validator?.owner ? [link({ owner: validator.owner }, `Owner ${short(validator.owner)}`)] : []),
    load,
    head: () => [validator ? facts(validator, cluster, resultRows(records.duties ?? [], chosen)) : para(validator === null ? "This node has no such validator." : reading())],
    cards,
  };
}
