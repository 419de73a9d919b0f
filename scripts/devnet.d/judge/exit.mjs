// A voluntary exit, requested by its owner on the contract and followed on the beacon chain.
import { epochOf } from "../lib/beacon-api.mjs";
import { valueAt } from "../lib/maps.mjs";
import { clusterOf } from "../lib/plans.mjs";
import { askToExit } from "../network/calls.mjs";
import { judgeExit } from "./chain.mjs";
/** @import { Network } from "../network/network.mjs" */
/** @import { Look } from "./chain.mjs" */

/**
 * Sends the owner's transaction and looks at the validator in every slot from then on, until `stop`.
 * @param {Network} net
 * @param {number} validator
 */
export async function requestExit(net, validator) {
  const { plan, beacon } = net;
  const cluster = clusterOf(plan, validator);
  const { hash, block } = await askToExit(net, validator);
  const requested = net.epoch;
  net.report.note(`exit of validator ${validator} requested in slot ${net.slot}, block ${block} ${hash}`);

  /** @type {Look[]} */
  const looks = [];
  const before = net.onSlot;
  net.onSlot = async (slot) => {
    await before?.(slot);
    looks.push({ epoch: epochOf(await beacon.headSlot()), ...(await beacon.validator(validator)) });
  };
  return { validator, requested, looks, operators: cluster.operators, stop: () => (net.onSlot = before) };
}

/**
 * @param {Network} net
 * @param {Awaited<ReturnType<typeof requestExit>>} exit
 */
export function claimExit(net, { validator, requested, looks, operators }) {
  const { isInTime, isAtItsEpoch, exitEpoch, exitingEpoch, exitedEpoch } = judgeExit({ requested, looks });
  net.report.check("the validator is active_exiting within two epochs", isInTime, `requested in epoch ${requested}, active_exiting in epoch ${exitingEpoch ?? "-"}`);
  net.report.check("and exited at its epoch", isAtItsEpoch, `exit epoch ${exitEpoch ?? "-"}, first seen exited in epoch ${exitedEpoch ?? "-"}`);
  const booked = operators.filter((operator) => [...valueAt(net.ledgers, operator).values()].some((row) => row.role === "voluntary_exit" && row.validator_index === validator && row.outcome === "submitted"));
  net.report.check("every operator of its cluster has the exit in its ledger as submitted", booked.length === operators.length, `operators ${booked.join(" ") || "none"} of ${operators.join(" ")}`);
}
