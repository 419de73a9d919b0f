// geth as the execution client of a network: its genesis, the registry, and its hand-over to the beacon node.
import { spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { cpSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { firstSlotOf } from "../../lib/beacon-api.mjs";
import { outputOf } from "../../lib/command.mjs";
import { hex, prefixedHex } from "../../lib/hex.mjs";
import { rpc } from "../../lib/http.mjs";
import { CHAIN_ID, GAS_LIMIT, range, repository } from "../../lib/layout.mjs";
import { waitFor } from "../../lib/wait.mjs";
import { accepts, startScript } from "../setup/consensus.mjs";
import { ACCOUNTS, ACCOUNT_COUNT, addressOf, secretOf } from "./accounts.mjs";
import { commitBlock } from "./blocks.mjs";
import { quantity, signTransaction } from "./transactions.mjs";
/** @import { Layout } from "../../lib/layout.mjs" */
/** @import { Processes } from "../../lib/processes.mjs" */
/** @import { Receipt } from "../../lib/types.mjs" */
/** @import { ExecutionClient } from "../setup/execution.mjs" */

const PROGRAM = path.join(repository, "scripts", "geth");
const REGISTRY = path.join(repository, "contracts-abi", "solidity", "artifact", "DevRegistry.json");
const FUNDS = 10n ** 24n;
const HOST = "127.0.0.1";
/** No flag keeps geth from listening for peers on every address. */
const NO_PEERS = '[Node.P2P]\nListenAddr = ""\nNoDial = true\n';

/** Throws where geth is not installed, with the command that installs it. */
export function needsGeth() {
  const { status, stderr, error } = spawnSync(PROGRAM, ["version"], { encoding: "utf8" });
  if (status !== 0) throw error ?? new Error(stderr.trim());
}

/** @param {Layout} layout */
const filesOf = (layout) => ({
  data: layout.path("execution", "data"),
  genesis: layout.path("execution", "genesis.json"),
  config: layout.path("execution", "geth.toml"),
  jwt: layout.path("execution", "jwt.hex"),
});

/**
 * The genesis of geth's development mode, which has the system contracts. Its addresses are in lower case, without `0x`.
 * @returns {Promise<{ config: Record<string, unknown>, alloc: Record<string, { code?: string }> }>}
 */
export const developmentGenesis = async () => JSON.parse(await outputOf(PROGRAM, ["--dev", "dumpgenesis"]));

/**
 * The same up to Osaka.
 * @param {string[]} funded addresses
 */
async function genesisWith(funded) {
  const { config, alloc, ...rest } = await developmentGenesis();
  const { amsterdamTime: _amsterdam, bogotaTime: _bogota, ...forks } = config;
  const funds = Object.fromEntries(funded.map((address) => [address, { balance: quantity(FUNDS) }]));
  return { ...rest, config: { ...forks, chainId: CHAIN_ID }, gasLimit: quantity(GAS_LIMIT), alloc: { ...alloc, ...funds } };
}

/**
 * Each beacon node drives a geth of its own. The first is the one that operators and scripts ask.
 * @param {Layout} layout
 */
const clientsOf = (layout) =>
  layout.beacons.map(({ name }, at) => ({
    name: at === 0 ? "execution" : `execution-of-${name}`,
    data: at === 0 ? filesOf(layout).data : layout.path("execution", `data-of-${name}`),
    enginePort: layout.enginePort - at,
    // the miner and the relay build their blocks with `testing`
    http: at === 0 ? ["--http", "--http.addr", HOST, "--http.port", String(layout.executionPort), "--http.api", "eth,net,web3,testing"] : [],
  }));

/**
 * Returns the hash of the newest block of the first one.
 * @param {Layout} layout
 * @param {Processes} processes
 * @param {ReturnType<typeof clientsOf>[number]} client
 * @param {string[]} [flags]
 */
async function launch(layout, processes, { name, data, enginePort, http }, flags = []) {
  const { config, jwt } = filesOf(layout);
  processes.start(name, {
    command: PROGRAM,
    args: [
      ...["--config", config, "--datadir", data, "--networkid", String(CHAIN_ID), "--syncmode", "full", "--cache", "256"],
      ...["--nodiscover", "--bootnodes", "", "--nat", "none", "--maxpeers", "0", "--ipcdisable"],
      ...http,
      ...["--authrpc.addr", HOST, "--authrpc.port", String(enginePort), "--authrpc.jwtsecret", jwt, ...flags],
    ],
    cwd: layout.dir,
  });
  await waitFor(name, () => accepts(enginePort));
  /** @type {() => Promise<{ hash: string }>} */
  const head = () => rpc(layout.executionUrl, "eth_getBlockByNumber", ["latest", false]);
  return (await waitFor("geth", head)).hash;
}

/** @type {ExecutionClient} */
export const geth = {
  async start(layout, processes, behindSeconds = 0) {
    const files = filesOf(layout);
    const accounts = range({ first: 0, last: ACCOUNT_COUNT - 1 });
    const addresses = accounts.map(addressOf);
    mkdirSync(files.data, { recursive: true });
    writeFileSync(files.genesis, JSON.stringify(await genesisWith(addresses)));
    writeFileSync(files.config, NO_PEERS);
    writeFileSync(files.jwt, hex(randomBytes(32)), { mode: 0o600 });
    await outputOf(PROGRAM, ["init", "--datadir", files.data, files.genesis]);
    await launch(layout, processes, clientsOf(layout)[0]);
    startScript(processes, "miner", ["network/geth/miner.mjs", "--execution", layout.executionUrl, "--behind", String(behindSeconds)]);
    return { available_accounts: addresses, private_keys: accounts.map((account) => prefixedHex(secretOf(account))) };
  },

  async deployRegistry({ executionUrl: url }) {
    /** @type {{ bytecode: string }} */
    const { bytecode: data } = JSON.parse(readFileSync(REGISTRY, "utf8"));
    const gas = Number(await rpc(url, "eth_estimateGas", [{ from: addressOf(ACCOUNTS.deployer), data }]));
    const hash = await rpc(url, "eth_sendRawTransaction", [signTransaction(ACCOUNTS.deployer, 0, { gas, data })]);
    /** @type {() => Promise<Receipt | null>} */
    const receipt = () => rpc(url, "eth_getTransactionReceipt", [hash]);
    const { status, contractAddress: address, blockNumber } = await waitFor("block with the registry", receipt);
    if (status !== "0x1" || address === null) throw new Error(`the deployment ${hash} was reverted`);
    return { address, block: Number(blockNumber) };
  },

  async catchUp({ executionUrl, plan: { followDistance = 0 } }, processes) {
    await processes.stop("miner");
    const now = Math.floor(Date.now() / 1000);
    for (let ago = followDistance; ago >= 0; ago--) await commitBlock(executionUrl, now - ago);
  },

  // Amsterdam must begin with Gloas, whose time is known only when the set-up is over, however long it took: geth is told by a restart.
  async handOver(layout, processes, { genesisTime, secondsPerSlot }) {
    await processes.stop("miner");
    await processes.stop("execution");
    const { gloas } = layout.plan.forks;
    const fork = gloas === undefined ? [] : ["--override.amsterdam", String(genesisTime + firstSlotOf(gloas) * secondsPerSlot)];
    const clients = clientsOf(layout);
    for (const { data } of clients.slice(1)) cpSync(clients[0].data, data, { recursive: true });
    const [head] = await Promise.all(clients.map((client) => launch(layout, processes, client, fork)));
    return { engine: { urls: clients.map(({ enginePort }) => `http://${HOST}:${enginePort}`), jwtFile: filesOf(layout).jwt, head } };
  },
};
