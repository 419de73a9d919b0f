// Every role's duties, by the witness's chain and geth. None of it is an operator's word.
import { claimBlocks, claimSync, claimVotes } from "../../judge/claims.mjs";
import { dueIn } from "../../judge/due.mjs";
import { ratio } from "../../judge/inclusion.mjs";
import { stateAt } from "../../judge/income/chain.mjs";
import { accountOurSeats } from "../../judge/payloads.mjs";
import { promiseOf, readProposals } from "../../judge/proposals.mjs";
import { firstSlotOf } from "../../lib/beacon-api.mjs";
import { request } from "../../lib/http.mjs";
import { SLOTS_PER_EPOCH } from "../../lib/layout.mjs";
import { valueAt } from "../../lib/maps.mjs";
import { clusterValidators } from "../../lib/plans.mjs";
import { examples, inPercent, span } from "../../lib/report.mjs";
import { slotsOf, windowOf } from "../../lib/window.mjs";
import { FORK_EPOCH } from "./plan.mjs";
/** @import { BeaconStateGloas } from "@lodestar/state-transition" */
/** @import { Window } from "../../lib/types.mjs" */
/** @import { Connection } from "../../network/helper/client.mjs" */
/** @import { Network } from "../../network/network.mjs" */

/** Of each role's duties. */
const DONE_SHARE = 0.99;
/** The pool has blobs again half a second after a block, but not while the first beacon node is away. */
const LADEN_SHARE = 0.75;

/**
 * Who has each seat of the payload timeliness committees of an epoch that has just ended, by slot. The state has those of the epoch before it first.
 * @param {Connection} beacon
 * @param {number} epoch
 * @returns {Promise<[number, number[]][]>}
 */
export async function payloadCommitteesIn(beacon, epoch) {
  if (epoch < FORK_EPOCH) return [];
  const window = windowOf(epoch);
  const { ptcWindow } = /** @type {BeaconStateGloas} */ (await stateAt(beacon, window.to));
  return [...slotsOf(window)].map((slot, at) => [slot, ptcWindow.getReadonly(SLOTS_PER_EPOCH + at).getAll()]);
}

/**
 * @param {Network} net
 * @param {string} claim
 * @param {number} share
 * @param {(number | string)[]} due
 * @param {(number | string)[]} good
 */
function claimShare({ report }, claim, share, due, good) {
  const missing = due.filter((one) => !good.includes(one));
  const count = due.length - missing.length;
  report.check(`${share === 1 ? "all" : inPercent(share)} of ${claim}`, count > 0 && ratio(count, due.length) >= share, `${count} of ${due.length}${examples(missing)}`);
}

/**
 * Whether the witness hands out as many blobs as the block of a slot names.
 * @param {Network} net
 * @param {number} slot
 */
async function hasBlobs({ layout, evidence }, slot) {
  /** @type {{ data: string[] }} */
  const { data } = await request(`${layout.beaconUrl}/eth/v1/beacon/blobs/${slot}`);
  return data.length === promiseOf(valueAt(evidence.blocks, slot)).blobs.length;
}

/**
 * @param {Network} net
 * @param {string} fork
 * @param {Window} window
 */
async function claimProposals(net, fork, window) {
  const { due, landed, paid, laden } = await readProposals(net, window, []);
  claimShare(net, `Capstan's blocks of ${fork} are in the witness's chain, with their payload in geth's`, 1, due, landed);
  claimShare(net, "these pay the owner, by its balance", 1, landed, paid);
  claimShare(net, "these carry transactions, and the blobs that their block names", LADEN_SHARE, landed, laden);
  const received = [];
  for (const slot of laden) if (await hasBlobs(net, slot)) received.push(slot);
  claimShare(net, "those have brought the witness their blobs", 1, laden, received);
}

/**
 * @param {Network} net
 * @param {Window} window across the fork
 * @param {Map<number, number[]>} committees
 */
export async function claimDuties(net, window, committees) {
  const { evidence, report } = net;
  const ours = new Set(clusterValidators(net.plan));
  const fork = firstSlotOf(FORK_EPOCH);
  claimVotes(net, window);
  claimSync(net, window);
  const seats = accountOurSeats({ blocks: evidence.blocks, committees, validators: ours });
  report.check(`${inPercent(DONE_SHARE)} of the payload attestations are in the next block`, seats.due > 0 && ratio(seats.right, seats.due) >= DONE_SHARE, `${span({ from: fork, to: window.to })}: ${seats.right} of ${seats.due} seats${examples(seats.missing)}`);
  claimBlocks(net, window, { share: 1, isCounted: (proposer) => proposer !== undefined && ours.has(proposer), claim: "every block of Capstan's validators is in the chain" });
  await claimProposals(net, "Fulu", { from: window.from, to: fork - 1 });
  await claimProposals(net, "Gloas", { from: fork, to: window.to });
  const due = await dueIn(net, window, []);
  // The chain does not show who made these.
  for (const role of ["aggregator", "sync_committee_contribution", "proposer_preferences"]) {
    claimShare(net, `${role} are taken by a beacon node`, DONE_SHARE, [...valueAt(due, role)], [...evidence.accepted(role, window)]);
  }
}
