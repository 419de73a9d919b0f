// What a large committee costs Capstan and Anchor in the same slots, under Gloas and Glamsterdam.
import { noteRefusals } from "../../judge/claims.mjs";
import { seatsIn } from "../../judge/due.mjs";
import { noteLedgers } from "../../judge/ledger-claims.mjs";
import { MEASURED_VALIDATORS, describeShare, meanOf, noteTimes, timeSlots } from "../../judge/processor.mjs";
import { claimNoSlashableVotes } from "../../judge/safety.mjs";
import { span } from "../../lib/report.mjs";
import { windowOf } from "../../lib/window.mjs";
import { claimDuties } from "../../judge/beside-anchor.mjs";
import { startCommittee } from "../../network/anchor.mjs";
import { ANCHORS, CAPSTANS, forkEpochOf, nameOf } from "../../lib/anchor.mjs";
/** @import { Network } from "../../network/network.mjs" */

const PROCESSOR_TARGET = { client: "Anchor", most: 0.33 };
const SETTLING_SLOTS = 3;
/** Anchor 1.5 has three debug logs. Without them it logs no more than Capstan does. */
const NO_DEBUG_LOG = { "logfile-max-number": 0, "libp2p-log-level": "info", "discv5-log-level": "info" };

/**
 * @param {Network} net
 * @param {{ secondsPerSlot: number, step: (text: string) => void }} input
 */
export async function startAnchorCost(net, input) {
  await startCommittee(net, input, { anchorFlags: NO_DEBUG_LOG });
  input.step(`all operators run in slot ${net.slot}`);
}

/** @param {Network} net */
export async function runAnchorCost(net) {
  const { report } = net;
  const epoch = forkEpochOf(net.plan) + 1;
  const window = windowOf(epoch);
  // The beacon node tells an epoch's seats only while it lasts.
  const [times, seats] = await Promise.all([timeSlots(net, window), net.reach(window.from + 1).then(() => seatsIn(net, epoch))]);
  await net.reach(window.to + SETTLING_SLOTS);

  report.section(`both do all the work, ${span(window)}`);
  await report.attempt("the duties", () => claimDuties(net, window, seats));
  claimNoSlashableVotes(net);
  await net.readLedgers(window, CAPSTANS);
  noteLedgers(net, window, CAPSTANS);
  noteRefusals(net);

  report.section("processor time");
  noteTimes(net, times, nameOf);
  report.note(describeShare(meanOf(times, CAPSTANS) / meanOf(times, ANCHORS), PROCESSOR_TARGET, MEASURED_VALIDATORS));
}
