// Safe's own contracts, from its npm package. A batch file is executed as Safe's web app does it: one call directly, several through
// MultiSendCallOnly, in one transaction that two of the three signers have signed.
import { readFileSync } from "node:fs";
import path from "node:path";
import { keccak256 } from "ethereum-cryptography/keccak.js";
import { secp256k1 } from "ethereum-cryptography/secp256k1.js";
import { bytesOf, hex } from "../../lib/hex.mjs";
import { rpc } from "../../lib/http.mjs";
import { CHAIN_ID, packageDir } from "../../lib/layout.mjs";
import { WORD_DIGITS, send, word } from "../../network/calls.mjs";
/** @import { Receipt } from "../../lib/types.mjs" */
/** @import { Network } from "../../network/network.mjs" */

const ARTIFACTS = path.join(packageDir, "node_modules", "@safe-global", "safe-smart-account", "build", "artifacts", "contracts");
const [SAFE, FACTORY, MULTI_SEND] = ["SafeL2", "proxies/SafeProxyFactory", "libraries/MultiSendCallOnly"];
/** Development accounts. */
const SIGNERS = [4, 5, 6];
const THRESHOLD = 2;
/** The most that a transaction may have (EIP-7825). */
const GAS = `0x${(2 ** 24).toString(16)}`;
const FUNDS = `0x${(1000n * 10n ** 18n).toString(16)}`;
const [CALL, DELEGATE_CALL] = [0, 1];

/** @typedef {number | bigint | string | string[]} Argument numbers, addresses and bytes with `0x`, or a list of addresses */
/** @typedef {{ to: string, value: string, data: string }} Call */

/**
 * @param {string} contract
 * @returns {{ bytecode: string, abi: { name?: string, inputs: { type: string }[] }[] }}
 */
const artifactOf = (contract) => JSON.parse(readFileSync(path.join(ARTIFACTS, `${contract}.sol`, `${path.basename(contract)}.json`), "utf8"));

/** @param {string} bytes with `0x` */
const lengthOf = (bytes) => bytes.length / 2 - 1;

/**
 * Calldata, by the contract's own ABI.
 * @param {string} contract
 * @param {string} name
 * @param {Argument[]} args
 */
function calldata(contract, name, args) {
  const types = artifactOf(contract).abi.find((entry) => entry.name === name)?.inputs.map(({ type }) => type);
  if (types?.length !== args.length) throw new Error(`${contract} has no function ${name} with ${args.length} arguments`);
  let [head, tail] = ["", ""];
  args.forEach((value, at) => {
    if (types[at] !== "bytes" && !Array.isArray(value)) {
      head += word(value);
      return;
    }
    head += word((args.length * WORD_DIGITS + tail.length) / 2);
    tail += Array.isArray(value) ? word(value.length) + value.map(word).join("") : word(lengthOf(String(value))) + String(value).slice(2);
    tail = tail.padEnd(Math.ceil(tail.length / WORD_DIGITS) * WORD_DIGITS, "0");
  });
  return `0x${hex(keccak256(Buffer.from(`${name}(${types})`)).subarray(0, 4))}${head}${tail}`;
}

/**
 * Returns the receipt.
 * @param {Network} net
 * @param {{ account: number, name: string, to: string | undefined, data: string }} transaction
 * @returns {Promise<Receipt & { gasUsed: string }>}
 */
async function transact(net, transaction) {
  const { hash } = await send(net, { gas: GAS, ...transaction });
  return rpc(net.layout.executionUrl, "eth_getTransactionReceipt", [hash]);
}

