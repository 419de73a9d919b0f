// Many contract events, and the ids that the execution client's own logs give them.
import { rpc } from "../lib/http.mjs";
import { CHAIN_ID } from "../lib/layout.mjs";
import { CLUSTER_WORDS, WORD_DIGITS, liquidateCalldata, send } from "./calls.mjs";
/** @import { Network } from "./network.mjs" */

const ACCOUNT = 9;
const FIRST_FEE = 1_000_000;
const CLUSTER = "(uint32,uint64,uint64,bool,uint256)";
const TYPES = {
  "OperatorAdded(uint64,address,bytes,uint256)": "operator.registered",
  "OperatorRemoved(uint64)": "operator.removed",
  "OperatorFeeExecuted(address,uint64,uint256,uint256)": "operator.fee_changed",
  [`ValidatorAdded(address,uint64[],bytes,bytes,${CLUSTER})`]: "validator.assigned",
  [`ValidatorRemoved(address,uint64[],bytes,${CLUSTER})`]: "validator.removed",
  "ValidatorExited(address,uint64[],bytes)": "validator.exit_requested",
  [`ClusterLiquidated(address,uint64[],${CLUSTER})`]: "cluster.liquidated",
  [`ClusterReactivated(address,uint64[],${CLUSTER})`]: "cluster.reactivated",
  "FeeRecipientAddressUpdated(address,address)": "fee_recipient.changed",
};

/**
 * @param {Network} net
 * @param {string} text
 * @returns {Promise<string>}
 */
const keccak = (net, text) => rpc(net.layout.executionUrl, "web3_sha3", [`0x${Buffer.from(text).toString("hex")}`]);

/**
 * @param {Network} net
 * @param {string} signature
 * @param {number[]} words
 */
const calldata = async (net, signature, words) => (await keccak(net, signature)).slice(0, 10) + words.map((word) => word.toString(16).padStart(64, "0")).join("");

/**
 * Registers one more operator. `emit` then lowers its fee and changes its owner's fee recipient in turns: each call is one event.
 * @param {Network} net
 */
export async function startEmitter(net) {
  const operator = net.plan.operators.length + 1;
  const key = [96, 32, 32, 1]; // 32 bytes, wrapped once more as the contract's users do
  await send(net, { account: ACCOUNT, name: "registration", data: await calldata(net, "registerOperator(bytes,uint256,bool)", [96, FIRST_FEE, 0, ...key]) });
  let sent = 0;
  const next = () => (++sent % 2 ? calldata(net, "reduceOperatorFee(uint64,uint256)", [operator, FIRST_FEE - sent]) : calldata(net, "setFeeRecipientAddress(address)", [sent]));
  return {
    /** @param {number} count */
    async emit(count) {
      for (let left = count; left > 0; left--) {
        await rpc(net.layout.executionUrl, "eth_sendTransaction", [{ from: net.state.accounts[ACCOUNT], to: net.state.contract.address, gas: "0x30000", data: await next() }]);
      }
    },
    /** One more, and waits until it is in a block with all before it. */
    flush: async () => send(net, { account: ACCOUNT, name: "last call", data: await next() }),
    end: async () => send(net, { account: ACCOUNT, name: "removal", data: await calldata(net, "removeOperator(uint64)", [operator]) }),
  };
}

/**
 * The data of a liquidation's or a reactivation's event: the offset of the operators, the tuple, and the operators.
 * @param {Network} net
 * @param {string} hash of the transaction
 */
async function eventData(net, hash) {
  /** @type {{ logs: { data: string }[] }} */
  const { logs } = await rpc(net.layout.executionUrl, "eth_getTransactionReceipt", [hash]);
  return logs[logs.length - 1].data.slice(2);
}

/**
 * The owner reactivates a cluster that has no debts.
 * @param {Network} net
 * @param {{ account: number }} cluster
 * @param {string} liquidation the hash of that transaction
 */
export async function reactivate(net, { account }, liquidation) {
  const data = (await calldata(net, `reactivate(uint64[],${CLUSTER})`, [])) + (await eventData(net, liquidation));
  return send(net, { account, name: "reactivation", data });
}

/**
 * The owner liquidates a cluster that it has reactivated.
 * @param {Network} net
 * @param {{ account: number, operators: number[] }} cluster
 * @param {string} reactivation the hash of that transaction
 */
export async function liquidateAgain(net, { account, operators }, reactivation) {
  const tuple = (await eventData(net, reactivation)).slice(WORD_DIGITS, (1 + CLUSTER_WORDS) * WORD_DIGITS);
  return send(net, { account, name: "liquidation", data: liquidateCalldata(net.state.accounts[account], operators, tuple) });
}

/**
 * Id and type of every contract event in the chain, in its order.
 * @param {Network} net
 */
export async function eventsOnChain(net) {
  /** @type {Map<string, string>} */
  const types = new Map();
  for (const [signature, type] of Object.entries(TYPES)) types.set(await keccak(net, signature), type);
  /** @type {{ blockHash: string, logIndex: string, topics: string[] }[]} */
  const logs = await rpc(net.layout.executionUrl, "eth_getLogs", [{ address: net.state.contract.address, fromBlock: "0x0", toBlock: "latest", topics: [[...types.keys()]] }]);
  return logs.map((log) => ({ id: `${CHAIN_ID}:${log.blockHash}:${Number(log.logIndex)}`, type: types.get(log.topics[0]) }));
}
