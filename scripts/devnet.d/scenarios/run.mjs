// `check --all-duties`: each part brings its own network up from nothing and down again.
import { Layout } from "../lib/layout.mjs";
import { Processes } from "../lib/processes.mjs";
import { buildProgram } from "../lib/programs.mjs";
import { Report } from "../lib/report.mjs";
import { buildTool } from "../network/setup/testkit.mjs";
import { stepPrinter } from "../network/up.mjs";
import { PARTS, SLOW } from "./list.mjs";
import { runPart, runPartApart } from "./part.mjs";
/** @import { Options, Part } from "./list.mjs" */

/** All parts together, without the builds before them and without those that have a budget of their own. */
const DEADLINE_SECONDS = 4_200;

/**
 * Returns the exit code: 0 when everything passed. `parts` are names; none are all. `isSlow` is the slow run alone.
 * @param {Options & { parts: string[], isSlow: boolean }} options
 */
export async function runAllDuties({ parts, isSlow, ...options }) {
  const report = new Report();
  const step = stepPrinter();
  /** @type {[string, Part][]} */
  const chosen = isSlow ? [["slow", SLOW]] : Object.entries(PARTS).filter(([name, part]) => (parts.length === 0 ? !part.isOnRequest : parts.includes(name)));
  const running = new Processes(new Layout({ dir: options.dir })).running();
  if (running.length > 0) throw new Error(`a network is running in this folder (${running.join(", ")}): scripts/devnet down ends it`);
  for (const [, part] of chosen) part.needs?.();
  const program = await buildProgram("capstan", { given: options.binary, step });
  /** @type {Record<string, string>} */
  const tools = {};
  for (const tool of chosen.flatMap(([, part]) => part.tools ?? [])) tools[tool] ??= await buildTool(tool, options.binary);
  let sharedMillis = 0;
  for (const [name, part] of chosen) {
    const before = Date.now();
    await (part.plan.preset ? runPartApart : runPart)(name, { part, options, program, tools, report, step });
    const millis = Date.now() - before;
    const took = Math.round(millis / 1000);
    if (part.budgetSeconds === undefined) {
      sharedMillis += millis;
      report.note(`the part ${name} took ${took} s`);
    } else report.check(`the part ${name} in its own time`, took <= part.budgetSeconds, `${took} s of at most ${part.budgetSeconds} s`);
  }
  const seconds = Math.round(sharedMillis / 1000);
  const isShared = chosen.some(([, part]) => part.budgetSeconds === undefined);
  if (!isSlow && isShared && !chosen.some(([, part]) => part.isOpenEnded)) report.check("all of this in time", seconds <= DEADLINE_SECONDS, `${seconds} s of at most ${DEADLINE_SECONDS} s`);
  return report.finish();
}
