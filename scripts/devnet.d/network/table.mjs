// The live table: where the chain is and how each operator stands, by their own word and by what others saw.
import { request } from "../lib/http.mjs";
import { dutyKey } from "../lib/keys.mjs";
import { OPERATORS } from "../lib/layout.mjs";
import { valueAt } from "../lib/maps.mjs";
import { sleep } from "../lib/wait.mjs";
/** @import { Layout } from "../lib/layout.mjs" */
/** @import { Status } from "../lib/types.mjs" */
/** @import { Network } from "./network.mjs" */

/**
 * What an operator says of itself; null if it does not answer.
 * @param {Layout} layout
 * @param {number} operator
 * @returns {Promise<Status | null>}
 */
export async function operatorStatus(layout, operator) {
  try {
    return await request(`${layout.apiUrl(operator)}/v1/status`, { timeoutMillis: 2_000 });
  } catch {
    return null;
  }
}

/**
 * @typedef {object} Snapshot
 * @property {number} slot
 * @property {number} headSlot
 * @property {number} justified
 * @property {number} finalized
 * @property {{ operator: number, isRunning: boolean, status: Status | null, published: number, included: number }[]} operators
 */

/**
 * One snapshot of everything the table shows.
 * @param {Network} net
 * @returns {Promise<Snapshot>}
 */
export async function snapshot(net) {
  const { evidence } = net;
  const now = await evidence.refresh();
  const statuses = await Promise.all(OPERATORS.map((operator) => net.status(operator)));
  const operators = OPERATORS.map((operator, at) => {
    const votes = [...valueAt(evidence.traffic, operator).published.values()].filter(({ role }) => role === "attester");
    const included = votes.filter((vote) => evidence.included.has(dutyKey(vote))).length;
    return { operator, isRunning: net.isRunning(operator), status: statuses[at], published: votes.length, included };
  });
  return { ...now, operators };
}

/**
 * @param {string | number | null | undefined} value
 * @param {number} width
 */
const cell = (value, width) => String(value ?? "-").padStart(width);

/** @param {Snapshot} snapshot */
export function formatTable({ slot, headSlot, justified, finalized, operators }) {
  const lines = [
    `slot ${slot}  head ${headSlot}  justified ${justified}  finalized ${finalized}`,
    "operator    state  block  peers  ready  scheduled  submitted  failed  running  published  included",
  ];
  for (const { operator, isRunning, status, published, included } of operators) {
    const state = !isRunning ? "down" : status === null ? "mute" : status.ready ? "ready" : "waits";
    const ledger = status?.duties;
    lines.push(
      [
        cell(operator, 8),
        cell(state, 8),
        cell(status?.registry?.block, 6),
        cell(status?.peers?.connected, 6),
        cell(status?.validators?.ready, 6),
        cell(ledger?.scheduled, 10),
        cell(ledger?.submitted, 10),
        cell(ledger?.failed, 7),
        cell(ledger?.running, 8),
        cell(published, 10),
        cell(included, 9),
      ].join(" "),
    );
  }
  for (const { operator, status } of operators) {
    for (const reason of status?.not_ready_because ?? []) lines.push(`  operator ${operator} is not ready: ${reason}`);
  }
  return lines;
}

/**
 * Prints the table every second, in place on a terminal, until the program is ended.
 * @param {Network} net
 */
export async function watch(net) {
  for (let height = 0; ; await sleep(1_000)) {
    const lines = formatTable(await snapshot(net));
    if (process.stdout.isTTY && height > 0) process.stdout.write(`\x1b[${height}A\x1b[J`);
    console.log(lines.join("\n"));
    height = lines.length;
  }
}
