// Runs a fault for a window of slots, and checks which duties were done in spite of it.
import { claimBlocks, claimSync, claimVotes } from "../../judge/claims.mjs";
import { ratio } from "../../judge/inclusion.mjs";
import { claimSelected, dutiesSeen } from "../../judge/ledger-claims.mjs";
import { accountDone } from "../../judge/ledgers.mjs";
import { clusterValidators } from "../../lib/plans.mjs";
import { inPercent, percent } from "../../lib/report.mjs";
import { windowOf } from "../../lib/window.mjs";
/** @import { Selected } from "../../judge/ledger-claims.mjs" */
/** @import { Window } from "../../lib/types.mjs" */
/** @import { Network } from "../../network/network.mjs" */

/** Operators that no fault strikes: their ledgers are read, and of the one with the wrong clock. Operator 4 is in every cluster. */
export const HEALTHY = [3, 4, 7];
const EPOCHS_EACH = 2;
/** The part of a slot by which its block is made. */
const AFTER_THE_BLOCK = 0.5;
/** @typedef {{ done: number, votes: number, blocks: number, sync: number, aggregates: number }} Limits */

/**
 * What is nearly always done although somebody is at fault. Of sixteen slots, one block may fail.
 * @type {Limits}
 */
export const LIMITS = { done: 0.97, votes: 0.98, blocks: 0.93, sync: 0.97, aggregates: 0.97 };
/** What of a ledger must say what is expected of every row, where the first and the last slot may be cut off. */
export const MOST = 0.9;

/**
 * The validators of all clusters.
 * @param {Network} net
 */
export const everybody = (net) => new Set(clusterValidators(net.plan));

/**
 * Runs `window` slots of a fault between `begin` and `end`; the epoch before it is for the change. `look` is taken at the end of
 * the window, while the fault lasts: what it sees goes to the judge.
 * @template S
 * @param {Network} net
 * @param {{ begin?: () => unknown, look?: () => Promise<S>, end?: () => unknown }} input
 */
export async function during(net, { begin, look, end }) {
  await begin?.();
  const { epoch } = net;
  const window = windowOf(epoch + 1, epoch + EPOCHS_EACH);
  try {
    await net.reach(window.to);
    const seen = await look?.();
    // The last slot's aggregates may still be on their way into the next block; stopping and starting programs now would make them late.
    await net.reach(window.to + 1, AFTER_THE_BLOCK);
    return { window, seen };
  } finally {
    await end?.();
  }
}

/**
 * @param {Network} net
 * @param {Window} window
 * @param {number[]} [operators]
 */
export const rowsOf = (net, window, operators = HEALTHY) => operators.flatMap((operator) => net.rows(operator, window));

/**
 * What must be done of the duties of `validators`: by the beacon node, the validators' secrets, the proxies and the blocks.
 * @param {Network} net
 * @param {Window} window
 * @param {Selected} selection
 * @param {{ validators: Set<number>, claim: string, limits?: Limits }} input
 */
export function claimDone(net, window, selection, { validators, claim, limits = LIMITS }) {
  const accounts = HEALTHY.map((operator) => accountDone({ ...dutiesSeen(net, window, operator, selection), validators }));
  /** @param {"due" | "done"} name */
  const sum = (name) => accounts.reduce((total, account) => total + account[name], 0);
  const [due, done] = [sum("due"), sum("done")];
  const missing = accounts.flatMap((account) => account.missing).slice(0, 4);
  net.report.check(
    `${claim}: ${inPercent(limits.done)} of what can be done is done`,
    due > 0 && ratio(done, due) >= limits.done,
    `${done} of ${due} duties of operators ${HEALTHY.join(" ")} taken by a beacon node (${percent(ratio(done, due))})${missing.length > 0 ? `; missing ${missing.join(" ")}` : ""}`,
  );
  claimVotes(net, window, { share: limits.votes, validators, claim: `${claim}: ${inPercent(limits.votes)} of the attestations are in blocks` });
  claimBlocks(net, window, { share: limits.blocks, isCounted: (proposer) => proposer !== undefined && validators.has(proposer), claim: `${claim}: ${inPercent(limits.blocks)} of the slots have their block` });
  claimSync(net, window, { share: limits.sync, validators, claim: `${claim}: ${inPercent(limits.sync)} of the sync messages whose next slot has a block are in its sync aggregate` });
  claimSelected(net, window, selection, { share: limits.aggregates, validators, prefix: `${claim}: ` });
}
