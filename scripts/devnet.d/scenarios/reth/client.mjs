// Reth as the execution client of a network: its genesis, the blocks before the beacon chain's, and its pruning.
import { createHmac, randomBytes } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { givenProgram } from "../../lib/given.mjs";
import { bytesOf, hex, prefixedHex } from "../../lib/hex.mjs";
import { rpc } from "../../lib/http.mjs";
import { CHAIN_ID, GAS_LIMIT, range } from "../../lib/layout.mjs";
import { sleep, waitFor } from "../../lib/wait.mjs";
import { ACCOUNTS, ACCOUNT_COUNT, addressOf, secretOf } from "../../network/geth/accounts.mjs";
import { geth } from "../../network/geth/client.mjs";
import { quantity } from "../../network/geth/transactions.mjs";
/** @import { ChildProcess } from "node:child_process" */
/** @import { Layout } from "../../lib/layout.mjs" */
/** @import { Processes } from "../../lib/processes.mjs" */
/** @import { ExecutionClient } from "../../network/setup/execution.mjs" */

/** The first block that nodes offer a checkpoint of. Reth drops whole files of blocks, so a file ends before it. */
export const CHECKPOINT_BLOCK = 256;
/** From this block on they offer it. */
const OFFERED_FROM = CHECKPOINT_BLOCK + 96;
const HOST = "127.0.0.1";
const NO_ROOT = `0x${"00".repeat(32)}`;
const FUNDS = 10n ** 24n;
const BLOCK_FORKS = ["homestead", "eip150", "eip155", "eip158", "byzantium", "constantinople", "petersburg", "istanbul", "berlin", "london"];
const TIME_FORKS = ["shanghai", "cancun", "prague", "osaka"];
/** How long Reth may fill a block of the set-up from its pool. */
const BUILDING_MILLIS = 1_000;

/** @type {ChildProcess | undefined} */
let running;

export const rethProgram = () => givenProgram("CAPSTAN_RETH", "Reth, reth");

/** @param {Layout} layout */
const filesOf = (layout) => ({ data: layout.path("execution", "data"), genesis: layout.path("execution", "genesis.json"), jwt: layout.path("execution", "jwt.hex") });

/** @param {Layout} layout */
const engineUrl = (layout) => `http://${HOST}:${layout.enginePort}`;

/**
 * Osaka from the first block on. It lacks the system contracts, which nothing here calls.
 * @param {string[]} funded addresses
 */
const genesisWith = (funded) => ({
  config: {
    chainId: CHAIN_ID,
    terminalTotalDifficulty: 0,
    terminalTotalDifficultyPassed: true,
    ...Object.fromEntries([...BLOCK_FORKS.map((fork) => [`${fork}Block`, 0]), ...TIME_FORKS.map((fork) => [`${fork}Time`, 0])]),
  },
  difficulty: "0x0",
  gasLimit: quantity(GAS_LIMIT),
  alloc: Object.fromEntries(funded.map((address) => [address, { balance: quantity(FUNDS) }])),
});

/**
 * @param {Layout} layout
 * @returns {Promise<{ number: string, hash: string, timestamp: string }>}
 */
const headOf = (layout) => rpc(layout.executionUrl, "eth_getBlockByNumber", ["latest", false]);

/**
 * @param {Layout} layout
 * @param {Processes} processes
 * @param {string[]} [flags]
 */
async function launch(layout, processes, flags = []) {
  const { data, genesis, jwt } = filesOf(layout);
  running = processes.start("execution", {
    command: rethProgram(),
    args: [
      ...["node", "--chain", genesis, "--datadir", data, "--log.file.max-files", "0", "--color", "never", "--engine.cross-block-cache-size", "64"],
      ...["--disable-discovery", "--nat", "none", "--addr", HOST, "--port", "0", "--ipcdisable"],
      ...["--http", "--http.addr", HOST, "--http.port", String(layout.executionPort)],
      ...["--authrpc.addr", HOST, "--authrpc.port", String(layout.enginePort), "--authrpc.jwtsecret", jwt],
      ...["receipts", "transactions"].flatMap((kind) => [`--static-files.blocks-per-file.${kind}`, String(CHECKPOINT_BLOCK)]),
      ...flags,
    ],
    cwd: layout.dir,
  });
  await waitFor(`Reth (see ${layout.log("execution")})`, () => headOf(layout));
}

/**
 * Starts it again with these flags for pruning. It prunes when it next writes a block to its disk.
 * @param {Layout} layout
 * @param {Processes} processes
 * @param {string[]} flags
 */
