// `check NAME` and `check --all-duties`: each scenario brings its own network up from nothing and down again.
import { Layout } from "../lib/layout.mjs";
import { Processes } from "../lib/processes.mjs";
import { buildProgram } from "../lib/programs.mjs";
import { Report } from "../lib/report.mjs";
import { LOAD, SHORTEST_SLOT_SECONDS, slotSeconds } from "../network/machine.mjs";
import { buildTool } from "../network/setup/testkit.mjs";
import { stepPrinter } from "../network/up.mjs";
import { SCENARIOS } from "./list.mjs";
import { runApart, runScenario } from "./one.mjs";
/** @import { Options, Scenario } from "./list.mjs" */

/** All scenarios together at their shortest slots, without the builds before them and without those that have a budget of their own. */
const DEADLINE_SECONDS = 4_200;

/**
 * The length of a scenario's slots. `step` is told which, and why.
 * @param {Scenario} scenario
 * @param {number | undefined} asked
 * @param {(text: string) => void} step
 */
export async function slotSecondsOf(scenario, asked, step) {
  const { secondsPerSlot, minSecondsPerSlot = 0 } = scenario;
  const own = secondsPerSlot ?? (asked !== undefined && asked < minSecondsPerSlot ? minSecondsPerSlot : undefined);
  if (own === undefined) return slotSeconds(asked, step, { signaturesPerSlot: scenario.signaturesPerSlot ?? LOAD.usual, minSecondsPerSlot: scenario.minSecondsPerSlot });
  step(`slots of ${own} s, which this scenario needs${asked === undefined ? "" : ", whatever --seconds-per-slot says"}`);
  return own;
}

/**
 * Returns the exit code: 0 when everything passed. Without `names` it runs those that are not on request.
 * @param {Options & { names: string[] }} options
 * @param {Report} [report]
 */
export async function runScenarios({ names, ...options }, report = new Report()) {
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
    const secondsPerSlot = await slotSecondsOf(scenario, options.secondsPerSlot, step);
    const before = Date.now();
    await (scenario.plan.preset || scenario.isIsolated ? runApart : runScenario)(name, { scenario, options: { ...options, secondsPerSlot }, program, tools, report, step });
    const millis = Date.now() - before;
    const took = Math.round(millis / 1000);
    const stretch = Math.max(1, secondsPerSlot / (scenario.secondsPerSlot ?? scenario.minSecondsPerSlot ?? SHORTEST_SLOT_SECONDS));
    if (scenario.budgetSeconds === undefined) {
      sharedMillis += millis / stretch;
      report.note(`the scenario ${name} took ${took} s`);
    } else report.check(`the scenario ${name} in its own time`, took <= stretch * scenario.budgetSeconds, `${took} s of at most ${Math.round(stretch * scenario.budgetSeconds)} s`);
  }
  const seconds = Math.round(sharedMillis / 1000);
  const isShared = chosen.some(([, scenario]) => scenario.budgetSeconds === undefined);
  if (isShared && !chosen.some(([, scenario]) => scenario.isOpenEnded)) report.check("all of this in time", seconds <= DEADLINE_SECONDS, `${seconds} s of at most ${DEADLINE_SECONDS} s, counted at the shortest slots`);
  return report.finish();
}
