// The negative control, run first: without the operators there are no cluster votes and the chain does not justify.
import { setTimeout as sleep } from "node:timers/promises";
import { accountVotes } from "../../judge/inclusion.mjs";
import { epochOf, firstSlotOf } from "../../lib/beacon-api.mjs";
import { OPERATORS, SLOTS_PER_EPOCH } from "../../lib/layout.mjs";
import { windowOf } from "../../lib/window.mjs";
import { requestsIn } from "./duties.mjs";
import { checkRefusals } from "./refusals.mjs";
/** @import { Vote } from "../../network/evidence/votes.mjs" */
/** @import { Context } from "./context.mjs" */

const SILENT_EPOCHS = 2;
/** In this part of a slot all its votes are cast, and there is time left for operators to end before the next one. */
const LAST_MOMENT = 0.85;

/**
 * Stops all operators at the end of an epoch, watches two whole epochs and takes the yardstick in them, starts them again.
 * @param {Context} ctx
 */
export async function checkNegative(ctx) {
  const { report, beacon, evidence } = ctx;
  report.section("without the operators");
  await ctx.yardstick.start(ctx);
  // The last moment of the current slot may have passed.
  const first = epochOf(ctx.slot + 1) + 1;
  const last = first + SILENT_EPOCHS - 1;
  const { from, to } = windowOf(first, last);
  // Not in the first slot: an operator may still be ending in it, and the refusals are tried there.
  ctx.yardstick.measureIn(ctx, { from: from + 1, to });
  // By the clock alone: `reach` waits for the beacon node, which may answer slots later.
  const stop = async () => {
    await sleep(ctx.genesisMillis + (from - 1 + LAST_MOMENT) * ctx.slotMillis - Date.now());
    await Promise.all(OPERATORS.map((operator) => ctx.stopOperator(operator)));
    report.note(`operators stopped in slot ${ctx.slot}; epochs ${first} and ${last} are slots ${from} to ${to}`);
  };
  await Promise.all([ctx.reach(from - 1, LAST_MOMENT), stop()]);

  await ctx.reach(from, 0);
  await checkRefusals(report, beacon);
  await ctx.reach(to);
  ctx.yardstick.stop();
  const members = ctx.members(from, to);
  // votes of the slot before the silence make their validators live in its first epoch, when they enter a block
  const live = await beacon.live(last, [...members]);
  const resume = ctx.restartAll();
  resume.catch(() => {}); // awaited below
  ctx.resume = resume;

  await ctx.reach(to + 3);
  /** @param {Vote} vote */
  const isSilent = (vote) => vote.slot >= from && vote.slot <= to && members.has(vote.validator);
  const inBlocks = evidence.inBlocks.filter(isSilent).length;
  const announced = evidence.heard.filter(isSilent).length;
  const sent = requestsIn(ctx, { from, to }).length;
  /** @param {Set<number>} validators */
  const account = (validators) => accountVotes({ duties: evidence.duties, validators, aggregators: ctx.helpers, included: evidence.included, from, to });
  const due = account(members);
  const helper = account(ctx.helpers);
  report.check(
    "operators stopped: no attestation from the clusters in two epochs",
    inBlocks + announced + sent + live.length === 0 && due.due + due.apart.due > 0,
    `${due.due + due.apart.due} due, ${inBlocks} in blocks, ${announced} announced, ${sent} publishing requests at the proxies, ${live.length} validators live in epoch ${last}`,
  );
  report.check("meanwhile the helper keeps attesting", helper.included >= 0.9 * helper.due, `${helper.included} of its ${helper.due} attestations are in blocks`);

  const { justified, finalized } = await justifiedAfter(ctx, last);
  report.check("and nothing of these epochs is justified", justified < first, `justified epoch ${justified}, finalized ${finalized} after epoch ${last}`);
  return resume;
}

/**
 * Finality as a state after `epoch` shows it: the next epoch must have a block.
 * @param {Context} ctx
 * @param {number} epoch
 */
async function justifiedAfter(ctx, epoch) {
  const firstAfter = firstSlotOf(epoch + 1);
  for (let slot = firstAfter; slot < firstAfter + SLOTS_PER_EPOCH; slot++) {
    await ctx.reach(slot);
    if ((await ctx.beacon.headSlot()) >= firstAfter) break;
  }
  return ctx.beacon.finality();
}
