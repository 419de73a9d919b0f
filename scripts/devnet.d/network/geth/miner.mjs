// Has geth make a block a second while the registry is set up: there is no beacon chain yet.
//   node network/geth/miner.mjs --execution URL
import { parseArgs } from "node:util";
import { exitOnSignal } from "../../lib/exit.mjs";
import { given } from "../../lib/given.mjs";
import { rpc } from "../../lib/http.mjs";
import { sleep } from "../../lib/wait.mjs";
import { ACCOUNTS, addressOf } from "./accounts.mjs";
import { quantity } from "./transactions.mjs";

const { values: args } = parseArgs({ options: { execution: { type: "string" } } });
const url = given(args.execution, "execution");
const NO_ROOT = `0x${"00".repeat(32)}`;
const ATTRIBUTES = { prevRandao: NO_ROOT, parentBeaconBlockRoot: NO_ROOT, withdrawals: [], suggestedFeeRecipient: addressOf(ACCOUNTS.receiver) };
/** In the place of a list of transactions. */
const FROM_THE_POOL = null;

exitOnSignal();
for (;;) {
  const second = Math.floor(Date.now() / 1000);
  await rpc(url, "testing_commitBlockV1", [{ ...ATTRIBUTES, timestamp: quantity(second) }, FROM_THE_POOL, null]).catch(console.error);
  await sleep((second + 1) * 1000 - Date.now() + 1);
}
