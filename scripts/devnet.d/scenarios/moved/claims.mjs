// The claims about validators that move to other operators.
import { claimVotes } from "../../judge/claims.mjs";
import { lostRows } from "../../judge/faults.mjs";
import { LAST_EPOCH, claimTakeover, judgeTakeover, listed, signedBy } from "../../judge/takeover.mjs";
import { epochOf, firstSlotOf } from "../../lib/beacon-api.mjs";
import { SLOTS_PER_EPOCH } from "../../lib/layout.mjs";
import { valueAt } from "../../lib/maps.mjs";
import { clustersOf, range } from "../../lib/plans.mjs";
import { inPercent } from "../../lib/report.mjs";
import { windowOf } from "../../lib/window.mjs";
import { moving } from "../../network/moving.mjs";
/** @import { Signed } from "../../judge/signatures.mjs" */
/** @import { Side, SlotDuty, Status, Window } from "../../lib/types.mjs" */
/** @import { Moved } from "../../network/moving.mjs" */
/** @import { Network } from "../../network/network.mjs" */

/** Of those who stay with operators that know the contract, nearly every vote is in a block. */
const STEADY_SHARE = 0.98;
/** Why an operator does not sign that has not read the contract for too long. */
const TOO_OLD = ["registry_too_old"];

/**
 * The validators that stay with the operators of a side.
 * @param {Network} net
 * @param {Side} side
 */
export const stayingWith = (net, { operators }) => new Set(clustersOf(net.plan, operators[0]).filter((cluster) => cluster !== net.plan.clusters.at(-1)).flatMap(range));

/**
 * A time in which the execution clients of a side did not answer, in microseconds, and what its operators said at its end.
 * @typedef {{ side: Side, from: number, to: number, statuses: (Status | null)[] }} Cut
 */

/**
 * The validators of `side` that did not move, in whole epochs in which it knew the contract.
 * @param {Network} net
 * @param {Side} side
 * @param {Window} window
 * @param {string} claim
 */
function claimSteady(net, side, { from, to }, claim) {
  claimVotes(net, windowOf(from, to), { share: STEADY_SHARE, validators: stayingWith(net, side), claim: `${claim}: ${inPercent(STEADY_SHARE)} of the attestations of the ${side.name} operators' other validators are in blocks` });
}

/**
 * @param {Network} net
 * @param {Cut} cut
 */
function claimNotReady(net, { statuses }) {
  const reasons = statuses.map((status) => status?.not_ready_because?.join("; ") ?? "no answer");
  net.report.check("without an execution client they say that they are not ready", statuses.every((status) => status?.ready === false), reasons[0]);
}

/**
 * @param {Network} net
 * @param {Signed} seen
 * @param {{ moved: Moved, cut: Cut }} outcome
 */
export function judgeStartedWithoutClient(net, seen, { moved, cut }) {
  const signed = signedBy(seen, cut.side.operators, ({ micros }) => micros >= cut.from && micros <= cut.to);
  net.report.check("who has not read the contract since its start signs no attestation and no block", signed.length === 0, `slot/validator ${listed(signed)}`);
  claimNotReady(net, cut);
  claimTakeover(net, seen, moved);
  claimSteady(net, moved.to, { from: moved.registeredIn, to: moved.registeredIn + LAST_EPOCH }, "meanwhile");
  claimSteady(net, cut.side, { from: moved.registeredIn + LAST_EPOCH + 1, to: moved.registeredIn + LAST_EPOCH + 2 }, "two epochs after the execution client answers again");
}

/**
 * Whether a duty's slot begins more than an epoch after the last block that the operators can have read, and ends before they read again.
 * @param {Network} net
 * @param {Cut} cut
 */
const pauseOf = (net, cut) => {
  const epochMicros = SLOTS_PER_EPOCH * net.slotMillis * 1000;
  return (/** @type {{ slot: number }} */ { slot }) => net.slotStartMicros(slot) > cut.from + epochMicros && net.slotStartMicros(slot + 1) < cut.to;
};

