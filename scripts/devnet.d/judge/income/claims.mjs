// The claims about a node's export. They need the chains only as they were written down, so they can be made again when the network is gone.
import { readFileSync, writeFileSync } from "node:fs";
import { firstSlotOf } from "../../lib/beacon-api.mjs";
import { capture } from "../../lib/command.mjs";
import { request } from "../../lib/http.mjs";
import { examples } from "../../lib/report.mjs";
import { waitFor } from "../../lib/wait.mjs";
import { OBSERVER } from "../../network/observer-node.mjs";
import { VIEWS, judgeExports } from "./exports.mjs";
/** @import { Layout } from "../../lib/layout.mjs" */
/** @import { Report } from "../../lib/report.mjs" */
/** @import { Network } from "../../network/network.mjs" */
/** @import { Chain, Exports } from "./exports.mjs" */

/** @param {Layout} layout */
export const chainFile = (layout) => layout.path("logs", "chain.json");

/**
 * Nodes ask at the end of a slot and not before their own blocks, so one with many blocks may be an epoch late.
 * @param {Network} net
 * @param {number} node
 * @param {number} epoch
 */
export function awaitRewards({ layout, slotMillis }, node, epoch) {
  /** @type {() => Promise<{ total: { gwei: unknown } }>} */
  const ask = () => request(`${layout.apiUrl(node)}/v1/rewards?from_epoch=${epoch}&to_epoch=${epoch}`);
  return waitFor(`rewards of epoch ${epoch}`, async () => (await ask()).total.gwei !== null, { deadlineMillis: firstSlotOf(2) * slotMillis });
}

/**
 * Has the node export each view, keeps these beside the logs, and judges them.
 * @param {{ layout: Layout, program: string, report: Report }} net
 * @param {number} node
 * @param {"running" | "stopped"} how
 * @param {string[]} [only] options that leave out validators of which the chains were not read
 */
export async function claimExports({ layout, program, report }, node, how, only = []) {
  /** @type {Chain} */
  const chain = JSON.parse(readFileSync(chainFile(layout), "utf8"));
  const name = `${node === OBSERVER ? "the observer" : `operator ${node}`}, ${how}`;
  const place = how === "running" ? ["--api-url", layout.apiUrl(node)] : ["--data-dir", layout.dataDir(node)];
  const epochs = ["--from-epoch", String(chain.judged.first), "--to-epoch", String(chain.judged.last)];
  const exports = /** @type {Exports} */ ({});
  for (const view of VIEWS) {
    const { code, stdout, stderr } = await capture(program, ["rewards", "--csv", "--by", view, ...epochs, ...only, ...place]);
    if (code !== 0) report.note(`${name}: --by ${view} ended with ${code}: ${stderr.trim().split("\n")[0]}`);
    exports[view] = code === 0 ? stdout : "";
    writeFileSync(layout.path("logs", `rewards-${node}-${how}-by-${view}.csv`), exports[view]);
  }
  const { views, doubts } = judgeExports(chain, exports);
  for (const { view, rows, wrong } of views) {
    report.check(`${name}: by ${view} the CSV has what the balances and the accounts got, to the gwei and the wei`, wrong.length === 0, `${rows} rows, ${wrong.length} differences${examples(wrong)}`);
  }
  const rows = views.reduce((all, one) => all + one.rows, 0);
  report.check(`${name}: nothing is unknown or unchecked, and each row has its time`, rows > 0 && doubts.length === 0, `${doubts.length} such cells in ${rows} rows${examples(doubts)}`);
}
