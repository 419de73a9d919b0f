// The check for a second signer, by Lighthouse's own word on liveness.
import { epochOf, firstSlotOf } from "../../lib/beacon-api.mjs";
import { dutyKey } from "../../lib/keys.mjs";
import { examples } from "../../lib/report.mjs";
import { windowOf } from "../../lib/window.mjs";
import { assignValidators } from "../../network/setup/validators.mjs";
import { LAST_EPOCH, NEWCOMERS } from "./plan.mjs";
/** @import { DutyRow } from "../../lib/types.mjs" */
/** @import { Network } from "../../network/network.mjs" */
/** @import { Prometheus } from "../../network/prometheus.mjs" */

export const SECOND_SIGNER_ALERT = "CapstanSecondSigner";
/** The node names a second signer that outlasts the first epoch after the wait, and the rule waits a minute more. */
const PAGED_BY = firstSlotOf(LAST_EPOCH + 1) + 10;

/** @param {Network} net */
export async function registerNewcomers(net) {
  const { account, silent, live } = NEWCOMERS;
  await assignValidators(net.layout, net.capstan, { account, address: net.state.accounts[account], operators: net.plan.operators, indices: [silent, live] });
  net.report.note(`validators ${silent} and ${live} are registered in slot ${net.slot}`);
}

/**
 * The check rightly withholds the newcomers' duties in their wait, and the live one's afterwards.
 * @param {DutyRow} duty
 */
export function maySign({ validator_index: validator, slot }) {
  if (validator === NEWCOMERS.silent) return epochOf(slot) >= LAST_EPOCH;
  return validator !== NEWCOMERS.live;
}

/**
 * @param {Network} net
 * @param {number} validator
 */
function epochsOnChain({ evidence }, validator) {
  return evidence.duties.filter((duty) => duty.validator === validator && evidence.included.has(dutyKey(duty))).map(({ slot }) => epochOf(slot));
}

/**
 * @param {Network} net
 * @param {Prometheus} prometheus
 */
export async function claimNewcomers(net, prometheus) {
  const { evidence, plan, report } = net;
  const { silent, live } = NEWCOMERS;
  const attested = epochsOnChain(net, silent);
  report.check("the silent newcomer attests as soon as its wait is over", attested[0] === LAST_EPOCH, `in the epochs ${attested.join(" ") || "none"}`);
  const roles = ["attester", "aggregator", "payload_attester", "proposer"];
  const signed = roles.flatMap((role) => evidence.items(role, windowOf(0, LAST_EPOCH + 1))).filter(({ validator }) => validator === live);
  const elsewhere = epochsOnChain(net, live);
  report.check("no operator signs for the newcomer that is live elsewhere", elsewhere.includes(LAST_EPOCH) && signed.length === 0, `live in the epochs ${elsewhere.join(" ")}; ${signed.length} signed${examples(signed, ({ key }) => key)}`);
  const paged = async () => (await prometheus.firing()).filter(({ alertname }) => alertname === SECOND_SIGNER_ALERT).length;
  while ((await paged()) < plan.operators.length && net.slot < PAGED_BY) await net.reach(net.slot + 1);
  const count = await paged();
  report.check(`${SECOND_SIGNER_ALERT} fires at every operator`, count === plan.operators.length, `at ${count} in slot ${net.slot}`);
}
