// Every role's duties, by the chain and the beacon node. None of it is an operator's word.
import { PTC_SIZE } from "@lodestar/params";
import { claimBlocks, claimSync, claimVotes } from "./claims.mjs";
import { dueIn } from "./due.mjs";
import { ratio } from "./inclusion.mjs";
import { leaderOf } from "./leaders.mjs";
import { accountPayloads, accountSeats } from "./payloads.mjs";
import { firstSlotOf } from "../lib/beacon-api.mjs";
import { valueAt } from "../lib/maps.mjs";
import { clusterValidators } from "../lib/plans.mjs";
import { examples, inPercent, span } from "../lib/report.mjs";
import { slotsOf } from "../lib/window.mjs";
import { clientOf, forkEpochOf, nameOf } from "../lib/anchor.mjs";
/** @import { SlotDuty, Window } from "../lib/types.mjs" */
/** @import { Network } from "../network/network.mjs" */

/** Of each role's duties. */
const DONE_SHARE = 0.99;

/**
 * What the beacon node took of a role: in the slots that each client leads, and from whom.
 * @param {Network} net
 * @param {Window} window
 * @param {string} role
 * @param {string[]} due
 */
function claimTaken({ evidence, plan, report }, window, role, due) {
  const taken = evidence.accepted(role, window);
  const count = (/** @type {string[]} */ keys, among = taken) => keys.filter((key) => among.has(key)).length;
  const byLeader = [...Map.groupBy(due, (key) => clientOf(leaderOf(plan, Number(key.split("/")[1]))))];
  const led = byLeader.map(([client, keys]) => `${client} ${count(keys)} of ${keys.length}`).sort();
  const own = plan.operators.map((operator) => `${nameOf(operator)} ${count(due, valueAt(evidence.traffic, operator).accepted(role, window))}`);
  const missing = due.filter((key) => !taken.has(key));
  report.check(
    `${inPercent(DONE_SHARE)} of ${role} are taken by the beacon node, whoever leads`,
    byLeader.length === 2 && byLeader.every(([, keys]) => ratio(count(keys), keys.length) >= DONE_SHARE),
    `led by ${led.join(", ")}; handed in by ${own.join(", ")}${examples(missing, (key) => key.slice(role.length + 1))}`,
  );
}

/**
 * @param {Network} net
 * @param {Window} window of Gloas
 * @param {(proposer: number | undefined) => boolean} isOurs
 */
function claimPayloads({ evidence, report }, window, isOurs) {
  const { blocks } = evidence;
  const due = [...slotsOf(window)].filter((slot) => isOurs(evidence.proposerOf(slot)));
  const missing = accountPayloads({ window, blocks }).missing.filter((slot) => due.includes(slot));
  report.check("every block of the committee has its payload", due.length > 0 && missing.length === 0, `${span(window)}: ${due.length - missing.length} of ${due.length}${examples(missing)}`);
  const seats = accountSeats({ window, blocks, seats: PTC_SIZE });
  report.check(`${inPercent(DONE_SHARE)} of all payload attestations are in the next block`, ratio(seats.right, seats.due) >= DONE_SHARE, `${span(window)}: ${seats.right} of ${seats.due} seats${examples(seats.missing)}`);
}

/**
 * @param {Network} net
 * @param {Window} window which ends after the fork
 * @param {SlotDuty[]} seats
 */
export async function claimDuties(net, window, seats) {
  const ours = new Set(clusterValidators(net.plan));
  const isOurs = (/** @type {number | undefined} */ proposer) => proposer !== undefined && ours.has(proposer);
  claimVotes(net, window);
  claimSync(net, window);
  claimBlocks(net, window, { share: DONE_SHARE, isCounted: isOurs, claim: `${inPercent(DONE_SHARE)} of the committee's proposals are in the chain` });
  claimPayloads(net, { from: Math.max(window.from, firstSlotOf(forkEpochOf(net.plan))), to: window.to }, isOurs);
  for (const [role, keys] of await dueIn(net, window, seats)) claimTaken(net, window, role, [...keys]);
}
