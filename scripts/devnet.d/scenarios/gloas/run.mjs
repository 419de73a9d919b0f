// The chain that lives on Capstan alone goes from Fulu to Gloas, first by the rules of Alan and then by those of Boole. Then an operator dies, and
// then the payload of a block does not come.
import { PTC_SIZE } from "@lodestar/params";
import { claimBlocks, claimFinality, claimRecipients, claimSync, claimVotes, noteRefusals, recipientsOf } from "../../judge/claims.mjs";
import { ratio } from "../../judge/inclusion.mjs";
import { claimSelected, selectedIn, noteLedgers } from "../../judge/ledger-claims.mjs";
import { accountPayloads, accountSeats, accountStatuses } from "../../judge/payloads.mjs";
import { claimBalances } from "../../judge/totals.mjs";
import { firstSlotOf } from "../../lib/beacon-api.mjs";
import { post } from "../../lib/http.mjs";
import { SLOTS_PER_EPOCH } from "../../lib/layout.mjs";
import { examples, percent, span } from "../../lib/report.mjs";
import { slotsOf, windowOf } from "../../lib/window.mjs";
import { votesOfAttestation } from "../../network/evidence/votes.mjs";
/** @import { Attestation, Window } from "../../lib/types.mjs" */
/** @import { Network } from "../../network/network.mjs" */

export const FORKS = { fulu: 0, gloas: 3, boole: 6 };
const LIMITS = { payloads: 0.98, statuses: 0.99, seats: 0.95 };
/** With one operator of each committee missing: the leader of a round may be the dead one. */
const WITH_ONE_DEAD = { payloads: 0.87, statuses: 0.99, seats: 0.9 };
const DEAD = 2;

/**
 * @param {Network} net
 * @param {Window} window
 * @param {typeof LIMITS} limits
 * @param {string} [prefix]
 */
function claimPayloads(net, window, limits, prefix = "") {
  const { report, evidence } = net;
  const { blocks } = evidence;
  const payloads = accountPayloads({ window, blocks });
  report.check(`${prefix}${percent(limits.payloads)} of the slots have a block and its payload`, ratio(payloads.full, payloads.due) >= limits.payloads, `${span(window)}: ${payloads.full} of ${payloads.due}${examples(payloads.missing)}`);
  /** @param {Attestation} attestation */
  const votesOf = (attestation) => votesOfAttestation(attestation, evidence.committees);
  const votes = accountStatuses({ window, blocks, votesOf });
  report.check(`${prefix}${percent(limits.statuses)} of the attestations say of the payload what is so`, votes.known > 0 && ratio(votes.right, votes.known) >= limits.statuses, `${span(window)}: ${votes.right} of ${votes.known}${examples(votes.wrong)}`);
  const seats = accountSeats({ window, blocks, seats: PTC_SIZE });
  report.check(`${prefix}${percent(limits.seats)} of the payload attestations are in the next block`, seats.due > 0 && ratio(seats.right, seats.due) >= limits.seats, `${span(window)}: ${seats.right} of ${seats.due} seats${examples(seats.missing)}`);
}

/**
 * Every proposer's wishes reached a beacon node before its slot.
 * @param {Network} net
 * @param {Window} window
 */
function claimPreferences(net, window) {
  const accepted = net.evidence.accepted("proposer_preferences", window);
  const due = [...slotsOf(window)];
  const missing = due.filter((slot) => !accepted.has(`proposer_preferences/${slot}/${net.evidence.proposerOf(slot)}`));
  net.report.check("the preferences of every proposer were accepted", missing.length === 0, `${span(window)}: ${due.length - missing.length} of ${due.length}${examples(missing)}`);
}

/**
 * Has all beacon nodes refuse payloads, or take them again.
 * @param {Network} net
 * @param {boolean} isRefused
 */
const refusePayloads = (net, isRefused) =>
  Promise.all(net.layout.beacons.map(({ url }) => post(`${url}/devnet/payloads`, { isRefused })));

/** @param {Network} net */
export async function runGloas(net) {
  const { report } = net;
  report.section("from Fulu to Gloas, by the rules of Alan and of Boole");
  const window = windowOf(FORKS.gloas, FORKS.boole + 2);
  await net.reachEndOf(FORKS.boole + 3);
  claimFinality(net, { from: FORKS.gloas, to: FORKS.boole + 3, slotsPerEpoch: SLOTS_PER_EPOCH });
  claimBlocks(net, window);
  claimPayloads(net, window, LIMITS);
  claimPreferences(net, window);
  claimVotes(net, window);
  claimSync(net, window);
  claimSelected(net, window, await selectedIn(net, window));
  await net.readLedgers(window);
  await claimBalances(net);
  noteLedgers(net, window);

  report.section("one operator dead");
  await net.stopOperator(DEAD, "SIGKILL");
  const first = net.epoch + 1;
  const dead = windowOf(first, first + 1);
  await net.reachEndOf(first + 2);
  claimPayloads(net, dead, WITH_ONE_DEAD, "one operator dead: ");
  claimVotes(net, dead, { share: 0.98, claim: "one operator dead: 98 % of the attestations are in blocks" });
  net.startOperator(DEAD);

  report.section("a payload that does not come");
  const slot = firstSlotOf(net.epoch + 1) + 2;
  await net.reach(slot - 1, 0.95);
  await refusePayloads(net, true);
  // its operator offers it until the slot is over
  await net.reach(slot + 1, 0.05);
  await refusePayloads(net, false);
  const after = { from: slot + 1, to: slot + SLOTS_PER_EPOCH };
  await net.reach(after.to + 2);
  const { missing } = accountPayloads({ window: { from: slot, to: slot }, blocks: net.evidence.blocks });
  report.check("the block stands without its payload", net.evidence.blocks.has(slot) && missing.length === 1, `slot ${slot}`);
  claimPayloads(net, after, { ...WITH_ONE_DEAD, statuses: 0.98 }, "after a payload that did not come: ");

  report.section("all along");
  claimRecipients(net, { from: 1, to: after.to }, recipientsOf(net));
  noteRefusals(net);
}
