// 100 SIGKILLs at random moments, half of them to two operators at once, while owners request exits: nothing slashable is signed, and no exit is lost.
import { randomInt } from "node:crypto";
import { claimVotes } from "../../judge/claims.mjs";
import { claimHistories } from "../../judge/safety.mjs";
import { claimPairs, signaturesSeen } from "../../judge/signatures.mjs";
import { clusterValidators, range } from "../../lib/plans.mjs";
import { sleep } from "../../lib/wait.mjs";
import { windowOf } from "../../lib/window.mjs";
import { askToExit } from "../../network/calls.mjs";
/** @import { Plan } from "../../lib/types.mjs" */
/** @import { Network } from "../../network/network.mjs" */

/**
 * Two operators that die together often leave a cluster of four without a quorum. The helper keeps the chain going.
 * @satisfies {Plan}
 */
export const KILLS = {
  name: "kills",
  operators: range({ first: 1, last: 7 }),
  validators: 128,
  helper: { first: 36, last: 127 },
  clusters: [
    { account: 8, operators: [1, 2, 3, 4], first: 0, last: 11 },
    { account: 9, operators: [4, 5, 6, 7], first: 12, last: 23 },
    { account: 9, operators: [1, 2, 3, 4, 5, 6, 7], first: 24, last: 35 },
  ],
  beacons: ["beacon"],
  forks: { fulu: 0, boole: 8 },
  shardCommitteePeriod: 1,
};

/** Every third strike hits two operators: 50 die alone and 50 in pairs. */
const STRIKES = 75;
const STRIKES_PER_EXIT = 6;
/** A node needs two or three slots to be at work again, so some die while they start. */
const LONGEST_PAUSE_SLOTS = 3;
/** Operators repeat their partial signature of an unfinished exit after 21 minutes. */
const EXIT_DEADLINE_MILLIS = 1_500_000;

/** @param {Network} net */
export async function runKills(net) {
  const { report, plan } = net;
  const leaving = clusterValidators(plan).filter((validator) => validator % 3 === 0);
  await net.reachEndOf(0);
  const from = net.slot;
  report.section("SIGKILL at random moments");
  await strike(net, [...leaving]);
  const to = net.slot;
  const staying = new Set(clusterValidators(plan).filter((validator) => !leaving.includes(validator)));
  await Promise.all(plan.operators.map((operator) => net.ready(operator)));
  const after = windowOf(net.epoch + 1);
  await net.reach(after.to + 2);
  // Operators that never sign could not be slashed either.
  claimVotes(net, { from, to }, { share: 0.25, validators: staying, claim: "a quarter of the attestations meanwhile are in blocks" });
  claimVotes(net, after, { share: 0.9, validators: staying, claim: "and 90 % of those of the next epoch" });
  claimPairs(net, signaturesSeen(net.evidence));
  await claimExits(net, leaving);
  await claimHistories(net);
}

/**
 * Kills operators and starts them again at once, as a service manager does.
 * @param {Network} net
 * @param {number[]} toExit
 */
async function strike(net, toExit) {
  const killed = { alone: 0, inPairs: 0 };
  for (let number = 1; number <= STRIKES; number++) {
    const validator = number % STRIKES_PER_EXIT === 0 ? takeAny(toExit) : undefined;
    await Promise.all([sleep(randomInt(LONGEST_PAUSE_SLOTS * net.slotMillis)), validator !== undefined && askToExit(net, validator), net.evidence.refresh()]);
    const operators = [...net.plan.operators];
    const isPair = number % 3 === 0;
    const victims = Array.from({ length: isPair ? 2 : 1 }, () => takeAny(operators));
    killed[isPair ? "inPairs" : "alone"] += victims.filter((operator) => net.isRunning(operator)).length;
    await Promise.all(victims.map((operator) => net.stopOperator(operator, "SIGKILL")));
    for (const operator of victims) net.startOperator(operator);
  }
  net.report.check("100 running operators were killed, so none had ended by itself", killed.alone + killed.inPairs === 100, `${killed.alone} alone, ${killed.inPairs} in pairs`);
}

/** @param {number[]} numbers */
const takeAny = (numbers) => numbers.splice(randomInt(numbers.length), 1)[0];

/**
 * @param {Network} net
 * @param {number[]} leaving
 */
async function claimExits(net, leaving) {
  const deadline = Date.now() + EXIT_DEADLINE_MILLIS;
  const stillActive = async () => {
    const found = await Promise.all(leaving.map((validator) => net.beacon.validator(validator)));
    return leaving.filter((_validator, at) => found[at].status === "active_ongoing");
  };
  let lost = await stillActive();
  if (lost.length > 0) net.report.note(`waiting for the exits of validators ${lost.join(" ")}`);
  while (lost.length > 0 && Date.now() < deadline) {
    await net.reach(net.slot + 1);
    lost = await stillActive();
  }
  net.report.check("every requested exit is on the beacon chain", lost.length === 0, `${leaving.length} requested, lost: ${lost.join(" ") || "none"}`);
}
