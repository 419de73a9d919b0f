// The driver of a network: brings it up, waits for its slots, starts and stops its operators, asks them, and keeps the evidence.
import { statSync } from "node:fs";
import { epochOf, firstSlotOf } from "../lib/beacon-api.mjs";
import { Capstan } from "../lib/capstan.mjs";
import { post } from "../lib/http.mjs";
import { keyOf } from "../lib/keys.mjs";
import { ledgerRows } from "../lib/ledger.mjs";
import { valueAt } from "../lib/maps.mjs";
import { Processes, endAll } from "../lib/processes.mjs";
import { Report } from "../lib/report.mjs";
import { loadState } from "../lib/state.mjs";
import { sleep, waitFor } from "../lib/wait.mjs";
import { inWindow } from "../lib/window.mjs";
import { Evidence } from "./evidence/evidence.mjs";
import { awaitGenesis, awaitOperators, startChain } from "./setup/chain.mjs";
import { startProxies } from "./setup/consensus.mjs";
import { operatorName, startOperator } from "./setup/operators.mjs";
import { operatorStatus } from "./table.mjs";
/** @import { Layout } from "../lib/layout.mjs" */
/** @import { LinkMode, DutyRow, State, Window } from "../lib/types.mjs" */
/** @import { BeaconOptions } from "./setup/consensus.mjs" */

/** Between the start of the beacon node and genesis: the operators must know their validators by then. */
const GENESIS_DELAY_SECONDS = 25;
/** In this part of a slot everything about it has happened. */
const SLOT_SETTLED = 0.9;
const READY_DEADLINE_MILLIS = 60_000;

export class Network {
  /** @type {State | null} */
  #state = null;
  // known when the network is open
  genesisMillis = Number.NaN;
  slotMillis = Number.NaN;
  /**
   * What is done in every slot on the way to another.
   * @type {((slot: number) => Promise<void>) | undefined}
   */
  onSlot;

  /**
   * `program` is the `capstan` that runs, `tools` are programs of the test kit by their names.
   * @param {{ layout: Layout, program: string, report?: Report, tools?: Record<string, string> }} input
   */
  constructor({ layout, program, report = new Report(), tools = {} }) {
    this.layout = layout;
    this.program = program;
    this.report = report;
    this.tools = tools;
    this.plan = layout.plan;
    this.capstan = new Capstan(program);
    this.processes = new Processes(layout);
    this.evidence = new Evidence(layout);
    this.beacon = this.evidence.beacon;
    /**
     * Ledger rows by operator and key of the duty.
     * @type {Map<number, Map<string, DutyRow>>}
     */
    this.ledgers = new Map(this.plan.operators.map((operator) => [operator, new Map()]));
  }

  /** What was written down when the network was started. */
  get state() {
    this.#state ??= loadState(this.layout.dir).state;
    return this.#state;
  }

  /**
   * Starts everything in an empty folder and waits for genesis, unless the caller `isEarly` and has work to do before it.
   * @param {{ secondsPerSlot: number, step: (text: string) => void, beaconOptions?: BeaconOptions, isEarly?: boolean, whenRegistered?: () => Promise<void> }} input
   */
  async start({ secondsPerSlot, step, beaconOptions, isEarly = false, whenRegistered }) {
    const { layout, processes, program, plan } = this;
    const genesisTime = await startChain({ layout, processes, program, secondsPerSlot, genesisDelaySeconds: GENESIS_DELAY_SECONDS, step, beaconOptions, whenRegistered });
    await startProxies(layout, processes);
    for (const operator of plan.operators) this.startOperator(operator);
    await awaitOperators(layout);
    step(`${plan.operators.length} operators found their validators on chain, ${genesisTime - Math.floor(Date.now() / 1000)} s before genesis`);
    if (!isEarly) await awaitGenesis(layout);
    await this.open();
  }

  /** Takes the time from the beacon node, which must run. */
  async open() {
    Object.assign(this, await this.beacon.clock());
  }

