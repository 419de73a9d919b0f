// The order of a check. Windows of slots are measured as they pass and judged once their votes are settled.
import { SETTLING_SLOTS } from "../../judge/inclusion.mjs";
import { claimHistories } from "../../judge/safety.mjs";
import { claimBalances } from "../../judge/totals.mjs";
import { Layout } from "../../lib/layout.mjs";
import { Processes } from "../../lib/processes.mjs";
import { span } from "../../lib/report.mjs";
import { loadState } from "../../lib/state.mjs";
import { checkBlocks, checkBlocksWithOneDead, checkPayloads } from "./blocks.mjs";
import { Context } from "./context.mjs";
import { checkFailures, checkFinality, checkInclusion, checkMainJob, nextEpochStart } from "./duties.mjs";
import { checkLostDuties, checkSecondLoss, comeBack, loseOne, loseSecond } from "./faults.mjs";
import { checkNegative } from "./negative.mjs";
import { changeValidators, checkChange, checkRegistry } from "./registry.mjs";
import { checkSlashable } from "./safety.mjs";
import { checkSpeed, measuredSlots } from "./speed.mjs";
/** @import { Report } from "../../lib/report.mjs" */
/** @import { Percentile } from "./speed.mjs" */

/**
 * How long each part lasts, in slots. After `deadline` slots the check ends with the samples that it has.
 * @typedef {{ main: number, one: number, second: number, speed: number, deadline: number, judged: Percentile[] }} Lengths
 */
/** @type {Lengths} */
const FULL = { main: 32, one: 16, second: 8, speed: 200, deadline: 320, judged: ["p50", "p99"] };
/**
 * So few slots have no 99th percentile.
 * @type {Lengths}
 */
const SHORT = { main: 24, one: 8, second: 4, speed: 40, deadline: 140, judged: ["p50"] };

/** The slot in which operators are stopped is not measured; it is in progress when the others are counted. */
const SPARE_SLOTS = 2;

/** After so many slots a duty has ended, or is worth nothing. */
const ENDING_SLOTS = 2;

/**
 * Finality, and blocks and failures since the check began.
 * @param {Context} ctx
 * @param {number} from
 */
async function checkAllAlong(ctx, from) {
  const window = { from, to: ctx.slot - ENDING_SLOTS };
  await ctx.report.attempt("finality", () => checkFinality(ctx, 3));
  await ctx.report.attempt("the clusters' blocks", () => checkBlocks(ctx, window));
  await ctx.report.attempt("the clusters' payloads", () => checkPayloads(ctx, window));
  await ctx.report.attempt("the failed duties", () => checkFailures(ctx, window));
}

/**
 * Ledgers are read before an operator may lose them, up to the last slot that is over.
 * @param {Context} ctx
 * @param {number} from
 */
async function keepLedgers(ctx, from) {
  await ctx.report.attempt("the operators' ledgers", () => ctx.readLedgers({ from, to: ctx.slot - 1 }));
}

/**
 * @param {Context} ctx
 * @param {Lengths} plan
 */
async function watchMainJob(ctx, plan) {
  const from = nextEpochStart(Math.max(ctx.slot + 1, ctx.change?.steadyFrom ?? 0));
  const window = { from, to: from + plan.main - 1 };
  ctx.report.note(`measuring the main job in ${span(window)}`);
  await ctx.reach(window.to + 1);
  await keepLedgers(ctx, window.from);
  return window;
}

/**
 * Runs until the votes of `slot` are settled and enough slots are measured, or time is up.
 * @param {Context} ctx
 * @param {Lengths} plan
 * @param {number} slot
 */
async function settle(ctx, plan, slot) {
  const wanted = plan.speed + SPARE_SLOTS;
  while (ctx.slot <= slot + SETTLING_SLOTS || (measuredSlots(ctx) < wanted && ctx.elapsedSeconds * 1000 < plan.deadline * ctx.slotMillis)) await ctx.reach(ctx.slot + 1);
}

/**
 * @param {Context} ctx
 * @param {Lengths} plan
 */
async function fullCheck(ctx, plan) {
  const start = ctx.slot;
  await ctx.report.attempt("the network without operators", () => checkNegative(ctx));
  await ctx.report.attempt("operators ready", () => (ctx.resume ? ctx.resume : ctx.restartAll()));
  const resumed = ctx.slot;
  await ctx.report.attempt("the registry", () => checkRegistry(ctx));
  await ctx.report.attempt("the change of validators", () => changeValidators(ctx));
  const main = await watchMainJob(ctx, plan);

  ctx.report.section("operators die");
  const one = await ctx.report.attempt("the loss of one operator", () => loseOne(ctx, plan.one));
  const second = await ctx.report.attempt("the loss of a second operator", () => loseSecond(ctx, plan.second));
  if (second) await ctx.report.attempt("the loss of a second operator", () => checkSecondLoss(ctx, second));
  const back = await ctx.report.attempt("the return of both", () => comeBack(ctx));
  const returned = ctx.slot;
  await settle(ctx, plan, back?.to ?? ctx.slot);
  await keepLedgers(ctx, returned);

  if (one) checkInclusion(ctx, one, { claim: "one operator killed: still 98 % of the attestations in blocks", share: 0.98 });
  if (one) checkBlocksWithOneDead(ctx, one);
  if (second) await ctx.report.attempt("the lost duties", () => checkLostDuties(ctx, second));
  if (back) checkInclusion(ctx, back, { claim: "both back: 98 % again within two epochs", share: 0.98 });
  checkMainJob(ctx, main);
  await ctx.report.mainResults(() => checkAllAlong(ctx, start + 1));
  await ctx.report.attempt("the balance of the ledgers", () => claimBalances(ctx));
  ctx.report.section("the validators that joined and left");
  // between these two there was no quorum, or it had just begun to come back
  const lost = second && back ? { from: second.killed, to: back.from - 1 } : null;
  checkChange(ctx, ctx.slot - SETTLING_SLOTS, lost);
  checkSlashable(ctx, main);
  await ctx.report.attempt("the slashing protection databases", () => claimHistories(ctx).then(() => ctx.restartAll()));
  checkSpeed(ctx, { minSlots: plan.speed, judged: plan.judged });
  ctx.report.note(`checked slots ${start} to ${ctx.slot}, operators back since slot ${resumed}`);
}

/**
 * Starts a network; returns what ends it.
 * @typedef {() => Promise<() => Promise<void>>} StartNetwork
 */

/**
 * Returns the exit code: 0 when everything passed.
 * @param {{ dir?: string, isShort: boolean, startNetwork: StartNetwork, report: Report }} input
 */
export async function runCheck({ dir, isShort, startNetwork, report }) {
  const isRunning = new Processes(new Layout({ dir })).isRunning("beacon");
  const end = isRunning ? null : await startNetwork();
  /** @type {Context | undefined} */
  let ctx;
  try {
    const { layout, state } = loadState(dir);
    ctx = new Context({ layout, program: state.program, report });
    await ctx.open();
    await fullCheck(ctx, isShort ? SHORT : FULL);
    report.note(`it took ${Math.round(ctx.elapsedSeconds)} s`);
  } catch (error) {
    report.broken("the check itself", error);
  } finally {
    ctx?.yardstick.stop();
    await end?.();
  }
  return report.finish();
}
