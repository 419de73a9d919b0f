// Other programs, run so that an interruption can end them before their folder is removed.
import { spawn } from "node:child_process";
/** @import { ChildProcess } from "node:child_process" */
/** @import { Readable } from "node:stream" */

/** @type {Set<ChildProcess>} */
const running = new Set();

export function endPrograms() {
  for (const child of running) child.kill("SIGTERM");
}

/** @typedef {{ cwd?: string, env?: NodeJS.ProcessEnv, input?: string }} Options */

/**
 * Starts a program. `ended` rejects with its last words if it fails.
 * @param {string} program
 * @param {string[]} args
 * @param {Options} [options]
 * @returns {{ output: Readable, ended: Promise<void> }}
 */
export function start(program, args, { cwd, env = {}, input = "" } = {}) {
  const child = spawn(program, args, { cwd, env: { ...process.env, ...env } });
  running.add(child);
  let complaints = "";
  child.stderr.on("data", (bytes) => (complaints += bytes));
  // A program that does not take its input says why by its exit code.
  child.stdin.on("error", () => {}).end(input);
  /** @type {Promise<void>} */
  const ended = new Promise((resolve, reject) => {
    child.on("error", (error) => reject(new Error(`cannot run ${program} (${error.message}): install it`)));
    child.on("close", (code, signal) => {
      running.delete(child);
      const words = complaints.trim().split("\n").slice(-6).join("\n  ");
      if (code === 0) resolve();
      else reject(new Error(`${program} ended with ${code ?? signal}${words && `:\n  ${words}`}`));
    });
  });
  return { output: child.stdout, ended };
}

/**
 * Runs a program and returns what it printed.
 * @param {string} program
 * @param {string[]} args
 * @param {Options} [options]
 */
export async function run(program, args, options) {
  const { output, ended } = start(program, args, options);
  let text = "";
  output.setEncoding("utf8").on("data", (more) => (text += more));
  await ended;
  return text;
}