/**
 * @param {Network} net
 * @param {Signed} seen
 * @param {Cut} cut
 */
function claimPause(net, seen, cut) {
  const signed = signedBy(seen, cut.side.operators, pauseOf(net, cut));
  net.report.check("an epoch after the last block that the old operators can have read they sign no attestation and no block", signed.length === 0, `slot/validator ${listed(signed)}`);
}

/**
 * @param {Network} net
 * @param {Signed} seen
 * @param {{ moved: Moved, cut: Cut }} outcome
 */
export function judgeLostClient(net, seen, { moved, cut }) {
  claimPause(net, seen, cut);
  claimNotReady(net, cut);
  const ages = cut.statuses.map((status) => status?.safety?.registry);
  net.report.check("and that the registry is stale", ages.every((age) => age?.is_too_old === true), ages.map((age) => `${age?.seconds ?? "?"} s of ${age?.limit_seconds ?? "?"}`).join(", "));
  const isPaused = pauseOf(net, cut);
  const rows = cut.side.operators.flatMap((operator) => [...valueAt(net.ledgers, operator).values()]).filter((row) => row.role === "attester" && isPaused(row));
  const lost = lostRows(rows, TOO_OLD);
  net.report.check(
    "their ledgers name the registry as the reason of every attestation that is missing",
    lost.due > 0 && lost.submitted === 0 && lost.unexplained.length === 0,
    `${lost.due} attestations due, ${lost.submitted} submitted, ${[...lost.counts].map(([reason, count]) => `${count} ${reason}`).join(", ") || "none failed"}`,
  );
  const answersIn = net.slotAt(cut.to / 1000);
  const first = Math.min(...signedBy(seen, cut.side.operators, ({ slot }) => slot > answersIn).map((key) => Number(key.split("/")[0])));
  net.report.check("and they resume by themselves within an epoch", first <= answersIn + SLOTS_PER_EPOCH, `the client answers again in slot ${answersIn}, the next signature is for slot ${first}`);
  claimTakeover(net, seen, moved);
  claimSteady(net, moved.to, { from: moved.registeredIn, to: moved.registeredIn + LAST_EPOCH }, "meanwhile");
  claimSteady(net, cut.side, { from: moved.registeredIn + LAST_EPOCH + 1, to: moved.registeredIn + LAST_EPOCH + 2 }, "two epochs after the execution client answers again");
}

/**
 * @param {Network} net
 * @param {Signed} seen
 * @param {{ moved: Moved, backSince: number }} outcome
 */
export function judgeTookBack(net, seen, { moved, backSince }) {
  /** @param {SlotDuty} item */
  const isTheirs = ({ slot, validator }) => slot >= moved.since && slot < firstSlotOf(epochOf(backSince) + LAST_EPOCH + 1) && moving(net.plan).has(validator);
  const astray = signedBy(seen, moved.to.operators, isTheirs);
  net.report.check("the operators that had the validators for a moment sign nothing for them", astray.length === 0, `slot/validator ${listed(astray)}`);
  const { silent } = judgeTakeover({ seen, included: net.evidence.included, validators: moving(net.plan), operators: moved.from.operators, since: backSince });
  net.report.check(`and those that have them again sign for every validator within ${LAST_EPOCH} epochs`, silent.length === 0, `validators without an attestation of theirs in a block: ${listed(silent)}`);
  claimSteady(net, moved.from, { from: moved.registeredIn, to: moved.registeredIn + LAST_EPOCH }, "meanwhile");
}

/**
 * @param {Network} net
 * @param {Signed} seen
 * @param {{ moved: Moved, cut: Cut }} outcome
 */
export function judgeStartedBehind(net, seen, { moved, cut }) {
  claimPause(net, seen, cut);
  claimTakeover(net, seen, moved);
}
