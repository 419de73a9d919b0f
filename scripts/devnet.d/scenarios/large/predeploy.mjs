// The contract of EIP-7251 on anvil. Anvil makes no payloads for the beacon chain, so the requests that the contract has logged are carried there.
import { post, rpc } from "../../lib/http.mjs";
import { developmentGenesis } from "../../network/geth/client.mjs";
/** @import { Layout } from "../../lib/layout.mjs" */
/** @import { Log } from "../../lib/types.mjs" */

const ADDRESS = "0x0000bbddc7ce488642fb579f8b00f3a590007251";

/**
 * Its code is that of every public network, which geth has.
 * @param {Layout} layout
 */
export async function installPredeploy(layout) {
  const { alloc } = await developmentGenesis();
  await rpc(layout.executionUrl, "anvil_setCode", [ADDRESS, alloc[ADDRESS.slice(2)].code]);
}

/**
 * The request in the data of a log, in the JSON of the beacon API.
 * @param {string} data
 */
export const requestIn = (data) => ({ source_address: data.slice(0, 42), source_pubkey: `0x${data.slice(42, 138)}`, target_pubkey: `0x${data.slice(138)}` });

/**
 * Has the next block of the beacon chain carry all requests so far, of which there may be two.
 * @param {Layout} layout
 */
export async function carryRequests(layout) {
  /** @type {Log[]} */
  const logs = await rpc(layout.executionUrl, "eth_getLogs", [{ address: ADDRESS, fromBlock: "0x0", toBlock: "latest" }]);
  if (logs.length === 0) throw new Error("the contract of EIP-7251 has taken no request");
  await post(`${layout.beaconUrl}/devnet/consolidations`, logs.map(({ data }) => requestIn(data)));
}
