// Lighthouse's beacon nodes and validator clients: their files, and how each is started.
import { mkdirSync, readFileSync, readdirSync, writeFileSync } from "node:fs";
import path from "node:path";
import { BeaconApi } from "../lib/beacon-api.mjs";
import { givenProgram } from "../lib/given.mjs";
import { waitFor } from "../lib/wait.mjs";
import { FORK_VERSIONS, HOST, createIdentity, genesisOf } from "./real-nodes.mjs";
import { FORK_VERSION } from "./setup/ceremony.mjs";
import { publicKeyHex, writeKeystores } from "./setup/validators.mjs";
/** @import { Network } from "./network.mjs" */
/** @import { Genesis } from "./real-nodes.mjs" */
/** @import { BeaconOptions } from "./setup/consensus.mjs" */

/** From the base port, and one more for each further node. */
const P2P_PORT = 83;
const FEE_RECIPIENT = `0x${"ab".repeat(20)}`;
/** The main network's from Gloas on. */
const GLOAS_GAS_LIMIT = 200_000_000;
/** Deposits are signed for the genesis version of every local network. */
const VERSIONS = { ...FORK_VERSIONS, GENESIS_FORK_VERSION: FORK_VERSION };
/** Those that differ from the main network's, and those for which Lighthouse has no default. All else is its own. */
const KEYS = [
  ...["PRESET_BASE", "CONFIG_NAME", "SECONDS_PER_SLOT", "SLOT_DURATION_MS", "MIN_GENESIS_TIME", "MIN_GENESIS_ACTIVE_VALIDATOR_COUNT", "GENESIS_DELAY"],
  ...["SECONDS_PER_ETH1_BLOCK", "ETH1_FOLLOW_DISTANCE", "DEPOSIT_CHAIN_ID", "DEPOSIT_NETWORK_ID", "DEPOSIT_CONTRACT_ADDRESS", "PROPOSER_SCORE_BOOST"],
  ...["MIN_VALIDATOR_WITHDRAWABILITY_DELAY", "SHARD_COMMITTEE_PERIOD", "INACTIVITY_SCORE_BIAS", "INACTIVITY_SCORE_RECOVERY_RATE", "EJECTION_BALANCE"],
  ...["MIN_PER_EPOCH_CHURN_LIMIT", "CHURN_LIMIT_QUOTIENT"],
];

export const lighthouseProgram = () => givenProgram("CAPSTAN_LIGHTHOUSE", "Lighthouse");

/** @param {Network} net */
const chainDir = ({ layout }) => layout.path("execution", "chain");

/**
 * @param {Network} net
 * @param {Genesis} genesis
 */
async function writeChain(net, { config, state }) {
  const { chainConfigToJson } = await import("@lodestar/config");
  const values = Object.entries(chainConfigToJson(config)).filter(([key]) => KEYS.includes(key) || key.replace(/_EPOCH$/, "_VERSION") in VERSIONS);
  const schedules = `BLOB_SCHEDULE: []\nGAS_LIMIT_SCHEDULE: [{ EPOCH: ${config.GLOAS_FORK_EPOCH}, GAS_LIMIT: ${GLOAS_GAS_LIMIT} }]\n`;
  const dir = chainDir(net);
  mkdirSync(dir);
  writeFileSync(path.join(dir, "config.yaml"), `${values.map(([key, value]) => `${key}: ${value}\n`).join("")}ATTESTER_SLASHINGS_DISABLED_EPOCH: 0\n${schedules}`);
  writeFileSync(path.join(dir, "deposit_contract_block.txt"), "0\n");
  writeFileSync(path.join(dir, "genesis.ssz"), state.serialize());
}

/**
 * @param {Network} net
 * @param {string} name
 * @param {string} dir
 * @param {string[]} args
 */
function launch(net, name, dir, args) {
  net.processes.start(name, { command: lighthouseProgram(), args: [...args, "--testnet-dir", chainDir(net), "--datadir", dir], cwd: dir, env: { HOME: dir } });
}

/**
 * Starts a beacon node with the folder that it has, and waits for its API.
 * @param {Network} net
 * @param {{ name: string, url: string }} node
 */
export async function startNode(net, { name, url }) {
  const { layout } = net;
  launch(net, name, layout.path(name), JSON.parse(readFileSync(layout.path(name, "arguments.json"), "utf8")));
  await waitFor(`answer of Lighthouse (${layout.log(name)})`, () => new BeaconApi(url).clock(), { deadlineMillis: 300_000 });
}

/**
 * Starts all beacon nodes of the plan, in empty folders. The last one hears every subnet and keeps every blob.
 * @param {Network} net
 * @param {{ genesisTime: number, secondsPerSlot: number, firstProposer: number } & BeaconOptions} chain
 */
export async function startNodes(net, { genesisTime, secondsPerSlot, firstProposer, engine, deposits: depositFile }) {
  if (!engine) throw new Error("Lighthouse needs a real execution client");
  const { layout, plan } = net;
  const deposits = depositFile ? JSON.parse(readFileSync(depositFile, "utf8")) : [];
  await writeChain(net, await genesisOf(plan, { genesisTime, secondsPerSlot, firstProposer, deposits, executionHead: engine.head, versions: VERSIONS }));
  const nodes = await Promise.all(layout.beacons.map(async (node, at) => ({ ...node, ...(await createIdentity(net, node.name, layout.basePort + P2P_PORT + at)) })));
  for (const [at, { name, port, p2pPort }] of nodes.entries()) {
    const others = nodes.filter((other) => other.name !== name);
    const args = [
      ...["beacon_node", "--execution-endpoint", engine.urls[at], "--execution-jwt", engine.jwtFile, "--http", "--http-address", HOST, "--http-port", String(port)],
      ...["--network-dir", layout.path(name), "--listen-address", HOST, "--port", String(p2pPort), "--disable-discovery", "--disable-quic", "--disable-upnp"],
      ...["--boot-nodes", others.map(({ address }) => address).join(), "--trusted-peers", others.map(({ id }) => id).join()],
      ...(at === nodes.length - 1 ? ["--supernode", "--subscribe-all-subnets"] : []),
    ];
    writeFileSync(layout.path(name, "arguments.json"), JSON.stringify(args, null, 2));
  }
  // Each dials the others once, as it starts.
  for (const node of nodes.toReversed()) await startNode(net, node);
}

/**
 * Lighthouse's validator client for interop validators, on the last beacon node.
 * @param {Network} net
 * @param {string} name
 * @param {number[]} indices in ascending order
 */
export function startValidatorClient(net, name, indices) {
  const dir = net.layout.path("validator-clients", name);
  const { keystores, passwordFile } = writeKeystores(dir, indices);
  const files = readdirSync(keystores).sort();
  const definitions = indices.map((index, at) => ({
    enabled: true,
    type: "local_keystore",
    voting_public_key: publicKeyHex(index),
    voting_keystore_path: path.join(keystores, files[at]),
    voting_keystore_password_path: passwordFile,
  }));
  mkdirSync(path.join(dir, "validators"));
  writeFileSync(path.join(dir, "validators", "validator_definitions.yml"), JSON.stringify(definitions));
  launch(net, name, dir, ["validator_client", "--beacon-nodes", net.layout.beaconUrl, "--init-slashing-protection", "--suggested-fee-recipient", FEE_RECIPIENT]);
}
