// The network whose operators are in namespaces, joined by a switch: the driver of scripts/devnet, and what is special here.
import { mkdirSync, rmSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { epochOf } from "../devnet.d/lib/beacon-api.mjs";
import { waitFor } from "../devnet.d/lib/wait.mjs";
import { LOAD, slotSeconds } from "../devnet.d/network/machine.mjs";
import { Network } from "../devnet.d/network/network.mjs";
import { startChain } from "../devnet.d/network/setup/chain.mjs";
import { operatorName } from "../devnet.d/network/setup/operators.mjs";
import { RELAY } from "./layout.mjs";
import { within } from "./namespaces.mjs";
import { OPERATORS, SECONDS_PER_SLOT } from "./plan.mjs";
import { packets, tell } from "./switch.mjs";
/** @import { Report } from "../devnet.d/lib/report.mjs" */
/** @import { Window } from "../devnet.d/lib/types.mjs" */
/** @import { NetnsLayout } from "./layout.mjs" */
/** @import { Namespaces } from "./namespaces.mjs" */

/** The operators must know their validators by genesis. */
const GENESIS_DELAY_SECONDS = 45;
const SEED = 20261120;

export class NetnsNetwork extends Network {
  #started = Date.now();
  #switch;

  /**
   * `tools` are `netswitch` and `talker`.
   * @param {{ namespaces: Namespaces, layout: NetnsLayout, program: string, report: Report, tools: Record<string, string> }} input
   */
  constructor({ namespaces, ...input }) {
    super(input);
    this.namespaces = namespaces;
    this.#switch = this.layout.path("switch.sock");
  }

  /** @param {string} text */
  note(text) {
    this.report.note(`[${String(Math.round((Date.now() - this.#started) / 1000)).padStart(3)} s] ${text}`);
  }

  /**
   * Changes what is between the namespaces.
   * @param {string} line a command to the switch
   */
  async change(line) {
    this.note(`network: ${line}`);
    await tell(this.#switch, line);
  }

  /** How many packets the switch has delivered, lost and so on. */
  packets() {
    return packets(this.#switch);
  }

  async startSwitch() {
    const { layout, processes, namespaces, tools } = this;
    mkdirSync(layout.dir, { recursive: true });
    rmSync(this.#switch, { force: true });
    processes.start("switch", { command: tools.netswitch, args: [namespaces.devicePrefix, String(OPERATORS.length), String(SEED), this.#switch], cwd: layout.dir });
    await waitFor("switch", () => this.packets(), { deadlineMillis: 10_000 });
    namespaces.plugIn();
  }

  /** The chain, and the way to it from the namespaces. */
  async startChain() {
    const { layout, processes, program } = this;
    const step = (/** @type {string} */ text) => this.note(text);
    const secondsPerSlot = await slotSeconds(undefined, step, { minSecondsPerSlot: SECONDS_PER_SLOT, signaturesPerSlot: LOAD.high });
    await startChain({ layout, processes, program, secondsPerSlot, genesisDelaySeconds: GENESIS_DELAY_SECONDS, step });
    const relay = fileURLToPath(new URL("relay.mjs", import.meta.url));
    const ports = [`${RELAY.execution}=${layout.executionPort}`, `${RELAY.beacon}=${layout.beaconPort}`];
    processes.start("relay", { command: process.execPath, args: [relay, ...ports], cwd: layout.dir });
    await this.open();
  }

  /**
   * Also waits for the duties of the epoch after the window: its last sync messages are judged by them.
   * @param {Window} window
   * @param {number[]} [operators]
   */
  async readLedgers(window, operators) {
    const ledgers = await super.readLedgers(window, operators);
    const look = async () => {
      await this.evidence.refresh();
      return this.evidence.dutiesOfEpoch(epochOf(window.to + 1));
    };
    await waitFor("the next epoch's duties", look, { deadlineMillis: 10_000 });
    return ledgers;
  }

  /** @param {number} operator */
  startOperator(operator) {
    const { command, args } = within(this.namespaces.of(operator), this.program, ["run", "--config", "capstan.toml"]);
    return this.processes.start(operatorName(operator), { command, args, cwd: this.layout.operatorDir(operator) });
  }
}
