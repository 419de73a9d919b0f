// One operator's machine: its service manager, beacon nodes, clock, disk and processor, each as good as the faults of the slot allow.
import { readFileSync, renameSync, rmSync, statSync, writeFileSync } from "node:fs";
import path from "node:path";
import { sleep, waitFor } from "../lib/wait.mjs";
import { inWindow } from "../lib/window.mjs";
import { clockFromFile } from "./faketime.mjs";
import { operatorName } from "./setup/operators.mjs";
import { StandIn } from "./stand-in.mjs";
/** @import { Network } from "./network.mjs" */
/** @import { AnyFault as Fault, AnyKind as Kind } from "./stand-in.mjs" */

/** Faults that are a further beacon node. The others strike the first one. @type {Kind[]} */
const FURTHER_NODES = ["spare-optimistic", "forgotten-fallback", "spare-gone"];
/** `RestartSec` of the service unit, in slots of the public networks. */
const RESTART_SLOTS = 5 / 12;
/** A starved process stands still for longer than a slot, or for the `amount` of its fault, and then runs for a moment; in slots. */
const STARVED = { stands: 1.3, runs: 0.2 };
/** For a node that has just been started to take a reload. */
const RELOAD_SLOTS = 8;

/** @param {Fault} fault */
export const isOfTheDisk = ({ kind }) => kind === "failed-writes" || kind === "full-disk";

export class Host {
  #net;
  #faults;
  #diskLibrary;
  /** The beacon nodes: the first, and one for each fault that is a further node. @type {Map<Fault | null, StandIn>} */
  #nodes = new Map();
  /** @type {Fault[]} */
  #present = [];
  #isWanted = false;
  /** Starts, stops and reloads, one after the other. @type {Promise<unknown>} */
  #work = Promise.resolve();
  /** How often a fault of the machine itself has struck. @type {Map<Fault, number>} */
  #struck = new Map();
  /** When and how the process ended by itself. @type {{ slot: number, code: number | string | null }[]} */
  endings = [];

  /**
   * @param {Network} net
   * @param {{ operator: number, faults: Fault[], diskLibrary: string }} input
   */
  constructor(net, { operator, faults, diskLibrary }) {
    this.#net = net;
    this.operator = operator;
    this.#faults = faults.filter(({ operators }) => operators.includes(operator));
    this.#diskLibrary = diskLibrary;
  }

