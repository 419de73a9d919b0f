// One scenario from its empty folder to the end of its network.
import { fork } from "node:child_process";
import { once } from "node:events";
import { cpSync, existsSync, rmSync } from "node:fs";
import { ISOLATED_NODE } from "../lib/isolation.mjs";
import { Layout } from "../lib/layout.mjs";
import { Processes, endAll } from "../lib/processes.mjs";
import { Network } from "../network/network.mjs";
import { clearFolder } from "../network/up.mjs";
/** @import { Report } from "../lib/report.mjs" */
/** @import { Options, Scenario } from "./list.mjs" */

/** @typedef {{ scenario: Scenario, options: Options & { secondsPerSlot: number }, program: string, tools: Record<string, string>, report: Report, step: (text: string) => void }} Run */

/**
 * @param {string} name
 * @param {Run} run
 */
export async function runScenario(name, { scenario: full, options, program, tools, report, step }) {
  const scenario = options.isShort ? { ...full, ...full.short } : full;
  const { dir, basePort, secondsPerSlot } = options;
  const layout = new Layout({ dir, basePort, plan: scenario.plan });
  const net = new Network({ layout, program, report, tools });
  const failedBefore = report.failed;
  const kept = layout.path("failed", name);
  try {
    clearFolder(layout, net.processes);
    rmSync(kept, { recursive: true, force: true });
    await scenario.before?.(net, secondsPerSlot);
    if (scenario.start) await scenario.start(net, { secondsPerSlot, step });
    else await net.start({ secondsPerSlot, step, beaconOptions: scenario.beaconOptions?.(layout) });
    await scenario.run(net, options);
  } catch (error) {
    report.broken(`the scenario ${name}`, error);
  } finally {
    await net.end();
  }
  // The next scenario clears the folder.
  if (report.failed > failedBefore && existsSync(layout.logDir)) {
    cpSync(layout.logDir, kept, { recursive: true });
    step(`the logs of the scenario ${name} are kept in ${kept}`);
  }
}

/**
 * What `apart.mjs` is asked to run.
 * @typedef {{ name: string, options: Run["options"], program: string, tools: Record<string, string> }} Order
 */

/**
 * What it tells: a step, a line of its report, or a verdict.
 * @typedef {{ step: string } | { section: string } | { note: string } | { check: Parameters<Report["check"]> }} Told
 */

/**
 * The same in a program of its own, for a plan with another preset than this program has, or in a network namespace. Its verdicts count in `report`.
 * @param {string} name
 * @param {Run} run
 */
export async function runApart(name, { scenario, options: { faults: _faults, ...options }, program, tools, report, step }) {
  /** @type {Order} */
  const order = { name, options, program, tools };
  const { preset = "minimal" } = scenario.plan;
  const env = { ...process.env, CAPSTAN_DEVNET_PRESET: preset, LODESTAR_PRESET: preset };
  const child = fork(new URL("./apart.mjs", import.meta.url), [JSON.stringify(order)], { env, ...(scenario.isIsolated ? ISOLATED_NODE : {}) });
  child.on("message", (/** @type {Told} */ told) => {
    if ("step" in told) step(told.step);
    else if ("section" in told) report.section(told.section);
    else if ("note" in told) report.note(told.note);
    else report.check(...told.check);
  });
  const [code, signal] = await once(child, "close");
  if (code === 0) return;
  report.broken(`the scenario ${name}`, `its program ended with ${code ?? signal}`);
  await endAll(new Processes(new Layout({ dir: options.dir })));
}
