// The network of four operators while it is checked: the slots in which all of them ran, and the validators that come and go.
import { VALIDATORS, clusterIndices, range } from "../../lib/layout.mjs";
import { saveState } from "../../lib/state.mjs";
import { inWindow } from "../../lib/window.mjs";
import { Network } from "../../network/network.mjs";
import { Yardstick } from "./yardstick.mjs";
/** @import { Change, Window } from "../../lib/types.mjs" */

/** An operator takes part from the second slot after its start, and is not counted before. */
const WARM_UP_SLOTS = 2;

export class Context extends Network {
  yardstick = new Yardstick();
  helpers = new Set(range(VALIDATORS.helper));
  startedMillis = Date.now();
  /**
   * Slots in which every operator ran: what duties and latency are measured over. Without an end while they run.
   * @type {Window[]}
   */
  #complete = [];
  /**
   * The operators' return after the network was shown without them.
   * @type {Promise<number> | null}
   */
  resume = null;
  /**
   * The validators that this check made join and leave.
   * @type {{ joiner: number, leaver: number, done: number, steadyFrom: number } | null}
   */
  change = null;

  async open() {
    await super.open();
    await this.#startAll();
    const started = Math.max(...this.plan.operators.map((operator) => this.startSlot(operator)));
    this.#complete.push({ from: Math.max(1, started + WARM_UP_SLOTS), to: Number.POSITIVE_INFINITY });
    await this.evidence.refresh();
  }

  get elapsedSeconds() {
    return (Date.now() - this.startedMillis) / 1000;
  }

  /** Starts who is down, and waits until all are ready. */
  async #startAll() {
    for (const operator of this.plan.operators) if (!this.isRunning(operator)) this.startOperator(operator);
    await Promise.all(this.plan.operators.map((operator) => this.ready(operator)));
  }

  /** Starts who is down; returns the first slot that counts. */
  async restartAll() {
    await this.#startAll();
    const from = this.slot + WARM_UP_SLOTS;
    this.#complete.push({ from, to: Number.POSITIVE_INFINITY });
    return from;
  }

  /**
   * @param {number} operator
   * @param {NodeJS.Signals} [signal]
   */
  async stopOperator(operator, signal) {
    for (const window of this.#complete) window.to = Math.min(window.to, this.slot - 1);
    await super.stopOperator(operator, signal);
  }

  /**
   * Whether all operators ran in `slot`, as far as this check can know.
   * @param {number} slot
   */
  isComplete(slot) {
    return this.#complete.some((window) => inWindow(window, slot));
  }

  /**
   * Validators that take part in all of the given slots: registered before, not removed since.
   * @param {number} from
   * @param {number} to
   */
  members(from, to) {
    const members = new Set(clusterIndices());
    for (const change of this.state.changes) {
      if (change.added !== undefined && change.steadyFrom <= from) members.add(change.added);
      if (change.removed !== undefined && change.slot <= to) members.delete(change.removed);
      if (change.added !== undefined && change.steadyFrom > from) members.delete(change.added);
    }
    return members;
  }

  /** @param {Change} change */
  recordChange(change) {
    this.state.changes.push(change);
    saveState(this.layout, this.state);
  }
}
