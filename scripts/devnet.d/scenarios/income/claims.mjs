// The claims about a node's export. They need the chains only as they were written down, so they can be made again when the network is gone.
import { readFileSync, writeFileSync } from "node:fs";
import { capture } from "../../lib/command.mjs";
import { examples } from "../../lib/report.mjs";
import { OBSERVER } from "../../network/observer-node.mjs";
import { VIEWS, judgeExports } from "./judge.mjs";
import { JUDGED_OPERATOR } from "./plan.mjs";
/** @import { Layout } from "../../lib/layout.mjs" */
/** @import { Report } from "../../lib/report.mjs" */
/** @import { Chain, Exports } from "./judge.mjs" */

export const JUDGED_NODES = [JUDGED_OPERATOR, OBSERVER];

/** @param {Layout} layout */
export const chainFile = (layout) => layout.path("logs", "chain.json");

/**
 * Has the node export each view, keeps these beside the logs, and judges them.
 * @param {{ layout: Layout, program: string, report: Report }} net
 * @param {number} node
 * @param {"running" | "stopped"} how
 */
export async function claimExports({ layout, program, report }, node, how) {
  /** @type {Chain} */
  const chain = JSON.parse(readFileSync(chainFile(layout), "utf8"));
  const name = `${node === OBSERVER ? "the observer" : `operator ${node}`}, ${how}`;
  const place = how === "running" ? ["--api-url", layout.apiUrl(node)] : ["--data-dir", layout.dataDir(node)];
  const epochs = ["--from-epoch", String(chain.judged.first), "--to-epoch", String(chain.judged.last)];
  const exports = /** @type {Exports} */ ({});
  for (const view of VIEWS) {
    const { code, stdout, stderr } = await capture(program, ["rewards", "--csv", "--by", view, ...epochs, ...place]);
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
