// One attempt at one step, and what its end means.
import { spawn } from "node:child_process";
import { closeSync, openSync, readFileSync } from "node:fs";
import { constants } from "node:os";
import path from "node:path";
import { stripVTControlCharacters } from "node:util";
import { messageOf } from "../devnet.d/lib/errors.mjs";
/** @import { Step } from "./steps.mjs" */

/** These come from outside and say nothing of the code; a crash does, and so may SIGKILL, for lack of memory. A shell, and the scripts here, turn them into 128 and their number. */
const STOPS = /** @type {const} */ (["SIGHUP", "SIGINT", "SIGTERM"]);

/** @param {number | string} end an exit code or a signal */
const wasStopped = (end) => STOPS.some((signal) => end === signal || end === 128 + constants.signals[signal]);

/** @typedef {{ root: string, log: string, env: NodeJS.ProcessEnv, onStart: (pid: number) => void }} Surroundings */

/**
 * Its output goes straight to the log, so that it can end in order when this program is gone.
 * @param {string[]} command
 * @param {Surroundings} surroundings
 * @returns {Promise<number | string>} the exit code or the signal
 */
function runLogged([program, ...args], { root, log, env, onStart }) {
  return new Promise((resolve, reject) => {
    const file = openSync(path.join(root, log), "a");
    // Detached: Ctrl-C reaches this program alone, which then knows that the step's end is no result.
    const child = spawn(program, args, { cwd: root, env, detached: true, stdio: ["ignore", file, file] });
    closeSync(file);
    child.on("error", reject);
    child.on("exit", (code, signal) => resolve(code ?? String(signal)));
    if (child.pid !== undefined) onStart(child.pid);
  });
}

/** @param {Surroundings} surroundings */
const linesOf = ({ root, log }) =>
  stripVTControlCharacters(readFileSync(path.join(root, log), "utf8")).split(/[\r\n]+/).map((line) => line.trim()).filter(Boolean);

/**
 * Only `passed` and `failed` are results, and have `minutes`. Those leave out the setup and the build.
 * @param {Step} step
 * @param {Surroundings} surroundings
 * @returns {Promise<{ outcome: "passed" | "failed" | "interrupted" | "cannot run", line: string, minutes?: number }>}
 */
export async function attempt(step, surroundings) {
  /** @param {string[] | undefined} command */
  const prepare = async (command) => {
    if (command && (await runLogged(command, surroundings)) !== 0) throw new Error(`${command.join(" ")} failed: ${linesOf(surroundings).at(-1) ?? ""}`);
  };
  let end, begun;
  try {
    await prepare(step.setup);
    await step.needs?.();
    await prepare(step.build);
    begun = Date.now();
    end = await runLogged(step.command, surroundings);
  } catch (error) {
    return { outcome: "cannot run", line: messageOf(error).replaceAll("\n", " ") };
  }
  if (wasStopped(end)) return { outcome: "interrupted", line: `it was ended from outside (${end})` };
  const lines = linesOf(surroundings);
  const closing = (end === 0 ? lines.findLast((line) => step.closing?.test(line)) : undefined) ?? lines.at(-1) ?? `it ended with ${end}`;
  if (end !== 0 && step.declines?.test(closing)) return { outcome: "cannot run", line: closing };
  const leftOut = lines.filter((line) => line.startsWith("NOT RUN: "));
  return { outcome: end === 0 ? "passed" : "failed", line: [closing, ...leftOut].join("; "), minutes: (Date.now() - begun) / 60_000 };
}
