// `capstan trial` beside one operator of a local network, and what it leaves.
import { existsSync, readFileSync, rmSync } from "node:fs";
import path from "node:path";
import { waitFor } from "../lib/wait.mjs";
/** @import { Network } from "./network.mjs" */

/** Whose node they run beside. It has a bootnode, whichever program it is. */
export const BESIDE = 3;

/**
 * As much of its report as is judged.
 * @typedef {object} TrialReport
 * @property {string} verdict
 * @property {string} beside
 * @property {number | null} first_slot
 * @property {number} slots
 * @property {{ grade: string, what: string, detail: string }[]} checks
 * @property {{ here: number, there: number, equal: number } | null} validators
 * @property {Record<string, Record<string, number> | undefined>} duties
 * @property {{ role: string, outcome: string, reason: string, count: number }[]} reasons
 * @property {{ sent: number, accepted: number, rejected: Record<string, number> }} messages
 */

export class Trial {
  #folder;
  #log;
  #child;

  /**
   * It takes the ports of `place`, an operator that the plan lacks.
   * @param {Network} net
   * @param {{ name: string, place: number, epochs: number, flags: string[] }} input
   */
  constructor({ layout, processes, program }, { name, place, epochs, flags }) {
    const goConfig = path.join(layout.operatorDir(BESIDE), "config.yaml");
    const { tcp, udp, api } = layout.ports(place);
    this.tcpPort = tcp;
    this.#folder = layout.path("trials", name);
    this.#log = layout.log(`trial-${name}`);
    rmSync(this.#folder, { recursive: true, force: true });
    const own = { operator: BESIDE, "data-dir": this.#folder, epochs, network: layout.networkFile, "p2p-listen": "127.0.0.1", "p2p-tcp-port": tcp, "p2p-udp-port": udp, "api-port": api };
    const args = ["trial", existsSync(goConfig) ? goConfig : layout.configFile(BESIDE), ...Object.entries(own).flatMap(([flag, value]) => [`--${flag}`, String(value)]), ...flags];
    this.#child = processes.start(`trial-${name}`, { command: program, args, cwd: layout.dir });
  }

  get hasEnded() {
    return this.#child.exitCode !== null || this.#child.signalCode !== null;
  }

  /** The first slot that it judges, once it has said so. */
  get firstSlot() {
    const found = /checking duties for \d+ slots, starting at slot (\d+)/.exec(readFileSync(this.#log, "utf8"));
    return found ? Number(found[1]) : undefined;
  }

  /** Whether it has read the contract and judged the shares. */
  get seeksPeers() {
    return readFileSync(this.#log, "utf8").includes("looking for peers");
  }

  /** As Ctrl-C does. */
  interrupt() {
    this.#child.kill("SIGINT");
  }

  /** @param {number} deadlineMillis */
  async result(deadlineMillis) {
    await waitFor(`end of the trial in ${this.#folder}`, () => this.hasEnded, { deadlineMillis });
    const [json, text] = ["report.json", "report.txt"].map((name) => readFileSync(path.join(this.#folder, name), "utf8"));
    return { code: this.#child.exitCode, found: /** @type {TrialReport} */ (JSON.parse(json)), json, text };
  }
}
