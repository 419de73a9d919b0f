// The steps, one after the other, each on a machine that the one before has left clean.
import { mkdirSync } from "node:fs";
import path from "node:path";
import { onInterrupt } from "../devnet.d/lib/interrupt.mjs";
import { attempt } from "./attempt.mjs";
import { endMarked, markOf } from "./leftovers.mjs";
import { revisionOf, short } from "./revision.mjs";
import { duration } from "./table.mjs";
/** @import { Journal } from "./journal.mjs" */
/** @import { Step } from "./steps.mjs" */

/** @typedef {{ all: Step[], root: string, dir: string, journal: Journal, revision: string }} Run */

/**
 * Ends what steps have left running, and removes what the step that was started last has made. Returns the number of processes.
 * @param {Run} run
 */
async function cleanUp({ all, dir, journal }) {
  const count = await endMarked(markOf(dir));
  const last = journal.entries().at(-1);
  if (last?.outcome === "started" && last.pid !== undefined) await all.find(({ name }) => name === last.step)?.cleanUp?.(last.pid);
  return count;
}

/**
 * Returns false if the tree has changed meanwhile.
 * @param {Step[]} steps
 * @param {Run} run
 */
export async function runSteps(steps, run) {
  const { root, dir, journal, revision } = run;
  /** Says that the step that was started last is over, and that nothing is left of it. */
  const noteInterruption = () => {
    const last = journal.entries().at(-1);
    if (last?.outcome === "started") journal.note({ ...last, outcome: "interrupted", line: "the run was stopped" });
  };
  let isEnding = false;
  onInterrupt(async () => {
    isEnding = true;
    await cleanUp(run);
    noteInterruption();
  });
  // A closed terminal. Nothing can be printed any more, and the step must still end.
  process.on("SIGHUP", () => process.kill(process.pid, "SIGTERM"));
  for (const stream of [process.stdout, process.stderr]) stream.on("error", () => {});
  /** The handler above ends this program: nothing may be started or judged beside it. */
  const holdIfEnding = () => (isEnding ? new Promise(() => {}) : undefined);

  const left = await cleanUp(run);
  noteInterruption();
  if (left > 0) console.log(`ended ${left} processes that an earlier run left`);

  const logs = path.join(dir, "logs", short(revision));
  mkdirSync(logs, { recursive: true });
  for (const [at, step] of steps.entries()) {
    await holdIfEnding();
    const started = new Date();
    const log = path.relative(root, path.join(logs, `${step.name}-${started.toISOString().replace(/\D/g, "")}.log`));
    const entry = { step: step.name, revision, log };
    console.log(`[${at + 1}/${steps.length}] ${step.name}: ${step.command.join(" ")}\n  log: ${log}`);
    const env = { ...process.env, ...step.env, [markOf(dir)]: "1" };
    const ending = await attempt(step, { root, log, env, onStart: (pid) => journal.note({ ...entry, outcome: "started", pid }) });
    const seconds = Math.round((Date.now() - started.getTime()) / 1000);
    await holdIfEnding();
    await cleanUp(run);
    await holdIfEnding();
    if (revisionOf(root) !== revision) {
      journal.note({ ...entry, seconds, outcome: "interrupted", line: "the tree changed while it ran" });
      console.error("the tree has changed (git status), so this step has no result and the run ends. To work meanwhile, run it in a clone of its own.");
      return false;
    }
    journal.note({ ...entry, seconds, ...ending });
    console.log(`  ${ending.outcome} after ${duration(seconds)}: ${ending.line}`);
  }
  return true;
}
