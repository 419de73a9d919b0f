// Keeps a transfer, a transaction with calldata and one with blobs in geth's pool, so that every payload has something to carry.
//   node network/geth/load.mjs --execution URL [--light]
// With --light there is the transfer alone.
import { randomBytes } from "node:crypto";
import { parseArgs } from "node:util";
import { messageOf } from "../../lib/errors.mjs";
import { exitOnSignal } from "../../lib/exit.mjs";
import { given } from "../../lib/given.mjs";
import { rpc } from "../../lib/http.mjs";
import { sleep } from "../../lib/wait.mjs";
import { ACCOUNTS, addressOf } from "./accounts.mjs";
import { randomBlobs } from "./blobs.mjs";
import { nonceOf, signTransaction } from "./transactions.mjs";
/** @import { Call } from "./transactions.mjs" */

const LOOK_MILLIS = 500;
const { values: args } = parseArgs({ options: { execution: { type: "string" }, light: { type: "boolean", default: false } } });
const url = given(args.execution, "execution");
const to = addressOf(ACCOUNTS.receiver);

/**
 * Sends the call again whenever the last one is in a block.
 * @param {number} account
 * @param {Call} call
 */
async function keepSending(account, call) {
  for (let sent = -1; ; await sleep(LOOK_MILLIS)) {
    try {
      const nonce = await nonceOf(url, account);
      if (nonce <= sent) continue;
      await rpc(url, "eth_sendRawTransaction", [signTransaction(account, nonce, call)]);
      sent = nonce;
    } catch (error) {
      console.error(`account ${account}: ${messageOf(error)}`);
    }
  }
}

exitOnSignal();
// The gas is enough at the prices of Amsterdam too.
const heavy = () => [keepSending(ACCOUNTS.blobs, { to, gas: 100_000, blobs: randomBlobs(2) }), keepSending(ACCOUNTS.calldata, { to, gas: 4_000_000, data: randomBytes(50_000) })];
await Promise.all([...(args.light ? [] : heavy()), keepSending(ACCOUNTS.transfers, { to, gas: 100_000, value: 1n })]);
