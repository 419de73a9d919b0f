// The claims about ten operators on a bad network: each is measured and said in one line.
import { waitFor } from "../devnet.d/lib/wait.mjs";
import { accountBlocks, describeBlocks, describeTally, isDone, isIncluded, tally } from "./duties.mjs";
import { allPeers, conduct, describeConduct, describeMeshes, isFair, meshing } from "./meshes.mjs";
import { countInvalid, describePartings, isBlameless, readLogs, sumPartings } from "./penalties.mjs";
import { OPERATORS } from "./plan.mjs";
/** @import { Window } from "../devnet.d/lib/types.mjs" */
/** @import { NetnsNetwork } from "./network.mjs" */

/** Below zero a peer is not in meshes; below this it is not told of messages either. */
const GOSSIP_THRESHOLD = -4_000;

/**
 * Seconds from `since` until all meshes are there; null after the deadline.
 * @param {NetnsNetwork} net
 * @param {number} since
 * @param {number} deadlineSeconds
 */
async function meshed({ layout }, since, deadlineSeconds) {
  const there = async () => meshing(await allPeers(layout)).whole.length === OPERATORS.length;
  try {
    await waitFor("meshes", there, { deadlineMillis: since + deadlineSeconds * 1000 - Date.now(), everyMillis: 250 });
    return (Date.now() - since) / 1000;
  } catch {
    return null;
  }
}

/**
 * @param {NetnsNetwork} net
 * @param {string} claim
 * @param {{ since: number, limitSeconds: number }} input
 */
export async function claimMeshes(net, claim, { since, limitSeconds }) {
  const seconds = await meshed(net, since, 3 * limitSeconds);
  const shown = describeMeshes(await allPeers(net.layout));
  net.report.check(claim, seconds !== null && seconds < limitSeconds, `${seconds === null ? `not after ${3 * limitSeconds} s` : `${seconds.toFixed(1)} s`}; meshes ${shown}`);
}

/**
 * @param {NetnsNetwork} net
 * @param {string} claim
 * @param {Window} window
 */
export async function claimDuties(net, claim, window) {
  const sum = tally(net.evidence, await net.readLedgers(window), window);
  net.report.check(claim, isDone(sum), describeTally(sum, window));
}

/**
 * @param {NetnsNetwork} net
 * @param {string} claim
 * @param {Window} window
 */
export function claimBlocks(net, claim, window) {
  const account = accountBlocks(net.evidence, window);
  net.report.check(claim, isIncluded(account), describeBlocks(account, window));
}

/**
 * What operators hold against each other.
 * @param {NetnsNetwork} net
 */
async function conductOf(net) {
  const held = conduct(await allPeers(net.layout));
  /** @type {Map<string, number>} */
  const refused = new Map();
  /** @type {Map<string, number>} */
  const dropped = new Map();
  for (const operator of OPERATORS) {
    const status = await net.status(operator);
    for (const [rule, count] of Object.entries(status?.refused ?? {})) refused.set(rule, (refused.get(rule) ?? 0) + count);
    for (const [reason, count] of Object.entries(status?.dropped ?? {})) dropped.set(reason, (dropped.get(reason) ?? 0) + count);
  }
  return { held, dropped, text: describeConduct(held, refused) };
}

/**
 * @param {NetnsNetwork} net
 * @param {string} claim
 */
export async function claimConduct(net, claim) {
  const { held, text } = await conductOf(net);
  const partings = sumPartings(readLogs(net.layout, OPERATORS).partings, 0);
  net.report.check(claim, isFair(held) && isBlameless(partings), `${text}; ${describePartings(partings)}`);
}

/**
 * After a cut. Messages that were announced and asked for when the line went, or when connections of before it ended, are
 * not delivered, and the router may count each as a promise not kept (node/decisions/0015-gossip-wire.md). An honest peer may be
 * below zero for that, and out of meshes for a minute; `claimEnd` demands that it passes. Nobody may be treated worse.
 * @param {NetnsNetwork} net
 * @param {string} claim
 * @param {number} since
 */
export async function claimConductAfterCut(net, claim, since) {
  const { held, dropped, text } = await conductOf(net);
  const logs = readLogs(net.layout, OPERATORS);
  const [invalid, partings] = [countInvalid({ rejections: logs.rejections, dropped }, since), sumPartings(logs.partings, since)];
  const { whole } = meshing(await allPeers(net.layout));
  net.report.check(
    claim,
    isFair(held, GOSSIP_THRESHOLD) && invalid === 0 && isBlameless(partings),
    `${text}; ${invalid} invalid messages; ${describePartings(partings)}; all meshes whole at ${whole.length} operators`,
  );
}

/**
 * When everything has come to rest nothing is left of the cuts.
 * @param {NetnsNetwork} net
 */
export async function claimEnd(net) {
  await claimConduct(net, "no honest node is punished: no score is below 0");
  const all = await allPeers(net.layout);
  net.report.check("every mesh is whole", meshing(all).whole.length === OPERATORS.length, describeMeshes(all));
}
