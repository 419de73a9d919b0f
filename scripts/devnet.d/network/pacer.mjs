// Has anvil make a block for each block of the beacon chain, with the time of its slot, and no other: as if it were that block's payload.
//   node network/pacer.mjs --beacon URL --execution URL
import { parseArgs } from "node:util";
import { BeaconApi } from "../lib/beacon-api.mjs";
import { exitOnSignal } from "../lib/exit.mjs";
import { given } from "../lib/given.mjs";
import { rpc } from "../lib/http.mjs";

const { values: args } = parseArgs({ options: { beacon: { type: "string" }, execution: { type: "string" } } });
const url = given(args.execution, "execution");
const beacon = new BeaconApi(given(args.beacon, "beacon"));
const { genesisMillis, slotMillis } = await beacon.clock();

exitOnSignal();
await rpc(url, "evm_setIntervalMining", [0]);
let lastSlot = await beacon.currentSlot();
/** @type {Promise<unknown>} */
let mining = Promise.resolve();
await beacon.followEvents(["block"], ({ data }) => {
  const slot = Number(JSON.parse(data).slot);
  if (slot <= lastSlot) return;
  lastSlot = slot;
  mining = mining.then(() => rpc(url, "evm_mine", [(genesisMillis + slot * slotMillis) / 1000])).catch(console.error);
});
