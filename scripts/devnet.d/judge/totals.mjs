// The totals that an operator states of itself, against the rows of its ledger.
import { keyOf } from "../lib/keys.mjs";
import { SLOTS_PER_EPOCH } from "../lib/layout.mjs";
import { ledgerRows } from "../lib/ledger.mjs";
import { SETTLING_SLOTS } from "./inclusion.mjs";
/** @import { DutyRow, Outcome, Totals } from "../lib/types.mjs" */
/** @import { Network } from "../network/network.mjs" */

/**
 * The invariant of the ledger.
 * @param {Totals} totals
 */
export const balances = ({ scheduled, submitted, failed, running }) => scheduled === submitted + failed + running;

/** Slots for which a duty may run on: an epoch after its own, and the one in which that is noticed. Exits are offered for ever. */
const OPEN_SLOTS = SLOTS_PER_EPOCH + 1;

/**
 * The totals that an operator states of itself against all its rows: both count the same duties. The rows are read between two looks
 * at the totals, while duties go on.
 * @param {object} input
 * @param {Totals} input.before the totals before the rows were read
 * @param {Totals} input.after
 * @param {DutyRow[]} input.rows of all slots
 * @param {number} input.slot the slot in which the rows were read
 * @param {number} [input.started] the slot in which the operator started, if not with the chain: the rows of the slots around it may
 *   be of an earlier run, and count neither for nor against
 */
export function judgeTotals({ before, after, rows, slot, started = Number.NEGATIVE_INFINITY }) {
  const own = rows.filter((row) => row.slot > started + 1);
  const possible = rows.filter((row) => row.slot >= started - 1);
  /**
   * @param {DutyRow[]} list
   * @param {Outcome} outcome
   */
  const count = (list, outcome) => list.filter((row) => row.outcome === outcome).length;
  /** @type {string[]} */
  const odd = [];
  for (const [name, sum] of Object.entries({ before, after })) if (!balances(sum)) odd.push(`${name}: ${sum.scheduled} is not ${sum.submitted} + ${sum.failed} + ${sum.running}`);
  /**
   * @param {string} name
   * @param {number} least
   * @param {number} low
   * @param {number} high
   * @param {number} most
   */
  const between = (name, least, low, high, most) => (low <= most && least <= high) || odd.push(`${name}: ${low} to ${high} stated, ${least === most ? least : `${least} to ${most}`} rows`);
  for (const outcome of /** @type {const} */ (["submitted", "failed"])) between(outcome, count(own, outcome), before[outcome], after[outcome], count(possible, outcome));
  /** @param {Totals} totals */
  const all = ({ scheduled, not_selected: unselected = 0 }) => scheduled + unselected;
  between("all", own.length, all(before), all(after), possible.length);
  const late = own.filter((row) => row.outcome === "running" && row.role !== "voluntary_exit" && row.slot < slot - OPEN_SLOTS);
  odd.push(...late.map((row) => `runs on: ${keyOf(row.role, row.slot, row.validator_index)}`));
  return { rows: own.length, submitted: count(own, "submitted"), failed: count(own, "failed"), running: count(own, "running"), odd };
}

/**
 * @param {Network} net
 * @param {number} operator
 */
const totalsOf = async (net, operator) => (await net.status(operator))?.duties ?? Promise.reject(new Error(`operator ${operator} states no totals`));

/**
 * An operator's totals against its rows since it was started last.
 * @param {Network} net
 * @param {number} operator
 */
async function statedTotals(net, operator) {
  const [started, before] = [net.startSlot(operator), await totalsOf(net, operator)];
  const { slot } = net;
  const rows = await ledgerRows(net.layout, operator, { from: Math.max(0, started - 1), to: slot + SETTLING_SLOTS });
  return { operator, ...judgeTotals({ before, after: await totalsOf(net, operator), rows, slot, started }) };
}

/** @param {Awaited<ReturnType<typeof statedTotals>>} totals */
const describe = ({ operator, rows, submitted, failed, running, odd }) =>
  `${operator}: ${rows} rows, ${submitted} submitted, ${failed} failed, ${running} running${odd.length > 0 ? ` (${odd.slice(0, 4).join(", ")})` : ""}`;

/**
 * The invariant of the ledger, as each operator states it now, and its totals against its own rows.
 * @param {Network} net
 */
export async function claimBalances(net) {
  const judged = await Promise.all(net.plan.operators.map((operator) => statedTotals(net, operator)));
  net.report.check("scheduled = submitted + failed + running in every ledger, and these are its rows", judged.every(({ odd, rows }) => odd.length === 0 && rows > 0), judged.map(describe).join("; "));
}
