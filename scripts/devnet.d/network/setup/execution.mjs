// The execution client (anvil) with the registry contract.
import { existsSync, mkdirSync, readFileSync, readdirSync, writeFileSync } from "node:fs";
import path from "node:path";
import { deploy } from "../../../../contracts-abi/solidity/deploy.mjs";
import { rpc } from "../../lib/http.mjs";
import { CHAIN_ID, EXECUTION_BLOCK_SECONDS, packageDir } from "../../lib/layout.mjs";
import { waitFor } from "../../lib/wait.mjs";
/** @import { Layout } from "../../lib/layout.mjs" */
/** @import { Processes } from "../../lib/processes.mjs" */
/** @import { Contract } from "../../lib/types.mjs" */
/** @import { BeaconOptions } from "./consensus.mjs" */

/** The real program inside the package of this platform; the wrapper beside it would be one more process. */
function anvilBinary() {
  const scope = path.join(packageDir, "node_modules", "@foundry-rs");
  for (const name of readdirSync(scope)) {
    for (const file of ["anvil", "anvil.exe"]) {
      const binary = path.join(scope, name, "bin", file);
      if (existsSync(binary)) return binary;
    }
  }
  throw new Error(`no anvil in ${scope}: the package has none for ${process.platform}-${process.arch}`);
}

/**
 * Starts the execution client; returns its funded accounts.
 * @param {Layout} layout
 * @param {Processes} processes
 * @param {number} [behindSeconds]
 * @returns {Promise<Accounts>}
 */
async function startAnvil(layout, processes, behindSeconds = 0) {
  mkdirSync(layout.path("execution"), { recursive: true });
  const accountsFile = layout.path("execution", "accounts.json");
  processes.start("execution", {
    command: anvilBinary(),
    args: [
      ...["--host", "127.0.0.1", "--port", String(layout.executionPort), "--chain-id", String(CHAIN_ID)],
      ...["--block-time", String(EXECUTION_BLOCK_SECONDS), "--silent", "--config-out", accountsFile],
      ...(behindSeconds > 0 ? ["--timestamp", String(Math.floor(Date.now() / 1000) - behindSeconds)] : []),
    ],
    cwd: layout.dir,
  });
  await waitFor("execution client", () => rpc(layout.executionUrl, "eth_chainId"), { deadlineMillis: 20_000 });
  return JSON.parse(readFileSync(accountsFile, "utf8"));
}

/**
 * The funded development accounts.
 * @typedef {{ available_accounts: string[], private_keys: string[] }} Accounts
 */

/**
 * Private keys of the funded development accounts, one file each, readable by their owner only.
 * @param {Layout} layout
 * @param {Accounts} accounts
 */
export function writeAccountKeys(layout, { private_keys: keys }) {
  mkdirSync(layout.path("accounts"), { recursive: true });
  keys.forEach((key, account) => writeFileSync(layout.accountFile(account), `${key}\n`, { mode: 0o600 }));
}

/**
 * What the set-up asks of an execution client.
 * @typedef {object} ExecutionClient
 * @property {(layout: Layout, processes: Processes, behindSeconds?: number) => Promise<Accounts>} start it makes blocks from then on, by a clock that is so far behind
 * @property {(layout: Layout, processes: Processes, secondsPerSlot: number) => Promise<void>} catchUp sets that clock right, and makes blocks until one of
 *   the present is beyond the follow distance
 * @property {(layout: Layout) => Promise<Contract>} deployRegistry account 0 deploys
 * @property {(layout: Layout, processes: Processes, clock: { genesisTime: number, secondsPerSlot: number }) => Promise<BeaconOptions>} [handOver] leaves
 *   the making of blocks to the beacon node, and says what that must know
 */

/** @type {ExecutionClient} */
export const anvil = {
  start: startAnvil,
  deployRegistry: (layout) => deploy({ url: layout.executionUrl }),
  async catchUp({ executionUrl: url, plan: { followDistance = 0 } }, _processes, secondsPerSlot) {
    await rpc(url, "evm_setTime", [Math.floor(Date.now() / 1000)]);
    await rpc(url, "anvil_mine", [followDistance + 1, 0]);
    await rpc(url, "evm_setIntervalMining", [secondsPerSlot]);
  },
};
