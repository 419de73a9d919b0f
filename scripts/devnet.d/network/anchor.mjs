// Anchors with the folders and keys of operators: their configuration, their start, their own splitting of a key, and what they tell.
import { copyFileSync, mkdirSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import { outputOf } from "../lib/command.mjs";
import { request } from "../lib/http.mjs";
import { metricsAt } from "../lib/metrics.mjs";
import { identitiesOf } from "./identities.mjs";
import { startRelay } from "./relay-process.mjs";
import { startChain } from "./setup/chain.mjs";
import { startProxies } from "./setup/consensus.mjs";
import { operatorName } from "./setup/operators.mjs";
import { keysharesFile, writeKeystores } from "./setup/validators.mjs";
import { ANCHORS, CAPSTANS, anchorProgram, forkEpochOf, nameOf } from "../lib/anchor.mjs";
/** @import { Layout } from "../lib/layout.mjs" */
/** @import { State } from "../lib/types.mjs" */
/** @import { Identities } from "./identities.mjs" */
/** @import { Network } from "./network.mjs" */

const HOST = "127.0.0.1";
/** Beyond the ports of every operator. */
const QUIC_PORTS = 200;

/** @param {Layout} layout */
const testnetOf = (layout) => layout.path("anchor-testnet");

/**
 * @param {Layout} layout
 * @param {number} operator
 */
const dataDirOf = (layout, operator) => path.join(layout.operatorDir(operator), "anchor");

/**
 * It holds no ceremonies, so their port is free.
 * @param {Layout} layout
 * @param {number} operator
 */
const metricsPortOf = (layout, operator) => layout.ports(operator).dkg;

/** @param {Record<string, string | number | undefined>} flags */
const argsOf = (flags) => Object.entries(flags).flatMap(([name, value]) => [`--${name}`, String(value)]);

/**
 * The folder that `--testnet-dir` names. The chain's configuration is the beacon node's own answer; JSON is YAML.
 * @param {Network} net
 */
async function writeTestnet({ layout, plan, state: { contract } }) {
  const network = readFileSync(layout.networkFile, "utf8");
  const inNetwork = (/** @type {string} */ key) => new RegExp(`^${key} = "(?:0x)?(.*)"$`, "m").exec(network)?.[1];
  /** @type {{ data: { GAS_LIMIT_SCHEDULE: object[] } }} */
  const { data: config } = await request(`${layout.beaconUrl}/eth/v1/config/spec`);
  const files = {
    "config.yaml": JSON.stringify(config, null, 1),
    "deposit_contract_block.txt": 0,
    "ssv_network_name.txt": inNetwork("name"),
    "ssv_domain_type.txt": inNetwork("alan"),
    "ssv_contract_address.txt": contract.address,
    "ssv_contract_block.txt": contract.block,
    "ssv_gas_limit_schedule.yaml": JSON.stringify(config.GAS_LIMIT_SCHEDULE),
    "glamsterdam_epoch.txt": forkEpochOf(plan),
  };
  mkdirSync(testnetOf(layout), { recursive: true });
  for (const [name, text] of Object.entries(files)) writeFileSync(path.join(testnetOf(layout), name), String(text));
}

/**
 * Only the network, addresses and files differ from the defaults of Anchor 1.5. It finds the others by discovery, through the first operator.
 * @param {Network} net
 * @param {number} operator
 * @param {Identities} identities
 * @param {Record<string, string | number>} more flags
 */
function startAnchor({ layout, plan, processes }, operator, identities, more) {
  const dir = dataDirOf(layout, operator);
  const own = (/** @type {string} */ name) => path.join(layout.operatorDir(operator), name);
  mkdirSync(path.join(dir, "network"), { recursive: true, mode: 0o700 });
  copyFileSync(own("operator.json"), path.join(dir, "encrypted_private_key.json"));
  writeFileSync(path.join(dir, "network", "key"), Buffer.from(readFileSync(own("network.key"), "utf8").trim(), "hex"), { mode: 0o600 });
  const { tcp, udp, api } = layout.ports(operator);
  const flags = {
    "testnet-dir": testnetOf(layout),
    "data-dir": dir,
    "password-file": own("operator.pass"),
    "beacon-nodes": layout.beaconUrlsOf(operator).join(),
    "execution-rpc": layout.executionUrlOf(operator),
    "execution-ws": `ws://${HOST}:${layout.executionPort}`,
    "listen-addresses": HOST,
    port: tcp,
    "discovery-port": udp,
    "quic-port": layout.basePort + QUIC_PORTS + operator,
    "enr-address": HOST,
    "enr-udp-port": udp,
    "boot-nodes": identities.get(plan.operators[0])?.enr,
    "http-port": api,
    "metrics-port": metricsPortOf(layout, operator),
    ...more,
  };
  processes.start(operatorName(operator), { command: anchorProgram(), args: ["node", "--http", "--metrics", "--disable-upnp", ...argsOf(flags)], cwd: dir, env: { NO_COLOR: "1" } });
}

/**
 * The chain, and the four operators.
 * @param {Network} net
 * @param {{ secondsPerSlot: number, step: (text: string) => void }} input
 * @param {{ anchorFlags?: Record<string, string | number>, whenRegistered?: (clusters: State["clusters"]) => Promise<void> }} options
 */
export async function startCommittee(net, { secondsPerSlot, step }, { anchorFlags = {}, whenRegistered }) {
  const { layout, processes, program } = net;
  await startRelay(net, secondsPerSlot);
  await startChain({ layout, processes, program, secondsPerSlot, genesisDelaySeconds: 0, step, beaconOptions: { builder: layout.relayUrl }, whenRegistered });
  await startProxies(layout, processes);
  await net.open();
  const identities = await identitiesOf(net);
  await writeTestnet(net);
  for (const operator of CAPSTANS) net.startOperator(operator);
  // Anchor 1.5 looks for peers as it starts, and then only now and then.
  await net.ready(CAPSTANS[0]).catch(() => step(`${nameOf(CAPSTANS[0])} is not ready yet`));
  for (const operator of ANCHORS) startAnchor(net, operator, identities, anchorFlags);
  return identities;
}

/**
 * @param {Network} net
 * @param {number} operator
 */
async function publicKeyOf({ capstan, layout }, operator) {
  /** @type {{ public_key: string }} */
  const shown = await capstan.json("operator", "key", "show", "--key", path.join(layout.operatorDir(operator), "operator.json"));
  return shown.public_key;
}

/**
 * Has Anchor split an interop validator for a cluster. Returns the file.
 * @param {Network} net
 * @param {State["clusters"][number]} cluster
 * @param {{ validator: number, nonce: number }} input
 */
export async function splitByAnchor(net, { account, address, operators }, { validator, nonce }) {
  const { layout } = net;
  const out = keysharesFile(layout, account, validator);
  const dir = path.dirname(out);
  rmSync(dir, { recursive: true, force: true });
  const { keystores, passwordFile } = writeKeystores(path.join(dir, "keys"), [validator]);
  const flags = {
    "data-dir": dir,
    nonce,
    "public-keys": (await Promise.all(operators.map((operator) => publicKeyOf(net, operator)))).join(),
    "keystore-paths": path.join(keystores, readdirSync(keystores)[0]),
    "password-file": passwordFile,
    owner: address,
    operators: operators.join(),
    "output-path": out,
  };
  try {
    await outputOf(anchorProgram(), ["keysplit", "manual", ...argsOf(flags)], { cwd: dir });
    return out;
  } finally {
    rmSync(path.join(dir, "keys"), { recursive: true, force: true });
  }
}

/**
 * It has every line, whatever the level on the terminal.
 * @param {Layout} layout
 * @param {number} operator
 */
export const debugLogOf = (layout, operator) => readFileSync(path.join(dataDirOf(layout, operator), "logs", "anchor.log"), "utf8");

/**
 * @param {Layout} layout
 * @param {number} operator
 */
export const metricsOf = (layout, operator) => metricsAt(`http://${HOST}:${metricsPortOf(layout, operator)}`);
