// `capstan rewards` at an operator and an observer against the beacon chain's balances, with one operator dead, then two, and lost blocks.
import { firstSlotOf } from "../../lib/beacon-api.mjs";
import { outputOf } from "../../lib/command.mjs";
import { request } from "../../lib/http.mjs";
import { clusterValidators, range } from "../../lib/plans.mjs";
import { examples } from "../../lib/report.mjs";
import { OBSERVER, startObserverNode } from "../../network/observer-node.mjs";
import { addsUp, compareBalances, sum } from "./judge.mjs";
/** @import { Plan } from "../../lib/types.mjs" */
/** @import { Network } from "../../network/network.mjs" */
/** @import { Rewards } from "./judge.mjs" */

/**
 * The helper finalizes alone: Lodestar's answers about an inactivity leak are not what its chain does.
 * @satisfies {Plan}
 */
export const REWARDS = {
  name: "rewards",
  operators: [1, 2, 3, 4],
  validators: 64,
  helper: { first: 16, last: 63 },
  clusters: [
    { account: 7, operators: [1, 2, 3, 4], first: 0, last: 7 },
    { account: 8, operators: [1, 2, 3, 4], first: 8, last: 15 },
  ],
  beacons: ["beacon"],
  forks: { fulu: 0, boole: 1 },
  shardCommitteePeriod: 64,
};

/** The balances of these epochs are judged, which takes the accounts of two before. */
const JUDGED = { first: 3, last: 12 };
/** Blocks that the beacon node loses. None is the last of an epoch: without that, Lodestar tells no attestation rewards. */
export const lostSlots = () => [firstSlotOf(3) + 2, firstSlotOf(10), firstSlotOf(11) + 4];
const DEAD_FROM = 4;

/** @param {Network} net */
async function readBalances({ layout }) {
  /** @type {{ data: { index: string, balance: string }[] }} */
  const { data } = await request(`${layout.beaconUrl}/eth/v1/beacon/states/head/validator_balances`);
  return new Map(data.map(({ index, balance }) => [Number(index), Number(balance)]));
}

/**
 * @param {Network} net
 * @param {number} node
 * @param {number} from
 * @param {number} to
 * @returns {Promise<Rewards>}
 */
async function ask({ program, layout }, node, from, to) {
  const epochs = ["--from-epoch", String(from), "--to-epoch", String(to)];
  return JSON.parse(await outputOf(program, ["rewards", "--api-url", layout.apiUrl(node), "--by", "validator", "--json", ...epochs]));
}

/**
 * Operator 4 dies, and operator 3 too for the first epoch in which that costs a block but not the last one. Returns the balances at the end of
 * each epoch.
 * @param {Network} net
 */
async function suffer(net) {
  const ours = clusterValidators(net.plan);
  /** @type {Map<number, Map<number, number>>} */
  const balances = new Map();
  let outage = null;
  for (let epoch = JUDGED.first - 1; epoch <= JUDGED.last; epoch++) {
    await net.reach(firstSlotOf(epoch), 0.6);
    if (epoch === DEAD_FROM) await net.stopOperator(4, "SIGKILL");
    if (outage === epoch - 1) [3, 4].forEach((operator) => net.startOperator(operator));
    if (outage === null && epoch > DEAD_FROM) {
      const due = (await net.beacon.proposerDuties(epoch)).filter(({ validator, slot }) => ours.includes(validator) && slot > firstSlotOf(epoch));
      if (due.length > 0 && due.every(({ slot }) => slot < firstSlotOf(epoch + 1) - 1)) outage = epoch;
      if (outage !== null) await net.stopOperator(3, "SIGKILL");
    }
    await net.reach(firstSlotOf(epoch + 1) - 1, 0.7);
    balances.set(epoch, await readBalances(net));
  }
  net.report.note(`operator 4 died in epoch ${DEAD_FROM}, operator 3 in epoch ${outage}; both were started in the next`);
  return balances;
}

/**
 * @param {Network} net
 * @param {number} node
 * @param {Map<number, Map<number, number>>} balances
 */
async function claimAccounts(net, node, balances) {
  const { report, plan } = net;
  const name = node === OBSERVER ? "the observer" : `operator ${node}`;
  /** @type {Map<number, Rewards>} */
  const accounts = new Map();
  for (const epoch of range({ ...JUDGED, first: JUDGED.first - 2 })) accounts.set(epoch, await ask(net, node, epoch, epoch));
  // Payments are unknown here: anvil does not have the payloads of this beacon node.
  const unknown = [...accounts].flatMap(([epoch, { total, epochs }]) => {
    const reasons = epochs.flatMap((one) => [one.unknown_because ?? [], one.unknown_parts.filter(({ part }) => part !== "payments").map(({ why }) => why)].flat());
    return reasons.length > 0 || total.unknown !== 0 || total.unchecked !== 0 ? `[${epoch}: ${total.unknown} unknown, ${total.unchecked} unchecked; ${reasons.join("; ")}]` : [];
  });
  report.check(`${name} knows every epoch, and has checked it`, unknown.length === 0, `${unknown.length} are not${examples(unknown)}`);
  const { compared, wrong } = compareBalances({ validators: clusterValidators(plan), epochs: range(JUDGED), balances, accounts });
  report.check(`${name}: what was earned is the change of each balance in each epoch, to the gwei`, wrong.length === 0, `${compared - wrong.length} of ${compared}${examples(wrong)}`);
  const rows = [...accounts.values()].flatMap(({ validators }) => validators.map(({ sums }) => sums));
  const { total, blocks, epochs } = await ask(net, node, JUDGED.first, JUDGED.last);
  const { lost_by_cause: causes = {}, lost_by_operator: operators = {} } = total.gwei ?? {};
  report.check(`${name}: the losses by cause add up to the difference from the ideal`, rows.every(addsUp) && addsUp(total) && sum(causes) > 0, `${rows.filter(addsUp).length} of ${rows.length}; ${JSON.stringify(causes)}`);
  report.check(`${name}: the ledger explains every loss`, !("no_record" in causes || "unexplained" in causes), Object.keys(causes).join(", "));
  report.check(`${name} charges the dead operators, and no other`, Object.keys(operators).join() === "3,4", JSON.stringify(operators));
  const missed = blocks.filter((one) => one.missed_because !== null);
  report.check(`${name} names missed blocks`, missed.length > 0, `${missed.length} of ${blocks.length}${examples(missed, (one) => `[${one.slot}: ${one.missed_because}]`)}`);
  report.check(`${name} has the older epochs as finalized, and not the newest`, epochs[0].is_finalized && epochs.at(-1)?.is_finalized === false, `${epochs.filter((one) => one.is_finalized).length} of ${epochs.length}`);
  const paid = blocks.filter((one) => one.missed_because === null);
  if (node !== OBSERVER) report.check(`${name} knows the fee recipient of each block`, paid.length > 0 && paid.every((one) => one.fee_recipient), `${paid.filter((one) => one.fee_recipient).length} of ${paid.length}`);
}

/** @param {Network} net */
export async function runRewards(net) {
  net.report.section(`rewards in epochs ${JUDGED.first} to ${JUDGED.last}, with faults`);
  startObserverNode(net, net.plan.clusters.map(({ account }) => net.state.accounts[account]));
  const balances = await suffer(net);
  await net.reachEndOf(JUDGED.last + 2);
  for (const node of [1, OBSERVER]) await claimAccounts(net, node, balances);
  const shown = await outputOf(net.program, ["rewards", "--api-url", net.layout.apiUrl(1)]);
  for (const line of shown.trimEnd().split("\n")) net.report.note(line);
}
