// The registry contract's own books, read without `capstan`, and the report of the oracles. For owners that do nothing but keep one cluster at a time.
import { keccak256 } from "ethereum-cryptography/keccak.js";
import { hex } from "../lib/hex.mjs";
import { rpc } from "../lib/http.mjs";
import { CLUSTER_WORDS, WORD_DIGITS, list, send, word } from "./calls.mjs";
/** @import { Log } from "../lib/types.mjs" */
/** @import { Network } from "./network.mjs" */

const TUPLE = "(uint32,uint64,uint64,bool,uint256)";
const SECONDS_PER_DAY = 86_400;

/** @typedef {{ account: number, operators: number[] }} Owned */

/** @param {string} signature */
const selector = (signature) => `0x${hex(keccak256(Buffer.from(signature))).slice(0, 8)}`;

/**
 * The cluster's tuple in the data of any event that has one: it ends where the list of operators begins.
 * @param {string} data
 */
export function tupleIn(data) {
  const end = 2 + 2 * Number(data.slice(0, 2 + WORD_DIGITS));
  return data.slice(end - CLUSTER_WORDS * WORD_DIGITS, end);
}

/**
 * @param {Network} net
 * @param {number} account
 */
async function lastTuple({ layout, state }, account) {
  const filter = { address: state.contract.address, fromBlock: "0x0", toBlock: "latest", topics: [null, `0x${word(state.accounts[account])}`] };
  /** @type {Log[]} */
  const logs = await rpc(layout.executionUrl, "eth_getLogs", [filter]);
  const last = logs.at(-1);
  if (last === undefined) throw new Error(`account ${account} has no cluster`);
  return tupleIn(last.data);
}

/**
 * The cluster that its owner changed last. `runwayDays` are days and their fractions until anybody may liquidate it.
 * @param {Network} net
 * @param {Owned} cluster
 */
export async function booksOf(net, { account, operators }) {
  const { layout, state } = net;
  const tuple = await lastTuple(net, account);
  const validators = Number(`0x${tuple.slice(0, WORD_DIGITS)}`);
  /** @param {string} data */
  const ask = async (data) => BigInt(/** @type {string} */ (await rpc(layout.executionUrl, "eth_call", [{ to: state.contract.address, data }, "latest"])));
  /** @param {string} name */
  const view = (name) => ask(`${selector(`${name}(address,uint64[],${TUPLE})`)}${word(state.accounts[account])}${word(32 * (2 + CLUSTER_WORDS))}${tuple}${list(operators)}`);
  if ((await view("isLiquidated")) === 1n) return { validators, isLiquidated: true, ether: 0, runwayDays: 0 };
  const [balance, burnRate, ether, period, least] = await Promise.all([
    ...["getBalance", "getBurnRate", "getEffectiveBalance"].map(view),
    ...["getLiquidationThresholdPeriod()", "getMinimumLiquidationCollateral()"].map((signature) => ask(selector(signature))),
  ]);
  const blocks = (Number(balance) - Math.max(Number(burnRate * period), Number(least))) / Number(burnRate);
  return { validators, isLiquidated: false, ether: Number(ether), runwayDays: (blocks * state.secondsPerSlot) / SECONDS_PER_DAY };
}

/**
 * The development account `reporter` says what effective balance a cluster has. The local registry asks for no proof.
 * @param {Network} net
 * @param {Owned} cluster
 * @param {{ reporter: number, ether: number }} report
 */
export async function reportBalance(net, { account, operators }, { reporter, ether }) {
  /** @type {string} */
  const block = await rpc(net.layout.executionUrl, "eth_blockNumber");
  const operatorsAt = 32 * (5 + CLUSTER_WORDS);
  const proofAt = operatorsAt + 32 * (1 + operators.length);
  const head = `${word(block)}${word(net.state.accounts[account])}${word(operatorsAt)}${await lastTuple(net, account)}${word(ether)}${word(proofAt)}`;
  const data = `${selector(`updateClusterBalance(uint64,address,uint64[],${TUPLE},uint32,bytes32[])`)}${head}${list(operators)}${list([])}`;
  return send(net, { account: reporter, data, name: "report of an effective balance" });
}
