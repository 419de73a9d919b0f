// A pool's owners at the command line. Development accounts stand in for their Safes and make the calls of each batch file.
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { capture } from "../../lib/command.mjs";
import { send } from "../../network/calls.mjs";
/** @import { Network } from "../../network/network.mjs" */

/** Enough for a full batch of registrations. */
const BATCH_GAS = "0x989680";

/** @typedef {{ account: number, address: string, indices: number[], committees: string[], keyshares: string }} Owner */

export class Pool {
  #commands = 0;

  /**
   * @param {Network} net
   * @param {{ account: number, indices: number[], committees: string[] }[]} owners
   */
  constructor(net, owners) {
    this.net = net;
    mkdirSync(this.path("answers"), { recursive: true });
    /** @type {Owner[]} */
    this.owners = owners.map((owner) => ({ ...owner, address: net.state.accounts[owner.account], keyshares: `keyshares-of-${owner.account}.json` }));
  }

  /** @param {...string} parts */
  path(...parts) {
    return this.net.layout.path("staking", "pool", ...parts);
  }

  /**
   * Runs a contract command, prints its time, and keeps its JSON in the folder `answers`. Throws if it ends with an error instead of a result.
   * @template T
   * @param {string} line
   * @returns {Promise<T>}
   */
  async run(line) {
    const { layout, program, report } = this.net;
    const words = line.trim().split(/ +/);
    const began = Date.now();
    const { code, stdout, stderr } = await capture(program, [...words, "--network", layout.networkFile, "--execution-url", layout.executionUrl, "--json"], { cwd: this.path() });
    const name = `${String(++this.#commands).padStart(2, "0")}.json`;
    writeFileSync(this.path("answers", name), stdout);
    report.note(`${name}  ${((Date.now() - began) / 1000).toFixed(1)} s  capstan ${line}`);
    const answer = JSON.parse(stdout || "null");
    if (answer === null || answer.error) throw new Error(`capstan ${line} ended with ${code}: ${stdout || stderr}`);
    return answer;
  }

  /**
   * Makes the calls of batch files, each in a later block than the one before.
   * @param {Owner} owner
   * @param {{ safe_batch: string }[]} files
   */
  async execute({ account }, files) {
    for (const { safe_batch: name } of files) {
      /** @type {{ transactions: { to: string, value: string, data: string }[] }} */
      const { transactions } = JSON.parse(readFileSync(this.path(name), "utf8"));
      for (const { to, value, data } of transactions) await send(this.net, { account, name, to, data, value: `0x${BigInt(value).toString(16)}`, gas: BATCH_GAS });
    }
  }

  /**
   * One round of signatures: the batch files of all owners are written before the first is executed.
   * @param {string} command of `capstan validator`
   * @param {string} [options]
   */
  async round(command, options = "") {
    /** @type {{ remaining: number, transactions: { safe_batch: string }[] }[]} */
    const written = [];
    for (const { account, keyshares } of this.owners) written.push(await this.run(`validator ${command} --keyshares ${keyshares} --safe-batch ${command}-${account}.json ${options}`));
    await Promise.all(this.owners.map((owner, at) => this.execute(owner, written[at].transactions)));
    const files = written.flatMap(({ transactions }) => transactions).length;
    this.net.report.check(`${command}: one round of batch files covers every validator`, written.every(({ remaining }) => remaining === 0), `${files} files executed`);
  }

  /** The pool's clusters, as the contract has them. */
  async clusters() {
    /** @type {{ clusters: { validators: number, runway_days: number | null }[] }} */
    const { clusters } = await this.run(`cluster list --owner ${this.owners.map(({ address }) => address)}`);
    return clusters;
  }
}
