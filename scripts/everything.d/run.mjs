// Runs steps, each on a machine that the one before has left clean, and records their results.
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import { onInterrupt } from "../devnet.d/lib/interrupt.mjs";
import { attempt } from "./attempt.mjs";
import { Tree } from "./inputs.mjs";
import { endMarked, markOf } from "./leftovers.mjs";
import { commitOf, hashOf, record } from "./results.mjs";
/** @import { Step } from "./steps.mjs" */

/** @typedef {{ all: Step[], root: string, dir: string }} Run */

/**
 * Has the name of the step that was started last, and its process id, so that a later run can clean up after a killed one.
 * @param {string} dir
 */
const startedFile = (dir) => path.join(dir, "started");

/**
 * Ends what steps have left running, and removes what the step that was started last has made. Returns the number of processes.
 * @param {Run} run
 */
async function cleanUp({ all, dir }) {
  const count = await endMarked(markOf(dir));
  const [last, pid] = existsSync(startedFile(dir)) ? readFileSync(startedFile(dir), "utf8").split(" ") : [];
  if (pid) await all.find(({ name }) => name === last)?.cleanUp?.(Number(pid));
  rmSync(startedFile(dir), { force: true });
  return count;
}

/**
 * Returns what runs one step, and tells whether it has passed.
 * @param {Run} run
 */
export async function runner(run) {
  const { root, dir } = run;
  let isEnding = false;
  onInterrupt(() => {
    isEnding = true;
    return cleanUp(run);
  });
  // A closed terminal. Nothing can be printed any more, and the step must still end.
  process.on("SIGHUP", () => process.kill(process.pid, "SIGTERM"));
  for (const stream of [process.stdout, process.stderr]) stream.on("error", () => {});
  /** The handler above ends this program: nothing may be started or judged beside it. */
  const holdIfEnding = () => (isEnding ? new Promise(() => {}) : undefined);

  const left = await cleanUp(run);
  if (left > 0) console.log(`ended ${left} processes that an earlier run left`);
  mkdirSync(path.join(dir, "logs"), { recursive: true });

  return async (/** @type {Step} */ step) => {
    await holdIfEnding();
    const log = path.relative(root, path.join(dir, "logs", `${step.name}-${new Date().toISOString().replace(/\D/g, "")}.log`));
    console.log(`${step.name}, about ${step.minutes} min; log: ${log}`);
    const [inputs, commit] = [hashOf(new Tree(root), step), commitOf(root)];
    const env = { ...process.env, ...step.env, [markOf(dir)]: "1" };
    const { outcome, line, minutes } = await attempt(step, { root, log, env, onStart: (pid) => writeFileSync(startedFile(dir), `${step.name} ${pid}`) });
    await holdIfEnding();
    await cleanUp(run);
    await holdIfEnding();
    if (minutes !== undefined && hashOf(new Tree(root), step) !== inputs) {
      console.log(`  no result: its inputs changed while it ran (${outcome}: ${line}). To work meanwhile, run it in a clone of its own`);
      return false;
    }
    if (minutes !== undefined) record(root, { step: step.name, result: outcome, inputs, commit, minutes: minutes.toFixed(1), line });
    console.log(`  ${outcome}${minutes === undefined ? "" : ` after ${minutes.toFixed(1)} min`}: ${line}`);
    return outcome === "passed";
  };
}
