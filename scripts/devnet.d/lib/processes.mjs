// Background processes of a local network: started detached, remembered by id and start time, ended by id only.
import { spawn } from "node:child_process";
import { existsSync, mkdirSync, openSync, closeSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import { waitFor } from "./wait.mjs";
/** @import { Layout } from "./layout.mjs" */

/** Linux tells programs their times in hundredths of a second. */
const TICK_MILLIS = 10;

/**
 * The fields of a process's `stat` that follow its name.
 * @param {number | undefined} pid
 */
function statOf(pid) {
  const stat = readFileSync(`/proc/${pid}/stat`, "utf8");
  return stat.slice(stat.lastIndexOf(")") + 2).split(" ");
}

/**
 * State and start time of a process, so that a reused id is not taken for it. Null when there is none.
 * @param {number} pid
 */
function inspect(pid) {
  try {
    const fields = statOf(pid);
    return { state: fields[0], started: fields[19] };
  } catch {
    if (existsSync("/proc/self/stat")) return null;
  }
  try {
    process.kill(pid, 0); // a system without /proc: the id is all there is
    return { state: "?", started: "?" };
  } catch {
    return null;
  }
}

/** Set when everything ends: what this program still does must not start anything behind it. */
let isOver = false;
export const refuseStarts = () => {
  isOver = true;
};

/**
 * Ends every process of the network, operators first, so that they do not report the loss of their nodes. Returns their names.
 * @param {Processes} processes
 */
export async function endAll(processes) {
  const names = processes.running();
  /** @param {string} name */
  const isOperator = (name) => name.startsWith("operator-");
  await Promise.all(names.filter(isOperator).map((name) => processes.stop(name)));
  await Promise.all(names.filter((name) => !isOperator(name)).map((name) => processes.stop(name)));
  return names;
}

export class Processes {
  #runDir;
  #logOf;

  /** @param {Pick<Layout, "runDir" | "log">} layout */
  constructor(layout) {
    this.#runDir = layout.runDir;
    this.#logOf = (/** @type {string} */ name) => layout.log(name);
  }

  /** @param {string} name */
  #file(name) {
    return path.join(this.#runDir, `${name}.json`);
  }

  /**
   * @param {string} name
   * @returns {{ pid: number, started?: string } | null}
   */
  #record(name) {
    const file = this.#file(name);
    return existsSync(file) ? JSON.parse(readFileSync(file, "utf8")) : null;
  }

  names() {
    if (!existsSync(this.#runDir)) return [];
    return readdirSync(this.#runDir)
      .filter((file) => file.endsWith(".json"))
      .map((file) => path.basename(file, ".json"));
  }

  /** @param {string} name */
  isRunning(name) {
    const record = this.#record(name);
    const found = record && inspect(record.pid);
    return Boolean(record && found && found.state !== "Z" && found.started === record.started);
  }

  running() {
    return this.names().filter((name) => this.isRunning(name));
  }

  /**
   * Returns the process, for whoever wants to hear of its end.
   * @param {string} name
   * @param {{ command: string, args: string[], cwd: string, env?: Record<string, string> }} input
   */
  start(name, { command, args, cwd, env = {} }) {
    if (isOver) throw new Error(`${name} is not started: everything ends`);
    if (this.isRunning(name)) throw new Error(`${name} is running already`);
    mkdirSync(this.#runDir, { recursive: true });
    mkdirSync(path.dirname(this.#logOf(name)), { recursive: true });
    const log = openSync(this.#logOf(name), "a");
    const child = spawn(command, args, { cwd, env: { ...process.env, ...env }, detached: true, stdio: ["ignore", log, log] });
    closeSync(log);
    child.on("error", (error) => console.error(`${name} does not start: ${error.message}`));
    if (child.pid === undefined) throw new Error(`cannot start ${command}`);
    child.unref();
    writeFileSync(this.#file(name), `${JSON.stringify({ pid: child.pid, started: inspect(child.pid)?.started, command: [command, ...args] })}\n`);
    return child;
  }

  /**
   * The memory that a process has in use.
   * @param {string} name
   */
  megabytesOf(name) {
    const status = readFileSync(`/proc/${this.#record(name)?.pid}/status`, "utf8");
    const memory = /^VmRSS:\s+(\d+) kB$/m.exec(status);
    if (!memory) throw new Error(`${name} has no memory in use`);
    return Math.round(Number(memory[1]) / 1024);
  }

  /**
   * The processor time that a process has used, in all its threads and in the kernel.
   * @param {string} name
   */
  processorMillisOf(name) {
    const [user, kernel] = statOf(this.#record(name)?.pid).slice(11, 13);
    return (Number(user) + Number(kernel)) * TICK_MILLIS;
  }

  /**
   * @param {string} name
   * @param {NodeJS.Signals} signal
   */
  signal(name, signal) {
    const record = this.#record(name);
    if (record && this.isRunning(name)) process.kill(record.pid, signal);
  }

  /**
   * Ends `name` by `signal`; one that has not ended after `graceMillis` is killed.
   * @param {string} name
   * @param {{ signal?: NodeJS.Signals, graceMillis?: number }} [options]
   */
  async stop(name, { signal = "SIGTERM", graceMillis = 15_000 } = {}) {
    // One that a fault has frozen would not hear it.
    if (signal !== "SIGKILL") this.signal(name, "SIGCONT");
    this.signal(name, signal);
    try {
      await waitFor(`the end of ${name}`, () => !this.isRunning(name), { deadlineMillis: graceMillis, everyMillis: 20 });
    } catch {
      this.signal(name, "SIGKILL");
      await waitFor(`the end of ${name}`, () => !this.isRunning(name), { deadlineMillis: 5_000, everyMillis: 20 });
    }
    rmSync(this.#file(name), { force: true });
  }
}
