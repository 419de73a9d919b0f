// The programs of node/tools/testkit that join a network: the listener and the traitor.
import { existsSync, readFileSync } from "node:fs";
import path from "node:path";
import { clustersOf } from "../../lib/plans.mjs";
import { buildProgram } from "../../lib/programs.mjs";
import { waitFor } from "../../lib/wait.mjs";
/** @import { Layout } from "../../lib/layout.mjs" */
/** @import { Cluster } from "../../lib/types.mjs" */
/** @import { Network } from "../network.mjs" */

/**
 * A binary of `node/tools/testkit`: the one beside a given `capstan`, or what `cargo` makes of this repository.
 * @param {string} name
 * @param {string} [binary]
 */
export async function buildTool(name, binary) {
  const beside = binary && path.join(path.dirname(path.resolve(binary)), name);
  if (beside && existsSync(beside)) return beside;
  return buildProgram(name);
}

/**
 * The records that an operator starts from, as options of a tool.
 * @param {Layout} layout
 * @param {number} operator
 */
function bootnodes(layout, operator) {
  const text = readFileSync(layout.configFile(operator), "utf8");
  /** @type {string[]} */
  const records = JSON.parse(/^bootnodes = (\[.*\])$/m.exec(text)?.[1] ?? "");
  return records.flatMap((enr) => ["--bootnode", enr]);
}

/** @param {Cluster[]} clusters */
const committees = (clusters) => clusters.flatMap(({ operators }) => ["--committee", operators.join(",")]);

/** @param {Layout} layout */
export const listenerLog = (layout) => path.join(layout.logDir, "listener.jsonl");

/**
 * Starts a peer of all operators that only listens and writes down what it hears of every cluster.
 * @param {Network} net
 */
export async function startListener(net) {
  const { layout, plan, processes } = net;
  processes.start("listener", {
    command: net.tools.listener,
    // the first operator starts from nobody, the last one from the first
    args: ["--network", layout.networkFile, "--out", listenerLog(layout), ...bootnodes(layout, plan.operators[plan.operators.length - 1]), ...committees(plan.clusters)],
    cwd: layout.dir,
  });
  await waitFor("listener", () => readFileSync(layout.log("listener"), "utf8").includes("listening"), { deadlineMillis: 20_000 });
}

/**
 * Starts the traitor with the keys and ports of `operator`, which must be down. Its `conduct` is what it does beside signing badly.
 * @param {Network} net
 * @param {number} operator
 * @param {string} conduct
 */
export async function startTraitor(net, operator, conduct) {
  const { layout, plan, processes } = net;
  const dir = layout.operatorDir(operator);
  const { tcp, udp } = layout.ports(operator);
  processes.start("traitor", {
    command: net.tools.traitor,
    args: [
      ...["--network", layout.networkFile, "--operator", String(operator), "--fork", "boole", "--listen", "127.0.0.1"],
      ...["--key", path.join(dir, "operator.json"), "--password", path.join(dir, "operator.pass"), "--network-key", path.join(dir, "network.key")],
      ...["--tcp", String(tcp), "--udp", String(udp), "--genesis-millis", String(net.genesisMillis), "--conduct", conduct],
      ...bootnodes(layout, operator),
      ...committees(clustersOf(plan, operator)),
    ],
    cwd: layout.dir,
  });
  await waitFor("traitor", () => readFileSync(layout.log("traitor"), "utf8").includes(`lies (${conduct})`), { deadlineMillis: 20_000 });
}
