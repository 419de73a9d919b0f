// The scenario `podman`: one operator runs the image under a real engine, with each of the shipped files for Compose in turn.
import { rmSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { MOVER } from "../../judge/installed.mjs";
import { claimNoSlashableVotes } from "../../judge/safety.mjs";
import { outputOf } from "../../lib/command.mjs";
import { needsIsolation } from "../../lib/isolation.mjs";
import { STATUSES } from "../../lib/plans.mjs";
import { ABSENT, claimAttests, claimHalt, claimInterruptedDrain, claimPorts, claimPowerCut, claimScraped, claimStopBeforeBlock } from "./claims.mjs";
import { startCompose, useCompose } from "./compose.mjs";
import { loadImages, needsPackages } from "./images.mjs";
import { CLIENTS, nodeLimits } from "./installation.mjs";
import { startEthDocker, startSsvStack, useInstaller } from "./installers.mjs";
import { Machine, OUTSIDE, needsPodman } from "./machine.mjs";
/** @import { Plan } from "../../lib/types.mjs" */
/** @import { Network } from "../../network/network.mjs" */
/** @import { Installation } from "./installation.mjs" */

/**
 * The committee has one block in five, so both a block and a gap between blocks come soon.
 * @satisfies {Plan}
 */
export const PODMAN = { ...STATUSES, name: "podman", operators: [1, 2, 3, 4], clusters: [{ account: 7, operators: [1, 2, 3, 4], first: 0, last: 24 }], p2pAddress: OUTSIDE };

/** @typedef {{ start: (net: Network, machine: Machine) => Promise<Installation>, use: (net: Network, node: Installation) => Promise<void> }} Part */

/** @type {Record<string, Part>} */
const PARTS = {
  compose: { start: startCompose, use: useCompose },
  "eth-docker": { start: startEthDocker, use: useInstaller },
  "ssv-stack": { start: startSsvStack, use: useInstaller },
};

/** @param {string} [text] */
export function partsNamed(text = process.env.CAPSTAN_PODMAN_PARTS) {
  const known = Object.keys(PARTS);
  const names = text ? text.split(",") : known;
  if (!names.every((name) => known.includes(name))) throw new Error(`CAPSTAN_PODMAN_PARTS is ${text}: choose from ${known.join(",")}`);
  return new Set(names);
}

export function needsEngine() {
  partsNamed();
  needsPodman();
  needsPackages();
  needsIsolation();
}

/**
 * Loads the images before the chain needs the processor.
 * @param {Network} net
 */
export async function beforePodman(net) {
  await outputOf("ip", ["address", "add", OUTSIDE, "dev", "lo"]);
  const machine = new Machine(net);
  rmSync(machine.dir, { recursive: true, force: true });
  machine.create();
  await machine.boot();
  await loadImages(machine, net.program);
  net.report.note((await machine.shell(".", "podman --version", "runc --version | head -1", "docker compose version")).replaceAll("\n", ", "));
  await machine.end();
}

/**
 * The clients listen on 127.0.0.1 alone.
 * @param {Network} net
 */
function relayClients({ layout, processes }) {
  const targets = { [CLIENTS.beacon]: layout.ports(MOVER).beacon, [CLIENTS.execution]: layout.executionPort };
  const pairs = Object.entries(targets).map(([address, target]) => `${address.split(":")[1]}=${target}`);
  const program = fileURLToPath(new URL("../../../netns.d/relay.mjs", import.meta.url));
  processes.start("clients", { command: process.execPath, args: [program, ...pairs], cwd: layout.dir });
}

/**
 * @param {Network} net
 * @param {Machine} machine
 * @param {string} name
 */
async function runPart(net, machine, name) {
  const { start, use } = PARTS[name];
  const node = await start(net, machine);
  try {
    await claimAttests(net, node, "it turns healthy, and attests", { isNew: true });
    await claimScraped(net, node);
    await claimPorts(net);
    await use(net, node);
    await claimInterruptedDrain(net, node);
    await claimPowerCut(net, node);
    await claimStopBeforeBlock(net, node);
    await claimHalt(net, node);
  } finally {
    writeFileSync(net.layout.log(`container-${name}`), await node.shell("docker compose logs 2>&1"));
    await node.shell("docker compose down");
  }
}

/** @param {Network} net */
export async function runPodman(net) {
  const { report } = net;
  const { nofile } = nodeLimits();
  if (nofile) report.note(`the node gets ${nofile} open files, which is all that this machine allows`);
  await Promise.all([MOVER, ABSENT].map((operator) => net.stopOperator(operator)));
  relayClients(net);
  const machine = new Machine(net);
  await machine.boot();
  try {
    for (const name of partsNamed()) {
      report.section(`${name}, with operator ${ABSENT} down`);
      await report.attempt(name, () => runPart(net, machine, name));
    }
  } finally {
    await machine.end();
  }
  claimNoSlashableVotes(net);
}
