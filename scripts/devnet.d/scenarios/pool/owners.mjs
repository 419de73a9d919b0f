// A pool's owners at the command line. Each is a Safe, which executes the batch files.
import { mkdirSync, writeFileSync } from "node:fs";
import { capture } from "../../lib/command.mjs";
/** @import { Network } from "../../network/network.mjs" */
/** @import { Safe } from "./safe.mjs" */

/** Execution clients relay no transaction above 128 KiB. Its other fields and its signature take less than 200 bytes. */
const MOST_CALLDATA = 128 * 1024 - 200;

/** @typedef {{ account: number, safe: Safe, address: string, indices: number[], committees: string[], keyshares: string }} Owner */

export class Pool {
  #commands = 0;

  /**
   * @param {Network} net
   * @param {{ account: number, indices: number[], committees: string[] }[]} owners
   * @param {Safe[]} safes one for each
   */
  constructor(net, owners, safes) {
    this.net = net;
    mkdirSync(this.path("answers"), { recursive: true });
    /** @type {Owner[]} */
    this.owners = owners.map((owner, at) => ({ ...owner, safe: safes[at], address: safes[at].address, keyshares: `keyshares-of-${owner.account}.json` }));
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
   * Has the owner's Safe execute batch files, each in a later block than the one before. Returns what each took.
   * @param {Owner} owner
   * @param {{ safe_batch: string }[]} files
   */
  async execute({ safe }, files) {
    const taken = [];
    for (const { safe_batch: name } of files) taken.push(await safe.execute(this.path(name)));
    return taken;
  }

  /**
   * One round of signatures: the batch files of all owners are written before the first is executed.
   * @param {string} command of `capstan validator`
   * @param {{ options?: string, isOrdered?: boolean }} [how] `isOrdered` if no file of an owner may pass before the one before it
   */
  async round(command, { options = "", isOrdered = false } = {}) {
    const { report } = this.net;
    /** @type {{ remaining: number, transactions: { safe_batch: string }[] }[]} */
    const written = [];
    for (const { account, keyshares } of this.owners) written.push(await this.run(`validator ${command} --keyshares ${keyshares} --safe-batch ${command}-${account}.json ${options}`));
    if (isOrdered) {
      const early = await Promise.all(this.owners.flatMap(({ safe }, at) => written[at].transactions.slice(1).map(({ safe_batch: name }) => safe.reverts(this.path(name)))));
      report.check(`${command}: a file reverts in the Safe before its turn`, early.length > 0 && early.every(Boolean), `${early.filter(Boolean).length} of ${early.length}`);
    }
    const taken = (await Promise.all(this.owners.map((owner, at) => this.execute(owner, written[at].transactions)))).flat();
    report.check(`${command}: one round of batch files covers every validator`, written.every(({ remaining }) => remaining === 0), `${taken.length} files executed`);
    const [bytes, gas] = [Math.max(...taken.map((one) => one.bytes)), Math.max(...taken.map((one) => one.gas))];
    report.check(`${command}: the Safe's transactions are small enough to be relayed`, bytes <= MOST_CALLDATA, `up to ${bytes} bytes of calldata and ${gas} gas`);
  }

  /** The pool's clusters, as the contract has them. */
  async clusters() {
    /** @type {{ clusters: { validators: number, balance: string, runway_days: number | null }[] }} */
    const { clusters } = await this.run(`cluster list --owner ${this.owners.map(({ address }) => address)}`);
    return clusters;
  }
}
