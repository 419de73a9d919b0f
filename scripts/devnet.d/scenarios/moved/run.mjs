// Validators that move to other operators are never signed for twice: not when their old operators do not hear of it, not when the new
// ones have a wrong clock, not when the execution chain takes the move back.
import { writeFileSync } from "node:fs";
import { noteRefusals } from "../../judge/claims.mjs";
import { claimPairs, signaturesSeen } from "../../judge/signatures.mjs";
import { FIRST_EPOCH, LAST_EPOCH } from "../../judge/takeover.mjs";
import { epochOf, firstSlotOf } from "../../lib/beacon-api.mjs";
import { unixMicros } from "../../lib/clock.mjs";
import { SLOTS_PER_EPOCH } from "../../lib/layout.mjs";
import { waitFor } from "../../lib/wait.mjs";
import { clockFromFile } from "../../network/faketime.mjs";
import { move, moving, reorganise } from "../../network/moving.mjs";
import { judgeLostClient, judgeStartedBehind, judgeStartedWithoutClient, judgeTookBack, stayingWith } from "./claims.mjs";
/** @import { Signed } from "../../judge/signatures.mjs" */
/** @import { Side } from "../../lib/types.mjs" */
/** @import { Network } from "../../network/network.mjs" */

/** Epochs until everybody is in step with everybody. */
const WARM_UP_EPOCHS = 2;
const SETTLING_EPOCHS = 1;
const READ_DEADLINE_MILLIS = 30_000;

/**
 * How the side's execution clients answer from now on: `"freeze"` is not at all.
 * @param {Network} net
 * @param {Side} side
 * @param {string} mode
 */
const answer = (net, { operators }, mode) => Promise.all(operators.map((operator) => net.setProxyMode(operator, "execution", { mode })));

/**
 * @param {Network} net
 * @param {Side} side
 */
const statusesOf = (net, { operators }) => Promise.all(operators.map((operator) => net.status(operator)));

/**
 * The old operators start again when the validators have moved, and their execution client does not answer.
 * @param {Network} net
 * @param {Side[]} sides
 */
async function startedWithoutClient(net, [first, second]) {
  await Promise.all(first.operators.map((operator) => net.stopOperator(operator, "SIGKILL")));
  await answer(net, first, "freeze");
  const from = unixMicros();
  const moved = await move(net, { from: first, to: second });
  for (const operator of first.operators) net.startOperator(operator);
  await net.reachEndOf(moved.registeredIn + FIRST_EPOCH);
  const cut = { side: first, from, statuses: await statusesOf(net, first), to: unixMicros() };
  await answer(net, first, "pass");
  await net.reachEndOf(moved.registeredIn + LAST_EPOCH);
  return { moved, cut };
}

/**
 * The old operators run on when their execution client stops answering, just before the validators move.
 * @param {Network} net
 * @param {Side[]} sides
 */
async function lostClient(net, [first, second]) {
  await answer(net, second, "freeze");
  const from = unixMicros();
  const moved = await move(net, { from: second, to: first });
  await net.reachEndOf(moved.registeredIn + FIRST_EPOCH);
  const cut = { side: second, from, statuses: await statusesOf(net, second), to: unixMicros() };
  await answer(net, second, "pass");
  await net.reachEndOf(moved.registeredIn + LAST_EPOCH);
  return { moved, cut };
}

/**
 * Waits until the new operators have read that the validators are theirs.
 * @param {Network} net
 * @param {Side} side
 */
async function awaitKnown(net, side) {
  const mine = stayingWith(net, side).size + moving(net.plan).size;
  const know = async () => (await statusesOf(net, side)).every((status) => status?.validators?.mine === mine);
  await waitFor(`${side.name} operators that know their new validators`, know, { deadlineMillis: READ_DEADLINE_MILLIS });
}

/**
 * The validators have moved, and then the execution chain is reorganised and knows nothing of it.
 * @param {Network} net
 * @param {Side[]} sides
 */
async function tookBack(net, [first, second]) {
  const moved = await move(net, { from: first, to: second });
  await awaitKnown(net, second);
  await reorganise(net, moved.removalBlock);
  const backSince = net.slot;
  await net.reachEndOf(epochOf(backSince) + LAST_EPOCH);
  return { moved, backSince };
}

/**
 * The new operators start with clocks that are an epoch behind, are given the validators, and then have the right time; the old ones
 * do not hear of it.
 * @param {Network} net
 * @param {Side[]} sides
 */
async function startedBehind(net, [first, second]) {
  const file = net.layout.path("clock");
  writeFileSync(file, `-${(SLOTS_PER_EPOCH * net.slotMillis) / 1000}\n`);
  const env = clockFromFile(file);
  await Promise.all(second.operators.map((operator) => net.stopOperator(operator)));
  for (const operator of second.operators) net.startOperator(operator, { env });
  await answer(net, first, "freeze");
  const from = unixMicros();
  const moved = await move(net, { from: first, to: second });
  await net.reach(firstSlotOf(moved.registeredIn + 1) + SLOTS_PER_EPOCH / 2);
  writeFileSync(file, "+0\n");
  await net.reachEndOf(moved.registeredIn + LAST_EPOCH);
  const cut = { side: first, from, statuses: [], to: unixMicros() };
  await answer(net, first, "pass");
  return { moved, cut };
}

/**
 * What `run` returns goes to its judge.
 * @type {{ claim: string, run(net: Network, sides: Side[]): Promise<object>, judge(net: Network, seen: Signed, outcome: object): void }[]}
 */
const SEQUENCES = [
  { claim: "the old operators start again without their execution client", run: startedWithoutClient, judge: judgeStartedWithoutClient },
  { claim: "the old operators lose their execution client while they run", run: lostClient, judge: judgeLostClient },
  { claim: "a reorg of the execution chain reverts the move", run: tookBack, judge: judgeTookBack },
  { claim: "the new operators start with clocks that are an epoch behind, the old ones lose their execution client", run: startedBehind, judge: judgeStartedBehind },
];

/** @param {Network} net */
export async function runMoved(net) {
  const { report, plan } = net;
  report.section("validators that move to other operators");
  await net.reachEndOf(WARM_UP_EPOCHS - 1);
  const done = [];
  for (const { claim, run, judge } of SEQUENCES) {
    try {
      report.note(`${claim}, from slot ${net.slot} on`);
      done.push({ claim, judge, outcome: await run(net, plan.sides ?? []) });
      await readRecentLedgers(net);
    } catch (error) {
      report.broken(claim, error);
      break; // who has the validators now is not what the next one expects
    }
  }
  await net.reachEndOf(epochOf(net.slot) + SETTLING_EPOCHS);
  const seen = signaturesSeen(net.evidence);
  claimPairs(net, seen);
  for (const { claim, judge, outcome } of done) {
    report.section(claim);
    await report.attempt(claim, () => judge(net, seen, outcome));
  }
  noteRefusals(net);
}

/**
 * Before a restart: the ledgers of the last epochs.
 * @param {Network} net
 */
async function readRecentLedgers(net) {
  const to = net.slot;
  await net.readLedgers({ from: Math.max(0, to - (LAST_EPOCH + 1) * SLOTS_PER_EPOCH), to });
}
