// An operator that is far away: `far.c` sends its connections to its peers through the forwarders of `forward.mjs`.
import { readFileSync } from "node:fs";
import { packageDir } from "../../lib/layout.mjs";
import { waitFor } from "../../lib/wait.mjs";
import { buildFarLibrary } from "../preload.mjs";
/** @import { Network } from "../network.mjs" */

/** Added to a port, past all other ports of the network: forwarders of outgoing connections, and the port behind its own. */
const SHIFT = { out: 40, in: 50 };

/**
 * Forwarders between `operator` and all others, `millis` in each direction.
 * @param {Network} net
 * @param {{ operator: number, millis: number }} input
 */
export async function startFar(net, { operator, millis }) {
  const { layout, plan, processes } = net;
  /** @param {number} each */
  const port = (each) => layout.ports(each).tcp;
  const others = plan.operators.filter((each) => each !== operator).map((each) => `${port(each) + SHIFT.out}:${port(each)}`);
  const forwards = [...others, `${port(operator)}:${port(operator) + SHIFT.in}`];
  processes.start("far", {
    command: process.execPath,
    args: ["network/far/forward.mjs", "--millis", String(millis), ...forwards.flatMap((forward) => ["--forward", forward])],
    cwd: packageDir,
  });
  await waitFor("forwarders", () => readFileSync(layout.log("far"), "utf8").includes("forwarding"), { deadlineMillis: 10_000 });
}

/**
 * The environment of an operator behind the forwarders. Without them, no connection between it and a peer comes about.
 * @param {Network} net
 */
export async function farEnvironment({ layout, plan }) {
  const library = await buildFarLibrary(layout);
  const ports = plan.operators.map((each) => layout.ports(each).tcp);
  const env = { LD_PRELOAD: library, FAR_FIRST: Math.min(...ports), FAR_LAST: Math.max(...ports), FAR_OUT: SHIFT.out, FAR_IN: SHIFT.in };
  return Object.fromEntries(Object.entries(env).map(([name, value]) => [name, String(value)]));
}

/**
 * Starts `operator` behind the forwarders.
 * @param {Network} net
 * @param {number} operator
 */
export async function startFromFar(net, operator) {
  net.startOperator(operator, { env: await farEnvironment(net) });
}