  /** Moves the operator, which runs as on every network, onto this machine. */
  async open() {
    const [real] = this.#net.layout.beaconUrlsOf(this.operator);
    for (const fault of [null, ...this.#faults.filter(({ kind }) => FURTHER_NODES.includes(kind))]) this.#nodes.set(fault, await new StandIn(real).listen());
    await this.#net.stopOperator(this.operator);
    this.#setClock(0);
    this.#configure();
    this.#start();
  }

  /** Stops the operator for good. */
  async close() {
    this.#present = [];
    await this.#work;
    await this.#stop();
    for (const node of this.#nodes.values()) node.close();
  }

  /**
   * Stops and starts the operator.
   * @param {Record<string, string>} [env] for this start alone
   */
  async restart(env) {
    this.#queue("restart", () => this.#stop().then(() => this.#start(env)));
    await this.#work;
  }

  /**
   * Begins and ends faults, a moment before `slot` does.
   * @param {number} slot
   */
  prepare(slot) {
    const [before, now] = [this.#present, this.#faults.filter((fault) => inWindow(fault, slot))];
    const [begun, ended] = [now.filter((fault) => !before.includes(fault)), before.filter((fault) => !now.includes(fault))];
    this.#present = now;
    for (const fault of ended) this.#end(fault);
    for (const fault of begun) this.#begin(fault);
    /** @type {(faults: Fault[], ...kinds: Kind[]) => boolean} */
    const has = (faults, ...kinds) => faults.some(({ kind }) => kinds.includes(kind));
    if (has(now, "down") && !has(before, "down")) this.#queue("stop", () => this.#stop());
    if (has(begun, "rebuilt")) this.#queue("rebuild", () => rmSync(this.#path("data", "registry"), { recursive: true }));
    if (has([...begun, ...ended], ...FURTHER_NODES)) this.#queue("reload", () => this.#reload());
    if (has(before, "down") && !has(now, "down")) this.#queue("start", () => this.#start());
  }

  /**
   * The beacon nodes go on to `slot`, which has begun.
   * @param {number} slot
   */
  enter(slot) {
    for (const [own, node] of this.#nodes) node.enter(slot, own ? [own] : this.#present.filter(({ kind }) => !FURTHER_NODES.includes(kind)));
  }

  /**
   * How many answers, writes or turns on the processor a fault has spoilt.
   * @param {Fault} fault
   */
  strikesOf(fault) {
    return [this.#struck, ...[...this.#nodes.values()].map(({ struck }) => struck)].reduce((sum, struck) => sum + (struck.get(fault) ?? 0), 0);
  }

  /** The environment of another program on this machine, which has the same clock. */
  get clock() {
    return this.#faults.some(({ kind }) => kind === "clock-ahead") ? clockFromFile(this.#path("clock")) : {};
  }

  /** What the operator published for invalid blocks. */
  get unverified() {
    return [...this.#nodes.values()].flatMap(({ unverified }) => unverified);
  }

  /** @param {...string} parts */
  #path(...parts) {
    return path.join(this.#net.layout.operatorDir(this.operator), ...parts);
  }

  /**
   * @param {string} what
   * @param {() => unknown} work
   */
  #queue(what, work) {
    this.#work = this.#work.then(() => this.#net.report.attempt(`the ${what} of operator ${this.operator} in slot ${this.#net.slot}`, work));
  }

  /** @param {Fault} fault */
  #begin(fault) {
    if (isOfTheDisk(fault)) writeFileSync(this.#path(fault.kind), "");
    if (fault.kind === "clock-ahead") this.#setClock(fault.amount ?? 0);
    if (fault.kind === "starved") void this.#starve(fault);
  }

  /** @param {Fault} fault */
  #end(fault) {
    if (fault.kind === "clock-ahead") this.#setClock(0);
    if (fault.kind === "starved") this.#signal("SIGCONT");
    if (!isOfTheDisk(fault)) return;
    this.#struck.set(fault, statSync(this.#path(fault.kind)).size);
    rmSync(this.#path(fault.kind));
  }

  /** @param {number} seconds ahead */
  #setClock(seconds) {
    // The library must never read half a file.
    writeFileSync(this.#path("clock.new"), `+${seconds}\n`);
    renameSync(this.#path("clock.new"), this.#path("clock"));
  }

  /** @param {NodeJS.Signals} signal */
  #signal(signal) {
    this.#net.processes.signal(operatorName(this.operator), signal);
  }

  /** @param {Fault} fault */
  async #starve(fault) {
    const { amount: stands = STARVED.stands } = fault;
    while (this.#present.includes(fault)) {
      this.#signal("SIGSTOP");
      this.#struck.set(fault, (this.#struck.get(fault) ?? 0) + 1);
      await sleep(stands * this.#net.slotMillis);
      this.#signal("SIGCONT");
      await sleep(stands * (STARVED.runs / STARVED.stands) * this.#net.slotMillis);
    }
  }

  #configure() {
    const urls = [...this.#nodes].filter(([fault]) => fault === null || this.#present.includes(fault)).map(([, { url }]) => url);
    const file = this.#net.layout.configFile(this.operator);
    writeFileSync(file, readFileSync(file, "utf8").replace(/(?<=\[beacon\]\nurls = ).*/, JSON.stringify(urls)));
  }

  async #reload() {
    this.#configure();
    if (!this.#isWanted) return;
    const reload = () => this.#net.capstan.json("reload", "--config", this.#net.layout.configFile(this.operator)).then(() => true);
    await waitFor("reload", reload, { deadlineMillis: RELOAD_SLOTS * this.#net.slotMillis });
  }

  /** Libraries are preloaded only where a fault needs them. */
  #environment() {
    const { LD_PRELOAD: faketime, ...clock } = clockFromFile(this.#path("clock"));
    const disk = { DISK_BROKEN: this.#path("failed-writes"), DISK_FULL: this.#path("full-disk"), DISK_SPARED: this.#path("data", "history.redb") };
    const libraries = this.#faults.flatMap((fault) => (fault.kind === "clock-ahead" ? faketime : isOfTheDisk(fault) ? this.#diskLibrary : []));
    return { ...clock, ...disk, LD_PRELOAD: [...new Set(libraries)].join(" ") };
  }

  /** As under the service unit, a process that ends with code 1 is started again. Nothing else helps it. @param {Record<string, string>} [env] */
  #start(env) {
    this.#isWanted = true;
    const net = this.#net;
    const again = () => this.#isWanted && !net.isRunning(this.operator) && this.#start();
    net.startOperator(this.operator, { env: { ...this.#environment(), ...env } }).on("exit", (code, signal) => {
      if (!this.#isWanted) return;
      this.endings.push({ slot: net.slot, code: code ?? signal });
      if (code === 1) setTimeout(() => this.#queue("restart", again), RESTART_SLOTS * net.slotMillis);
    });
  }

  async #stop() {
    this.#isWanted = false;
    await this.#net.stopOperator(this.operator);
  }
}
