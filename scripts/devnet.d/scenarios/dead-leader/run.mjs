// One operator of four is killed. Once it counts as silent its slots are hardly slower than the others, and when it is back it leads again.
// The negative control does without `consensus.skip_silent_leaders`.
import { claimBlocks, claimRecipients, claimSync, claimVotes, recipientsOf } from "../../judge/claims.mjs";
import { INTERVALS, SILENT_SLOTS, noteTimesWithout, shownTimes, timesWithout } from "../../judge/leaders.mjs";
import { claimSelected, noteLedgers, selectedIn } from "../../judge/ledger-claims.mjs";
import { claimNoSlashableVotes } from "../../judge/safety.mjs";
import { firstSlotOf } from "../../lib/beacon-api.mjs";
import { SLOTS_PER_EPOCH } from "../../lib/layout.mjs";
import { ONE_COMMITTEE } from "../../lib/plans.mjs";
import { span } from "../../lib/report.mjs";
import { changeConfiguration } from "../../network/setup/operators.mjs";
import { LIMIT, costsNoTime, firstLed } from "./judge.mjs";
/** @import { Plan } from "../../lib/types.mjs" */
/** @import { Network } from "../../network/network.mjs" */

/**
 * Every block is the committee's, and is asked for without a delay, which would be in both sides of the ratio.
 * @satisfies {Plan}
 */
export const DEAD_LEADER = { ...ONE_COMMITTEE, name: "dead-leader" };

const DEAD = 4;
const LIVING = DEAD_LEADER.operators.filter((operator) => operator !== DEAD);
const UNNOTICED = { from: firstSlotOf(2), to: firstSlotOf(2) + SILENT_SLOTS - 1 };
const SILENT = { from: UNNOTICED.to + 1, to: UNNOTICED.to + 48 };
const BACK = { from: SILENT.to + 1, to: SILENT.to + SLOTS_PER_EPOCH };
const ALL = { from: UNNOTICED.from, to: BACK.to };
const SETTLING_SLOTS = 2;
const CONTROL_SLOTS = 12;

/** @param {Network} net */
async function claimNoneLost(net) {
  claimBlocks(net, ALL, { share: 1, claim: "every slot has a block that an operator published" });
  claimRecipients(net, ALL, recipientsOf(net));
  claimVotes(net, ALL, { share: 1, claim: "every attestation is in a block" });
  claimSync(net, ALL, { share: 1, claim: "every sync message is in a block" });
  claimSelected(net, ALL, await selectedIn(net, ALL));
  claimNoSlashableVotes(net);
}

/** @param {Network} net */
async function control(net) {
  net.report.section("negative control: every round is waited for");
  await Promise.all(net.plan.operators.map((operator) => net.stopOperator(operator)));
  for (const operator of LIVING) changeConfiguration(net.layout, operator, (text) => `${text}\n[consensus]\nskip_silent_leaders = false\n`);
  await Promise.all(LIVING.map((operator) => net.restart(operator)));
  const from = net.slot + SETTLING_SLOTS + SILENT_SLOTS;
  const window = { from, to: from + CONTROL_SLOTS - 1 };
  await net.reach(window.to + 1, 0.2);
  const times = timesWithout(net, window, DEAD);
  for (const [kind, name] of INTERVALS) net.report.check(`${name} in its slots is over the limit`, times[kind].ratio > LIMIT, `${span(window)}: ${shownTimes(times[kind])}`);
}

/** @param {Network} net */
export async function runDeadLeader(net) {
  const { report } = net;
  report.section(`operator ${DEAD} is dead in ${span({ from: ALL.from, to: SILENT.to })}`);
  await net.reach(UNNOTICED.from - 1);
  await net.stopOperator(DEAD, "SIGKILL");
  await net.reach(SILENT.to, 0.99);
  net.startOperator(DEAD);
  await net.reach(BACK.to + SETTLING_SLOTS);

  noteTimesWithout(net, UNNOTICED, DEAD, `before it counts as silent (${span(UNNOTICED)})`);
  const times = timesWithout(net, SILENT, DEAD);
  for (const [kind, name] of INTERVALS) {
    report.check(`${name} in its slots is at most ${LIMIT} times that of the others`, costsNoTime(times[kind]), `${span(SILENT)}: ${shownTimes(times[kind])}`);
  }
  await net.readLedgers(ALL, LIVING);
  const led = firstLed(LIVING.map((operator) => net.rows(operator, BACK)), DEAD);
  report.check("it leads round 1 within an epoch of its start, by the others' ledgers", led !== undefined, `started before slot ${BACK.from}, ${led === undefined ? `has not led by slot ${BACK.to}` : `leads slot ${led}`}`);
  await claimNoneLost(net);
  noteLedgers(net, ALL, LIVING);
  await control(net);
}
