// The processes that steps have started. A network's are detached and outlive a killed parent, so they are known by a variable that they inherit.
import { createHash } from "node:crypto";
import { readFileSync, readdirSync, realpathSync } from "node:fs";
import { waitFor } from "../devnet.d/lib/wait.mjs";

/** Operators get 15 s to end in order, and those who started them wait for that. */
const GRACE_MILLIS = 30_000;

/**
 * The variable's name. It differs from clone to clone, so that no run ends another's processes.
 * @param {string} dir
 */
export const markOf = (dir) => `EVERYTHING_${createHash("sha256").update(realpathSync(dir)).digest("hex").slice(0, 16)}`;

/** @param {string} mark */
function marked(mark) {
  return readdirSync("/proc").filter((name) => /^\d+$/.test(name)).map(Number).filter((pid) => {
    try {
      return pid !== process.pid && readFileSync(`/proc/${pid}/environ`, "latin1").split("\0").includes(`${mark}=1`);
    } catch {
      return false; // it has ended, or is another user's
    }
  });
}

/**
 * Returns how many there were.
 * @param {string} mark
 * @param {NodeJS.Signals} signal
 */
function signalAll(mark, signal) {
  const pids = marked(mark);
  for (const pid of pids) {
    try {
      process.kill(pid, signal);
    } catch {
      // it has ended meanwhile
    }
  }
  return pids.length;
}

/**
 * Ends them all; returns how many there were.
 * @param {string} mark
 */
export async function endMarked(mark) {
  const count = signalAll(mark, "SIGTERM");
  if (count === 0) return 0;
  const what = "end of the processes that a step left";
  try {
    // A scenario may have frozen some.
    await waitFor(what, () => signalAll(mark, "SIGCONT") === 0, { deadlineMillis: GRACE_MILLIS, everyMillis: 50 });
  } catch {
    await waitFor(what, () => signalAll(mark, "SIGKILL") === 0, { deadlineMillis: GRACE_MILLIS, everyMillis: 50 });
  }
  return count;
}
