// Prints what `capstan duty` tells an operator about one duty.
import { outputOf } from "../../lib/command.mjs";
/** @import { DutyRow } from "../../lib/types.mjs" */
/** @import { Network } from "../../network/network.mjs" */

/** Where the account of the node's own steps begins; what comes before it says what happened and who was at fault. */
const OWN_STEPS = "what this node did";

/**
 * The first duty of an answer without the node's own steps: lines, trimmed, without empty ones.
 * @param {string} text
 */
export function firstDuty(text) {
  const [, ...paragraphs] = text.split(/\n\s*\n/);
  const lines = (paragraphs[0] ?? "").split("\n").map((line) => line.trimEnd());
  const end = lines.findIndex((line) => line.trim() === OWN_STEPS);
  return lines.slice(0, end < 0 ? lines.length : end).filter((line) => line.trim() !== "");
}

/**
 * Asks `operator` about one duty of `row`'s validator and prints what it says.
 * @param {Network} net
 * @param {number} operator
 * @param {DutyRow} row
 */
export async function noteDutyReport(net, operator, row) {
  const config = net.layout.configFile(operator);
  const asked = ["duty", String(row.slot), "--config", config, "--role", row.role, "--validator", String(row.validator_index)];
  const stdout = await outputOf(net.program, asked, { cwd: net.layout.operatorDir(operator) });
  net.report.note(`capstan duty ${row.slot} at operator ${operator}:`);
  for (const line of firstDuty(stdout)) net.report.note(`  ${line}`);
}