export async function restartPruning(layout, processes, flags) {
  await processes.stop("execution");
  // Its last threads outlive the first, and its database stays locked until then.
  await waitFor("end of Reth's threads", () => !running || running.exitCode !== null || running.signalCode !== null);
  await launch(layout, processes, [...flags, "--prune.block-interval", "1"]);
}

/**
 * Whether the file with the blocks before the checkpoint is gone from its disk.
 * @param {Layout} layout
 * @param {"receipts" | "transactions"} kind
 */
export const isPruned = (layout, kind) => !existsSync(path.join(filesOf(layout).data, "static_files", `static_file_${kind}_0_${CHECKPOINT_BLOCK - 1}`));

/**
 * A call of the engine API.
 * @template T
 * @param {Layout} layout
 * @param {string} method
 * @param {unknown[]} params
 * @returns {Promise<T>}
 */
function engine(layout, method, params) {
  const claims = [{ alg: "HS256", typ: "JWT" }, { iat: Math.floor(Date.now() / 1000) }].map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".");
  const signature = createHmac("sha256", bytesOf(readFileSync(filesOf(layout).jwt, "utf8"))).update(claims).digest("base64url");
  return rpc(engineUrl(layout), method, params, { authorization: `Bearer ${claims}.${signature}` });
}

/**
 * Has Reth build a block and take it as its head, as a beacon node would. Returns its number.
 * @param {Layout} layout
 * @param {(number: number) => number} timeOf
 * @param {number} millis for building
 */
async function mine(layout, timeOf, millis) {
  const parent = await headOf(layout);
  const number = Number(parent.number) + 1;
  const timestamp = quantity(Math.max(Number(parent.timestamp) + 1, timeOf(number)));
  /** @type {(head: string, attributes: object | null) => Promise<{ payloadId: string }>} */
  const choose = (head, attributes) => engine(layout, "engine_forkchoiceUpdatedV3", [{ headBlockHash: head, safeBlockHash: NO_ROOT, finalizedBlockHash: NO_ROOT }, attributes]);
  const { payloadId } = await choose(parent.hash, { timestamp, prevRandao: NO_ROOT, parentBeaconBlockRoot: NO_ROOT, withdrawals: [], suggestedFeeRecipient: addressOf(ACCOUNTS.receiver) });
  await sleep(millis);
  /** @type {{ executionPayload: { blockHash: string }, executionRequests: string[] }} */
  const { executionPayload, executionRequests } = await engine(layout, "engine_getPayloadV5", [payloadId]);
  /** @type {{ status: string }} */
  const verdict = await engine(layout, "engine_newPayloadV4", [executionPayload, [], NO_ROOT, executionRequests]);
  if (verdict.status !== "VALID") throw new Error(`Reth does not take its own block ${number}: ${JSON.stringify(verdict)}`);
  await choose(executionPayload.blockHash, null);
  return number;
}

/**
 * A block lasts at least a second, so the chain is dated back by as many seconds as it still lacks blocks.
 * @param {number} number
 */
const datedBack = (number) => Math.floor(Date.now() / 1000) - Math.max(0, OFFERED_FROM - number);

/**
 * A Reth that has all its history. `catchUp` ends the set-up, and makes blocks until nodes offer a checkpoint that is newer than all of it.
 * @returns {ExecutionClient}
 */
export function newReth() {
  const setUp = { isOver: false };
  let mining = Promise.resolve();
  return {
    async start(layout, processes) {
      const { data, genesis, jwt } = filesOf(layout);
      const accounts = range({ first: 0, last: ACCOUNT_COUNT - 1 });
      mkdirSync(data, { recursive: true });
      writeFileSync(genesis, JSON.stringify(genesisWith(accounts.map(addressOf))));
      writeFileSync(jwt, hex(randomBytes(32)), { mode: 0o600 });
      await launch(layout, processes);
      const keepMining = async () => {
        while (!setUp.isOver) await mine(layout, datedBack, BUILDING_MILLIS);
      };
      // Whoever waits for a transaction then fails, too.
      mining = keepMining().catch(console.error);
      return { available_accounts: accounts.map(addressOf), private_keys: accounts.map((account) => prefixedHex(secretOf(account))) };
    },

    deployRegistry: geth.deployRegistry,

    async catchUp(layout) {
      setUp.isOver = true;
      await mining;
      let number = Number((await headOf(layout)).number);
      if (number >= CHECKPOINT_BLOCK) throw new Error(`the set-up took until block ${number}`);
      while (number < OFFERED_FROM) number = await mine(layout, datedBack, 0);
    },

    handOver: async (layout) => ({ engine: { urls: [engineUrl(layout)], jwtFile: filesOf(layout).jwt, head: (await headOf(layout)).hash } }),
  };
}
