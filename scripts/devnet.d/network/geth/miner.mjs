// Has geth make a block a second while the registry is set up: there is no beacon chain yet.
//   node network/geth/miner.mjs --execution URL [--behind SECONDS]
import { parseArgs } from "node:util";
import { exitOnSignal } from "../../lib/exit.mjs";
import { given } from "../../lib/given.mjs";
import { sleep } from "../../lib/wait.mjs";
import { commitBlock } from "./blocks.mjs";

const { values: args } = parseArgs({ options: { execution: { type: "string" }, behind: { type: "string", default: "0" } } });
const url = given(args.execution, "execution");

exitOnSignal();
for (;;) {
  const second = Math.floor(Date.now() / 1000);
  await commitBlock(url, second - Number(args.behind)).catch(console.error);
  await sleep((second + 1) * 1000 - Date.now() + 1);
}
