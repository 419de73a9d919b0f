// Judges the stopped nodes of an earlier run once more, with any build of the program.
//   node scripts/devnet.d/scenarios/income/again.mjs --binary CAPSTAN [--dir DIR]
import { parseArgs } from "node:util";
import { claimExports } from "../../judge/income/claims.mjs";
import { given } from "../../lib/given.mjs";
import { Layout } from "../../lib/layout.mjs";
import { Report } from "../../lib/report.mjs";
import { JUDGED_NODES } from "./plan.mjs";

const { values: args } = parseArgs({ options: { dir: { type: "string" }, binary: { type: "string" } } });
const run = { layout: new Layout({ dir: args.dir }), program: given(args.binary, "binary"), report: new Report() };
for (const node of JUDGED_NODES) await claimExports(run, node, "stopped");
process.exitCode = run.report.finish();