  end() {
    return endAll(this.processes);
  }

  // --- slots

  /** @param {number} millis */
  slotAt(millis) {
    return Math.floor((millis - this.genesisMillis) / this.slotMillis);
  }

  get slot() {
    return this.slotAt(Date.now());
  }

  get epoch() {
    return epochOf(this.slot);
  }

  /** @param {number} slot */
  slotStartMicros(slot) {
    return (this.genesisMillis + slot * this.slotMillis) * 1000;
  }

  /**
   * Sleeps to `fraction` of `slot`, then reads what is new; looks at every slot on the way.
   * @param {number} slot
   * @param {number} [fraction]
   */
  async reach(slot, fraction = SLOT_SETTLED) {
    for (let next = this.slot; next < slot; next++) {
      await this.#look(next, SLOT_SETTLED);
      await this.onSlot?.(next);
    }
    await this.#look(slot, fraction);
  }

  /**
   * @param {number} slot
   * @param {number} fraction
   */
  async #look(slot, fraction) {
    await sleep(this.genesisMillis + (slot + fraction) * this.slotMillis - Date.now());
    await this.evidence.refresh();
  }

  /**
   * To the end of the last slot of `epoch`.
   * @param {number} epoch
   */
  reachEndOf(epoch) {
    return this.reach(firstSlotOf(epoch + 1) - 1);
  }

  // --- operators

  /** @param {number} operator */
  isRunning(operator) {
    return this.processes.isRunning(operatorName(operator));
  }

  /**
   * @param {number} operator
   * @param {{ env?: Record<string, string> }} [options]
   */
  startOperator(operator, options) {
    return startOperator(this.layout, this.processes, this.program, operator, options);
  }

  /**
   * @param {number} operator
   * @param {NodeJS.Signals} [signal]
   */
  async stopOperator(operator, signal = "SIGTERM") {
    await this.processes.stop(operatorName(operator), { signal });
  }

  /**
   * Starts an operator that is down, and waits for it.
   * @param {number} operator
   * @param {{ env?: Record<string, string> }} [options]
   */
  async restart(operator, options) {
    this.startOperator(operator, options);
    await this.ready(operator);
  }

  /** @param {number} operator */
  async ready(operator) {
    await waitFor(`ready operator ${operator}`, async () => (await this.status(operator))?.ready === true, { deadlineMillis: READY_DEADLINE_MILLIS });
  }

  /**
   * The slot in which `operator` was started last; negative before genesis.
   * @param {number} operator
   */
  startSlot(operator) {
    return this.slotAt(statSync(this.layout.path("run", `${operatorName(operator)}.json`)).mtimeMs);
  }

  /** @param {number} operator */
  status(operator) {
    return operatorStatus(this.layout, operator);
  }

  /**
   * Reads the operators' ledgers of the window, before a restart may lose them; what was read earlier is read again, as it may have ended
   * since. Returns the rows by operator.
   * @param {Window} window
   * @param {number[]} [operators]
   */
  async readLedgers(window, operators = this.plan.operators) {
    const read = operators.map(async (operator) => {
      const ledger = valueAt(this.ledgers, operator);
      for (const row of await ledgerRows(this.layout, operator, window)) ledger.set(keyOf(row.role, row.slot, row.validator_index), row);
    });
    await Promise.all(read);
    return new Map(operators.map((operator) => [operator, this.rows(operator, window)]));
  }

  /**
   * @param {number} operator
   * @param {Window} window
   */
  rows(operator, window) {
    return [...valueAt(this.ledgers, operator).values()].filter((row) => inWindow(window, row.slot));
  }

  /**
   * Changes the mode of the proxy between `operator` and `node`: see `network/proxy/link.mjs`.
   * @param {number} operator
   * @param {string} node
   * @param {LinkMode} mode
   */
  async setProxyMode(operator, node, mode) {
    await post(`http://127.0.0.1:${this.layout.proxyControlPort}/${operator}-${node}`, mode);
  }
}