export class Safe {
  /**
   * Deploys the contracts, and a Safe with ether for each of these accounts, which pays its gas.
   * @param {Network} net
   * @param {number[]} accounts
   */
  static async deploy(net, accounts) {
    /** @type {string[]} */
    const deployed = [];
    for (const name of [SAFE, FACTORY, MULTI_SEND]) {
      deployed.push(String((await transact(net, { account: accounts[0], name, to: undefined, data: artifactOf(name).bytecode })).contractAddress));
    }
    const [singleton, factory, multiSend] = deployed;
    const setup = calldata(SAFE, "setup", [SIGNERS.map((signer) => net.state.accounts[signer]), THRESHOLD, 0, "0x", 0, 0, 0, 0]);
    return Promise.all(
      accounts.map(async (account) => {
        const data = calldata(FACTORY, "createProxyWithNonce", [singleton, setup, account]);
        // The first event is the new Safe's own.
        const [{ address }] = (await transact(net, { account, name: "creation of a Safe", to: factory, data })).logs;
        await send(net, { account, name: "funding of a Safe", to: address, data: "0x", value: FUNDS });
        return new Safe(net, { account, address, multiSend });
      }),
    );
  }

  /**
   * @param {Network} net
   * @param {{ account: number, address: string, multiSend: string }} parts
   */
  constructor(net, { account, address, multiSend }) {
    this.net = net;
    this.account = account;
    this.address = address;
    this.multiSend = multiSend;
  }

  /**
   * @param {string} data
   * @returns {Promise<string>}
   */
  #call(data) {
    return rpc(this.net.layout.executionUrl, "eth_call", [{ to: this.address, data, gas: GAS }, "latest"]);
  }

  /** In wei. */
  async balance() {
    return BigInt(await rpc(this.net.layout.executionUrl, "eth_getBalance", [this.address, "latest"]));
  }

  /**
   * Target, value, data and operation of the Safe's transaction.
   * @param {string} file
   */
  #read(file) {
    /** @type {{ chainId: string, meta: { createdFromSafeAddress: string }, transactions: Call[] }} */
    const { chainId, meta, transactions } = JSON.parse(readFileSync(file, "utf8"));
    if (chainId !== String(CHAIN_ID) || meta.createdFromSafeAddress.toLowerCase() !== this.address) throw new Error(`${file} is for another chain or Safe`);
    if (transactions.length === 1) return [transactions[0].to, transactions[0].value, transactions[0].data, CALL];
    const packed = transactions.map(({ to, value, data }) => `0${CALL}${to.slice(2)}${word(value)}${word(lengthOf(data))}${data.slice(2)}`);
    return [this.multiSend, 0, calldata(MULTI_SEND, "multiSend", [`0x${packed.join("")}`]), DELEGATE_CALL];
  }

  /**
   * The call that executes a file as the Safe's next transaction. Without a gas limit of its own or a refund, it reverts if the file does.
   * @param {string} file
   */
  async #sign(file) {
    const { layout, state } = this.net;
    const terms = [...this.#read(file), 0, 0, 0, 0, 0];
    const nonce = await this.#call(calldata(SAFE, "nonce", []));
    const hash = bytesOf(await this.#call(calldata(SAFE, "getTransactionHash", [...terms, nonce])));
    // The Safe wants them in the order of their addresses.
    const signers = SIGNERS.slice(0, THRESHOLD).sort((one, other) => Number(BigInt(state.accounts[one]) - BigInt(state.accounts[other])));
    const signatures = signers.map((signer) => {
      const { r, s, recovery } = secp256k1.sign(hash, bytesOf(readFileSync(layout.accountFile(signer), "utf8").trim()));
      return `${word(r)}${word(s)}${(27 + recovery).toString(16)}`;
    });
    return calldata(SAFE, "execTransaction", [...terms, `0x${signatures.join("")}`]);
  }

  /**
   * Throws if it reverts. Returns what the transaction took.
   * @param {string} file
   */
  async execute(file) {
    const data = await this.#sign(file);
    const { gasUsed } = await transact(this.net, { account: this.account, name: path.basename(file), to: this.address, data });
    return { bytes: lengthOf(data), gas: Number(gasUsed) };
  }

  /**
   * Whether the file would revert now.
   * @param {string} file
   */
  async reverts(file) {
    const data = await this.#sign(file);
    try {
      await this.#call(data);
      return false;
    } catch (error) {
      if (!/revert/.test(String(error))) throw error;
      return true;
    }
  }
}
