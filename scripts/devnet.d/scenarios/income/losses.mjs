// Dead operators and lost blocks, and to what and whom `capstan rewards` puts the losses down.
import { firstSlotOf } from "../../lib/beacon-api.mjs";
import { outputOf } from "../../lib/command.mjs";
import { clusterValidators, range } from "../../lib/plans.mjs";
import { sleep } from "../../lib/wait.mjs";
import { OBSERVER } from "../../network/observer-node.mjs";
import { addsUp, totalOf } from "../../judge/income/exports.mjs";
import { AT, EPOCHS } from "./plan.mjs";
/** @import { Range } from "../../lib/types.mjs" */
/** @import { Network } from "../../network/network.mjs" */
/** @import { Sums } from "../../judge/income/exports.mjs" */

/**
 * @typedef {object} Rewards
 * @property {Sums} total
 * @property {{ is_finalized: boolean }[]} epochs
 * @property {{ sums: Sums }[]} validators
 * @property {{ missed_because: string | null, fee_recipient: string | null }[]} blocks
 */

const JUDGED = { first: AT.death, last: EPOCHS.last };
/** Blocks that the beacon node loses. None is the last of an epoch: without that, Lodestar tells no attestation rewards. */
export const lostSlots = () => [firstSlotOf(JUDGED.first) + 2, firstSlotOf(JUDGED.last - 2), firstSlotOf(JUDGED.last - 1) + 4];

/**
 * @param {Network} net
 * @param {number} epoch
 */
const untilEarlyIn = (net, epoch) => sleep(net.slotStartMicros(firstSlotOf(epoch) + 0.6) / 1000 - Date.now());

/**
 * Operator 4 dies, and operator 3 too for the first epoch in which that costs a block but not the last one. Both are back before the last epoch.
 * @param {Network} net
 */
export async function killOperators(net) {
  const ours = clusterValidators(net.plan);
  await untilEarlyIn(net, AT.death);
  await net.stopOperator(4, "SIGKILL");
  for (let epoch = AT.death + 1; epoch <= JUDGED.last - 2; epoch++) {
    await untilEarlyIn(net, epoch);
    const due = (await net.beacon.proposerDuties(epoch)).filter(({ validator, slot }) => ours.includes(validator) && slot > firstSlotOf(epoch));
    if (due.length === 0 || due.some(({ slot }) => slot === firstSlotOf(epoch + 1) - 1)) continue;
    await net.stopOperator(3, "SIGKILL");
    await untilEarlyIn(net, epoch + 1);
    for (const operator of [3, 4]) net.startOperator(operator);
    net.report.note(`operator 4 died in epoch ${AT.death}, operator 3 in epoch ${epoch}; both were started in the next`);
    return;
  }
  throw new Error("no epoch has a block of ours before its last slot, and none in it");
}

/**
 * @param {Network} net
 * @param {number} node
 * @param {Range} epochs
 * @returns {Promise<Rewards>}
 */
async function ask({ program, layout }, node, { first, last }) {
  const epochs = ["--from-epoch", String(first), "--to-epoch", String(last)];
  return JSON.parse(await outputOf(program, ["rewards", "--api-url", layout.apiUrl(node), "--by", "validator", "--json", ...epochs]));
}

/**
 * Call it as soon as the node has the last epoch.
 * @param {Network} net
 * @param {number} node
 */
export async function claimLosses(net, node) {
  const { report } = net;
  const name = node === OBSERVER ? "the observer" : `operator ${node}`;
  const { total, blocks, epochs } = await ask(net, node, JUDGED);
  // An epoch's attestations are paid when the next one ends.
  const { finalized } = await net.beacon.finality();
  const isAhead = epochs.at(-1)?.is_finalized && finalized < JUDGED.last + 2;
  report.check(`${name} has the older epochs as finalized, and none before the chain`, epochs[0].is_finalized && !isAhead, `${epochs.filter((one) => one.is_finalized).length} of ${epochs.length}`);

  const rows = [];
  for (const epoch of range(JUDGED)) {
    const { validators } = await ask(net, node, { first: epoch, last: epoch });
    rows.push(...validators.map(({ sums }) => sums));
  }
  const causes = total.gwei?.lost_by_cause ?? {};
  const operators = total.gwei?.lost_by_operator ?? {};
  report.check(`${name}: the losses by cause add up to the difference from the ideal`, rows.every(addsUp) && addsUp(total) && totalOf(causes) > 0, `${rows.filter(addsUp).length} of ${rows.length}; ${JSON.stringify(causes)}`);
  report.check(`${name}: the ledger explains every loss`, !("no_record" in causes || "unexplained" in causes), Object.keys(causes).join(", "));
  report.check(`${name} charges the dead operators, and no other`, Object.keys(operators).join() === "3,4", JSON.stringify(operators));
  const paid = blocks.filter((one) => one.missed_because === null);
  report.check(`${name} names missed blocks`, paid.length < blocks.length, `${blocks.length - paid.length} of ${blocks.length}`);
  if (node !== OBSERVER) report.check(`${name} knows the fee recipient of each block`, paid.length > 0 && paid.every((one) => one.fee_recipient), `${paid.filter((one) => one.fee_recipient).length} of ${paid.length}`);
}
