// Runs a program under limits that do not depend on the load of the machine: processor time, memory, and time in which it wants no processor.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, readdirSync } from "node:fs";

const MEMORY = 4 * 2 ** 30;
const LOOK_EVERY = 0.05;

/** The fields of a `stat` file from the state on. */
const stat = (/** @type {string} */ place) => readFileSync(`/proc/${place}/stat`, "utf8").replace(/^.*\) /s, "").split(" ");

/** Seconds that the children of this process have computed, once they have ended. */
const childrenTime = () => stat("self").slice(13, 15).reduce((sum, ticks) => sum + Number(ticks) / 100, 0);

/** No thread runs, or waits for a processor or a disk. */
function sleeps(/** @type {number | undefined} */ pid) {
  try {
    return readdirSync(`/proc/${pid}/task`).every((thread) => stat(`${pid}/task/${thread}`)[0] === "S");
  } catch {
    return false; // a thread has just ended
  }
}

/**
 * @param {string[]} command
 * @param {{ cwd?: string, env?: NodeJS.ProcessEnv, seconds: number }} options `seconds` limits computing, and sleeping too
 * @returns {Promise<{ end: "passed" | "failed" | "timed out", seconds: number, output: string }>}
 */
export async function runLimited(command, { cwd, env, seconds }) {
  const before = childrenTime();
  const limits = [`--cpu=${Math.ceil(seconds)}:${Math.ceil(seconds) + 5}`, `--data=${MEMORY}`, "--core=0"];
  const child = spawn("setpriv", ["--pdeathsig", "KILL", "prlimit", ...limits, ...command], { cwd, env, stdio: ["ignore", "pipe", "pipe"] });
  let [output, slept] = ["", 0];
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (piece) => (output = (output + piece).slice(-4000)));
  const watch = setInterval(() => {
    if (sleeps(child.pid)) slept += LOOK_EVERY;
    if (slept > seconds) child.kill("SIGKILL");
  }, LOOK_EVERY * 1000);
  const [code, signal] = await once(child, "close").finally(() => clearInterval(watch));
  const ran = { seconds: childrenTime() - before + slept, output };
  if (signal === "SIGXCPU" || slept > seconds) return { end: "timed out", ...ran };
  if (code === 0) return { end: "passed", ...ran };
  // A test that panics, and one that runs out of stack or memory. Any other end was not the test's doing.
  if (code === 101 || signal === "SIGABRT" || signal === "SIGSEGV") return { end: "failed", ...ran };
  throw new Error(`${command[0]} was ended by ${signal ?? `exit code ${code}`}: ${output}`);
}
