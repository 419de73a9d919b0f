// Killed operators: the cluster tolerates one, stops safely with two, and recovers when both return.
import { OPERATORS, SLOTS_PER_EPOCH } from "../../lib/layout.mjs";
import { countBy } from "../../lib/maps.mjs";
import { requestsIn, rowsOf } from "./duties.mjs";
/** @import { DutyRow } from "../../lib/types.mjs" */
/** @import { Context } from "./context.mjs" */

/** The operators that are killed, in this order; the first is the one that all others were bootstrapped from. */
const VICTIMS = [1, 3];

/**
 * Kills one operator in the middle of a slot; returns the window in which it is missing.
 * @param {Context} ctx
 * @param {number} slots
 */
export async function loseOne(ctx, slots, victim = VICTIMS[0]) {
  await ctx.reach(ctx.slot + 1, 0.2);
  const killed = ctx.slot;
  await ctx.stopOperator(victim, "SIGKILL");
  ctx.report.note(`operator ${victim} killed in slot ${killed}`);
  const window = { from: killed + 1, to: killed + slots };
  await ctx.reach(window.to);
  return window;
}

/**
 * The second one was killed in the slot `killed`; what the `survivors` did is looked at up to the slot `to`.
 * @typedef {{ killed: number, to: number, survivors: number[] }} Loss
 */

/**
 * Kills a second one; returns what the two that are left did afterwards.
 * @param {Context} ctx
 * @param {number} slots
 * @returns {Promise<Loss>}
 */
export async function loseSecond(ctx, slots) {
  const { from, to } = await loseOne(ctx, slots, VICTIMS[1]);
  return { killed: from - 1, to, survivors: OPERATORS.filter((operator) => !VICTIMS.includes(operator)) };
}

/**
 * Nothing is published for slots that could not be decided. Asked before anybody comes back.
 * @param {Context} ctx
 * @param {Loss} loss
 */
export async function checkSecondLoss(ctx, { killed, to, survivors }) {
  await ctx.readLedgers({ from: killed - 1, to }, survivors);
  const decided = rowsOf(ctx, { from: killed - 1, to }, survivors).filter((row) => row.micros?.decided != null);
  const lastDecided = Math.max(...decided.map((row) => row.slot));
  const requests = requestsIn(ctx, { from: lastDecided + 1, to }, survivors);
  ctx.report.check(
    "two operators down: nobody publishes anything after the last decided slot",
    requests.length === 0 && lastDecided <= killed && decided.length > 0,
    `second one killed in slot ${killed}, last decided slot ${lastDecided}, ${requests.length} publishing requests for slots ${lastDecided + 1} to ${to}`,
  );
}

/**
 * What could not be decided ends as failed, with its reason. Asked when even a late decision would be worth nothing.
 * @param {Context} ctx
 * @param {Loss} loss
 */
export async function checkLostDuties(ctx, { killed, to, survivors }) {
  await ctx.readLedgers({ from: killed + 1, to }, survivors);
  const lost = rowsOf(ctx, { from: killed + 1, to }, survivors);
  const failed = lost.filter((row) => row.outcome === "failed" && row.reason && row.room);
  const late = lost.filter((row) => row.outcome === "submitted");
  ctx.report.check(
    "every duty of the time with two operators is in the survivors' ledgers with its end: failed with a reason, or decided late",
    failed.length > 0 && failed.length + late.length === lost.length,
    `${lost.length} duties in slots ${killed + 1} to ${to}: ${late.length} submitted late, ${failed.length} failed: ${reasonCounts(failed)}`,
  );
}

/** @param {DutyRow[]} rows */
function reasonCounts(rows) {
  const counts = countBy(rows, ({ reason, room }) => `${reason} (${room})`);
  return [...counts].map(([reason, count]) => `${count} x ${reason}`).join(", ");
}

/**
 * Starts both again; returns the second epoch after that, in which everything must be as before.
 * @param {Context} ctx
 */
export async function comeBack(ctx) {
  const started = ctx.slot;
  const counted = await ctx.restartAll();
  ctx.report.note(`all operators started again in slot ${started}, ready by slot ${counted - 1}`);
  return { from: started + SLOTS_PER_EPOCH, to: started + 2 * SLOTS_PER_EPOCH - 1 };
}
