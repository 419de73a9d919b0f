// Calls to the registry contract that are made without `capstan`, sent from the development accounts, which the execution client holds.
import { rpc } from "../lib/http.mjs";
import { clusterOf } from "../lib/plans.mjs";
import { waitFor } from "../lib/wait.mjs";
import { publicKeyHex } from "./setup/validators.mjs";
/** @import { Log, Receipt } from "../lib/types.mjs" */
/** @import { Network } from "./network.mjs" */

const RECEIPT_DEADLINE_MILLIS = 20_000;
const GAS = "0x7a120";
/** As the registry contract names them: see the crate `contracts-abi`. */
const SELECTORS = { deposit: "45f47188", setFeeRecipientAddress: "dbcdc2cc", exitValidator: "3877322b", liquidate: "bf0f2fb2", removeOperator: "2e168e0e", setAccounting: "db0b2be2", updateNetworkFee: "1f1f9fd5", updateLiquidationThresholdPeriod: "6512447d" };
/** Topic 0 of `ValidatorAdded`. */
const VALIDATOR_ADDED = "0x48a3ea0796746043948f6341d17ff8200937b99262a0b48c2663b951ed7114e5";
export const WORD_DIGITS = 64;
/** A cluster's tuple is five words; in `ValidatorAdded` it stands behind the offsets of operators, key and shares. */
export const CLUSTER_WORDS = 5;
const OFFSETS_BEFORE_CLUSTER = 3;

/** @param {number | bigint | string} number */
export const word = (number) => BigInt(number).toString(16).padStart(WORD_DIGITS, "0");

/** @param {number[]} numbers */
export const list = (numbers) => `${word(numbers.length)}${numbers.map(word).join("")}`;

/**
 * The call that asks for the exit of a validator from the cluster of `operators`.
 * @param {string} publicKey
 * @param {number[]} operators
 */
export function exitCalldata(publicKey, operators) {
  const key = publicKey.slice(2);
  const padded = key.padEnd(Math.ceil(key.length / WORD_DIGITS) * WORD_DIGITS, "0");
  const keyAt = 64;
  const operatorsAt = keyAt + 32 + padded.length / 2;
  return `0x${SELECTORS.exitValidator}${word(keyAt)}${word(operatorsAt)}${word(key.length / 2)}${padded}${list(operators)}`;
}

/**
 * The call that liquidates the cluster of `owner` and `operators`, whose tuple an event told.
 * @param {string} owner
 * @param {number[]} operators
 * @param {string} cluster
 */
export const liquidateCalldata = (owner, operators, cluster) => clusterCalldata("liquidate", { owner, operators, cluster });

/**
 * @param {"liquidate" | "deposit"} name
 * @param {{ owner: string, operators: number[], cluster: string }} input
 */
function clusterCalldata(name, { owner, operators, cluster }) {
  const operatorsAt = 32 * (2 + CLUSTER_WORDS);
  return `0x${SELECTORS[name]}${word(owner)}${word(operatorsAt)}${cluster}${list(operators)}`;
}

/**
 * A call with one number or address.
 * @param {keyof typeof SELECTORS} name
 * @param {number | bigint} value
 */
export const wordCalldata = (name, value) => `0x${SELECTORS[name]}${word(value)}`;

/** @param {number} operator */
export const removeOperatorCalldata = (operator) => wordCalldata("removeOperator", operator);

/**
 * The cluster's tuple in the data of a `ValidatorAdded`.
 * @param {string} data
 */
export const clusterIn = (data) => data.slice(2 + OFFSETS_BEFORE_CLUSTER * WORD_DIGITS, 2 + (OFFSETS_BEFORE_CLUSTER + CLUSTER_WORDS) * WORD_DIGITS);

/**
 * Sends a call from a development account; returns the receipt.
 * @param {Network} net
 * @param {{ account: number, data: string, name: string, to?: string, value?: string, gas?: string }} input
 */
export async function send({ layout, state }, { account, name, ...call }) {
  const transaction = { from: state.accounts[account], to: state.contract.address, gas: GAS, ...call };
  /** @type {string} */
  const hash = await rpc(layout.executionUrl, "eth_sendTransaction", [transaction]);
  /** @type {Receipt} */
  const receipt = await waitFor(`receipt of the ${name}`, () => rpc(layout.executionUrl, "eth_getTransactionReceipt", [hash]), { deadlineMillis: RECEIPT_DEADLINE_MILLIS });
  if (receipt.status !== "0x1") throw new Error(`the ${name} ${hash} was reverted`);
  return { hash, block: Number(receipt.blockNumber) };
}

/**
 * The owner liquidates its only cluster, which nothing was done to but registrations.
 * @param {Network} net
 * @param {{ account: number, operators: number[] }} cluster
 */
export async function liquidate(net, { account, operators }) {
  const owner = net.state.accounts[account];
  return send(net, { account, data: liquidateCalldata(owner, operators, await registeredTuple(net, owner)), name: "liquidation" });
}

/**
 * The owner pays into such a cluster.
 * @param {Network} net
 * @param {{ account: number, operators: number[] }} cluster
 * @param {bigint} wei
 */
export async function topUp(net, { account, operators }, wei) {
  const owner = net.state.accounts[account];
  const data = clusterCalldata("deposit", { owner, operators, cluster: await registeredTuple(net, owner) });
  return send(net, { account, data, value: `0x${wei.toString(16)}`, name: "deposit" });
}

/**
 * The tuple in an owner's last registration.
 * @param {Network} net
 * @param {string} owner
 */
async function registeredTuple({ layout, state }, owner) {
  const filter = { address: state.contract.address, fromBlock: "0x0", toBlock: "latest", topics: [VALIDATOR_ADDED, `0x${word(owner)}`] };
  /** @type {Log[]} */
  const added = await rpc(layout.executionUrl, "eth_getLogs", [filter]);
  const last = added.at(-1);
  if (last === undefined) throw new Error(`${owner} has no cluster`);
  return clusterIn(last.data);
}

/**
 * From now on the registry charges mainnet's network fee for a block, and asks for a collateral of as many days as mainnet does.
 * @param {Network} net
 */
export async function chargeFees(net) {
  const period = Math.round((50_120 * 12) / net.state.secondsPerSlot);
  const calls = [SELECTORS.setAccounting + word(1), SELECTORS.updateNetworkFee + word(3_360_000_000), SELECTORS.updateLiquidationThresholdPeriod + word(period)];
  for (const call of calls) await send(net, { account: 0, data: `0x${call}`, name: "change of fees" });
}

/**
 * The owner requests the exit of an interop validator.
 * @param {Network} net
 * @param {number} validator
 */
export function askToExit(net, validator) {
  const { account, operators } = clusterOf(net.plan, validator);
  return send(net, { account, data: exitCalldata(publicKeyHex(validator), operators), name: "exit" });
}
