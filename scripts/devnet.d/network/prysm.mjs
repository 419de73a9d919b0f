// Prysm's beacon nodes: their genesis and keys, and how each is started.
import { writeFileSync } from "node:fs";
import { BeaconApi } from "../lib/beacon-api.mjs";
import { givenProgram } from "../lib/given.mjs";
import { CHAIN_ID } from "../lib/layout.mjs";
import { waitFor } from "../lib/wait.mjs";
import { FORK_VERSIONS, HOST, createIdentity, genesisOf } from "./real-nodes.mjs";
/** @import { Network } from "./network.mjs" */
/** @import { Genesis } from "./real-nodes.mjs" */
/** @import { BeaconOptions } from "./setup/consensus.mjs" */

/** From the base port, and one more for the second node. */
const PORTS = { grpc: 81, p2p: 83 };
/** In all else the chain is as the main network, in Prysm as in the library that makes the genesis. */
const OWN_KEYS = ["PRESET_BASE", "CONFIG_NAME", "SECONDS_PER_SLOT", "SLOT_DURATION_MS", "MIN_GENESIS_TIME", "SHARD_COMMITTEE_PERIOD", "DEPOSIT_CHAIN_ID", "DEPOSIT_NETWORK_ID"];

export const prysmProgram = () => givenProgram("CAPSTAN_PRYSM", "Prysm's beacon-chain");

/**
 * The configuration file of a chain, from its values as the Beacon API has them.
 * @param {Record<string, unknown>} values
 */
function chainFile(values) {
  const keys = Object.keys(values).filter((key) => OWN_KEYS.includes(key) || key.replace(/_EPOCH$/, "_VERSION") in FORK_VERSIONS);
  return `${keys.map((key) => `${key}: ${values[key]}\n`).join("")}BLOB_SCHEDULE: []\n`;
}

/**
 * @param {Network} net
 * @param {Genesis} genesis
 */
async function writeChain({ layout }, { config, state }) {
  const { chainConfigToJson } = await import("@lodestar/config");
  const files = { config: layout.path("execution", "chain.yaml"), state: layout.path("execution", "genesis.ssz") };
  writeFileSync(files.config, chainFile(chainConfigToJson(config)));
  writeFileSync(files.state, state.serialize());
  return files;
}

/**
 * Starts a node with the folder that it has, and waits for its API.
 * @param {Network} net
 * @param {{ name: string, url: string }} node
 */
export async function startNode({ layout, processes }, { name, url }) {
  // Its defaults put files into the home folder.
  processes.start(name, { command: prysmProgram(), args: ["--config-file", "prysm.yaml"], cwd: layout.path(name), env: { HOME: layout.path(name) } });
  await waitFor(`answer of Prysm (${layout.log(name)})`, () => new BeaconApi(url).clock(), { deadlineMillis: 300_000 });
}

/**
 * Starts all of the plan, in empty folders.
 * @param {Network} net
 * @param {{ genesisTime: number, secondsPerSlot: number } & BeaconOptions} chain
 */
export async function startNodes(net, { genesisTime, secondsPerSlot, engine }) {
  if (!engine) throw new Error("Prysm needs a real execution client");
  const { layout } = net;
  const files = await writeChain(net, await genesisOf(net.plan, { genesisTime, secondsPerSlot, executionHead: engine.head, firstProposer: net.plan.helper?.first }));
  const nodes = await Promise.all(layout.beacons.map(async (node, at) => ({ ...node, ...(await createIdentity(net, node.name, layout.basePort + PORTS.p2p + at)) })));
  for (const [at, { name, port, key, p2pPort }] of nodes.entries()) {
    const flags = {
      ...{ "accept-terms-of-use": true, datadir: layout.path(name, "data"), "disable-monitoring": true },
      ...{ "chain-config-file": files.config, "genesis-state": files.state, "chain-id": CHAIN_ID, "contract-deployment-block": 0 },
      ...{ "execution-endpoint": engine.urls[at], "jwt-secret": engine.jwtFile },
      ...{ "http-host": HOST, "http-port": port, "rpc-host": HOST, "rpc-port": layout.basePort + PORTS.grpc + at },
      ...{ "no-discovery": true, "bootstrap-node": [""], "disable-quic": true, "p2p-local-ip": HOST, "p2p-tcp-port": p2pPort, "p2p-priv-key": key },
      peer: nodes.filter((other) => other.name !== name).map(({ address }) => address),
      // The first syncs from the second after its restart. Meanwhile the second has no peer, and with any other number it would publish no block.
      "min-sync-peers": at === 0 && nodes.length > 1 ? 1 : 0,
    };
    writeFileSync(layout.path(name, "prysm.yaml"), JSON.stringify(flags, null, 2));
  }
  await Promise.all(nodes.map((node) => startNode(net, node)));
}
