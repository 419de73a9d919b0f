// `check NAME` and `check --all-duties`: each scenario brings its own network up from nothing and down again.
import { Layout } from "../lib/layout.mjs";
import { Processes } from "../lib/processes.mjs";
import { buildProgram } from "../lib/programs.mjs";
import { Report } from "../lib/report.mjs";
import { buildTool } from "../network/setup/testkit.mjs";
import { stepPrinter } from "../network/up.mjs";
import { SCENARIOS } from "./list.mjs";
import { runApart, runScenario } from "./one.mjs";
/** @import { Options } from "./list.mjs" */

/** All scenarios together, without the builds before them and without those that have a budget of their own. */
const DEADLINE_SECONDS = 4_200;

/**
 * Returns the exit code: 0 when everything passed. Without `names` it runs those that are not on request.
 * @param {Options & { names: string[] }} options
 */
export async function runScenarios({ names, ...options }) {
  const report = new Report();
  const step = stepPrinter();
  const chosen = Object.entries(SCENARIOS).filter(([name, scenario]) => (names.length === 0 ? !scenario.isOnRequest : names.includes(name)));
  const running = new Processes(new Layout({ dir: options.dir })).running();
  if (running.length > 0) throw new Error(`a network is running in this directory (${running.join(", ")}): scripts/devnet down ends it`);
  for (const [, scenario] of chosen) scenario.needs?.();
  const program = await buildProgram("capstan", { given: options.binary, step });
  /** @type {Record<string, string>} */
  const tools = {};
  for (const tool of chosen.flatMap(([, scenario]) => scenario.tools ?? [])) tools[tool] ??= await buildTool(tool, options.binary);
  let sharedMillis = 0;
  for (const [name, scenario] of chosen) {
    const before = Date.now();
    await (scenario.plan.preset || scenario.isIsolated ? runApart : runScenario)(name, { scenario, options, program, tools, report, step });
    const millis = Date.now() - before;
    const took = Math.round(millis / 1000);
    if (scenario.budgetSeconds === undefined) {
      sharedMillis += millis;
      report.note(`the scenario ${name} took ${took} s`);
    } else report.check(`the scenario ${name} in its own time`, took <= scenario.budgetSeconds, `${took} s of at most ${scenario.budgetSeconds} s`);
  }
  const seconds = Math.round(sharedMillis / 1000);
  const isShared = chosen.some(([, scenario]) => scenario.budgetSeconds === undefined);
  if (isShared && !chosen.some(([, scenario]) => scenario.isOpenEnded)) report.check("all of this in time", seconds <= DEADLINE_SECONDS, `${seconds} s of at most ${DEADLINE_SECONDS} s`);
  return report.finish();
}
