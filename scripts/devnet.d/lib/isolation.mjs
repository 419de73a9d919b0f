// A network namespace that has nothing but the loopback device, for programs that no flag keeps from listening or dialling elsewhere.
// What is mounted in it ends with it.
import { spawnSync } from "node:child_process";

/**
 * The program and the arguments that run Node.js in a new one, as `fork` takes them. Whoever is not root becomes it in a user namespace.
 * Each of these programs replaces itself with the next, so the process and its channel stay the same.
 */
export const ISOLATED_NODE = {
  execPath: "unshare",
  execArgv: ["--net", "--mount", ...(process.getuid?.() === 0 ? [] : ["--map-root-user"]), "sh", "-c", 'ip link set lo up && exec "$@"', "-", process.execPath],
};

/** Throws where there can be none. */
export function needsIsolation() {
  const { status, stderr, error } = spawnSync(ISOLATED_NODE.execPath, [...ISOLATED_NODE.execArgv, "--version"], { encoding: "utf8" });
  if (status !== 0) throw new Error(`the scenario did not run: no network namespace (${error?.message ?? stderr.trim()}). It takes Linux with unshare and ip, and root or user namespaces`);
}
