// A second copy of an operator, made of its whole folder: keys, network key, signing history. Whoever starts where one is at work ends before it
// has signed anything, and of two that start at once at most one signs.
import { spawn } from "node:child_process";
import { closeSync, cpSync, openSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import { span } from "../../lib/report.mjs";
import { sleep } from "../../lib/wait.mjs";
/** @import { ChildProcess } from "node:child_process" */
/** @import { Layout } from "../../lib/layout.mjs" */
/** @import { Network } from "../../network/network.mjs" */

/** Not the first operator, from which the others start: nobody finds a second one of that at another address. */
const COPIED = 2;
/** Its ports are free: there is no such operator. */
const FREE = 8;
/** Slots, from the end of the start on, within which a newcomer must have ended. */
const NEWCOMER_SLOTS = 3;
/** What is left to the one that goes on, to show whether it does. */
const SURVIVOR_SLOTS = 3;
/** Its slot and the next one are what a start costs. */
const FIRST_DUTIES = 2;
/** Long enough for another copy to take the place of one that stands still. */
const STILL_SLOTS = 6;
/** An operator must decide (see the handbook). */
const EXIT_DECIDE = 3;
const DEADLINE_MILLIS = 60_000;
const LOOK_MILLIS = 50;
const REGISTERED = "this operator is registered";
const SECOND_COPY = "duplicate instance of operator";

/**
 * How a node ended: by itself, with a code, or because it was told to. `began` is the slot in which it was registered, `slots` are those it lived after that.
 * @typedef {{ code: number | null, began: number | null, slots: number | null, isTold: boolean }} End
 */

/**
 * Copies the folder of an operator that is down; the copy gets ports of its own, as on another machine.
 * @param {Layout} layout
 */
function copyFolder(layout) {
  const dir = layout.path("operators", `${COPIED}-copy`);
  rmSync(dir, { recursive: true, force: true });
  cpSync(layout.operatorDir(COPIED), dir, { recursive: true, filter: (file) => !file.endsWith(".sock") });
  const file = path.join(dir, "capstan.toml");
  const { tcp, udp, api } = layout.ports(FREE);
  const text = readFileSync(file, "utf8")
    .replace(/^tcp_port = .*$/m, `tcp_port = ${tcp}`)
    .replace(/^udp_port = .*$/m, `udp_port = ${udp}`)
    .replace(/^port = .*$/m, `port = ${api}`);
  writeFileSync(file, text);
  return dir;
}

/** A node that is started here and not by the network's own list of processes, because it is to end. */
class Copy {
  /** @type {number | null} */
  #registered = null;

  /**
   * @param {Network} net
   * @param {string} dir
   * @param {string} name
   */
  constructor(net, dir, name) {
    this.dir = dir;
    this.log = net.layout.log(name);
    rmSync(this.log, { force: true });
    const log = openSync(this.log, "a");
    /** @type {ChildProcess} */
    this.child = spawn(net.program, ["run", "--config", "capstan.toml"], { cwd: dir, stdio: ["ignore", log, log] });
    closeSync(log);
    this.net = net;
    /** @type {Promise<End>} */
    this.end = this.#end();
  }

  /** The slot in which it was registered. */
  get began() {
    return this.#registered === null ? null : this.net.slotAt(this.#registered);
  }

  /** @param {string} text */
  #says(text) {
    return readFileSync(this.log, "utf8").includes(text);
  }

  /** @returns {Promise<End>} */
  async #end() {
    const look = setInterval(() => {
      if (this.#registered === null && this.#says(REGISTERED)) this.#registered = Date.now();
    }, LOOK_MILLIS);
    const deadline = setTimeout(() => this.child.kill("SIGKILL"), DEADLINE_MILLIS);
    try {
      /** @type {number | null} */
      const code = await new Promise((resolve, reject) => {
        this.child.on("error", reject);
        this.child.on("exit", resolve);
      });
      const slots = this.#registered === null ? null : (Date.now() - this.#registered) / this.net.slotMillis;
      return { code, began: this.began, slots, isTold: this.#says(SECOND_COPY) };
    } finally {
      clearInterval(look);
      clearTimeout(deadline);
    }
  }
}

/**
 * What the shares of a folder have signed, by its history.
 * @param {Network} net
 * @param {string} dir
 */
async function signedIn(net, dir) {
  const { shares } = await net.capstan.showHistory({ dataDir: path.join(dir, "data") });
  return JSON.stringify(shares);
}

/** @param {End} end */
const hasStopped = ({ code, isTold }) => code === EXIT_DECIDE && isTold;

/** @param {End} end */
const tell = ({ code, slots, isTold }) => `code ${code} after ${slots === null ? "no" : slots.toFixed(1)} slots${isTold ? "" : ", and not for a second copy"}`;

/** @param {Network} net */
async function besideOneAtWork(net) {
  const { layout, report } = net;
  report.section("a copy of an operator that is at work");
  await net.stopOperator(COPIED);
  const dir = copyFolder(layout);
  await net.restart(COPIED);
  await net.reachEndOf(net.epoch + 1);
  const before = await signedIn(net, dir);
  const from = net.slot + 1;
  const end = await new Copy(net, dir, "copy").end;
  report.check(`the copy ends within ${NEWCOMER_SLOTS} slots and says why`, hasStopped(end) && end.slots !== null && end.slots <= NEWCOMER_SLOTS, tell(end));
  const isUnsigned = before === (await signedIn(net, dir));
  report.check("the copy has signed nothing", isUnsigned, isUnsigned ? "its history is as it was copied" : "its history has changed");
  const window = { from, to: net.slot + 2 };
  await net.reach(window.to + 2);
  await net.readLedgers(window, [COPIED]);
  const votes = net.rows(COPIED, window).filter(({ role }) => role === "attester");
  const done = votes.filter(({ outcome }) => outcome === "submitted");
  const others = votes.filter(({ outcome }) => outcome !== "submitted").map(({ slot, outcome, reason }) => `${slot}: ${reason ?? outcome}`);
  const told = others.length === 0 ? "" : ` (${[...new Set(others)].join(", ")})`;
  report.check("the one at work does all its attestations meanwhile", votes.length > 0 && done.length === votes.length, `${done.length} of ${votes.length} in ${span(window)}${told}`);
}

/**
 * Two copies, the second one some slots after the first.
 * @param {Network} net
 * @param {number} apart
 */
async function twoThatStart(net, apart) {
  const { layout, report } = net;
  report.section(apart === 0 ? "two copies that start at once" : "a copy that starts a slot after the other");
  const dirs = [layout.operatorDir(COPIED), copyFolder(layout)];
  const before = await Promise.all(dirs.map((dir) => signedIn(net, dir)));
  /** @type {Copy[]} */
  const twins = [];
  for (const [at, dir] of dirs.entries()) {
    if (at > 0) await sleep(apart * net.slotMillis);
    twins.push(new Copy(net, dir, `twin-${apart}-${at + 1}`));
  }
  const first = await Promise.race(twins.map(({ end }) => end));
  await Promise.race([Promise.all(twins.map(({ end }) => end)), sleep(SURVIVOR_SLOTS * net.slotMillis)]);
  const living = twins.filter(({ child }) => child.exitCode === null);
  for (const { child } of living) child.kill("SIGTERM");
  const ends = await Promise.all(twins.map(({ end }) => end));
  const isInTime = hasStopped(first) && first.slots !== null && first.slots <= NEWCOMER_SLOTS;
  report.check(`one of them at least ends within ${NEWCOMER_SLOTS} slots and says why`, isInTime, ends.map(tell).join("; "));
  const isOneLeft = living.length === 1 || ends[0]?.began === ends[1]?.began;
  report.check("one goes on, unless both have started in one slot", isOneLeft, `${living.length} went on, started in slots ${ends.map(({ began }) => began).join(" and ")}`);
  const after = await Promise.all(dirs.map((dir) => signedIn(net, dir)));
  const isWrong = ends.some((end, at) => hasStopped(end) && before[at] !== after[at]);
  report.check("whoever ended has signed nothing", !isWrong, isWrong ? "its history has changed" : "its history is as it was");
}

/**
 * A copy takes the place of a node that stands still; when that one wakes up, one of them ends.
 * @param {Network} net
 */
async function oneThatStoodStill(net) {
  const { layout, report } = net;
  report.section("a copy that starts while the other one stands still");
  const still = new Copy(net, layout.operatorDir(COPIED), "still");
  await net.ready(COPIED);
  await net.reach(net.slot + SURVIVOR_SLOTS);
  const { began } = still;
  if (began === null) throw new Error("the node is ready and was not registered");
  const window = { from: began, to: net.slot };
  await net.readLedgers(window, [COPIED]);
  const done = net.rows(COPIED, window).filter(({ role, outcome }) => role === "attester" && outcome === "submitted");
  const first = Math.min(...done.map(({ slot }) => slot)) - began;
  report.check("alone it attests from the second slot after its start on", first <= FIRST_DUTIES, `from the ${first}. on`);
  still.child.kill("SIGSTOP");
  const copy = new Copy(net, copyFolder(layout), "replacement");
  await net.reach(net.slot + STILL_SLOTS);
  report.check("the copy goes on", copy.child.exitCode === null, "it hears nobody");
  const woken = Date.now();
  still.child.kill("SIGCONT");
  await Promise.race([still.end, copy.end]);
  const slots = (Date.now() - woken) / net.slotMillis;
  const living = [still, copy].filter(({ child }) => child.exitCode === null);
  for (const { child } of living) child.kill("SIGTERM");
  const ends = await Promise.all([still.end, copy.end]);
  report.check(`one of them ends within ${NEWCOMER_SLOTS} slots after the other has woken up`, living.length <= 1 && slots <= NEWCOMER_SLOTS && ends.some(hasStopped), `after ${slots.toFixed(1)} slots; woken: ${tell(ends[0])}; its copy: ${tell(ends[1])}`);
}

/** @param {Network} net */
export async function runCopies(net) {
  await net.reachEndOf(1);
  await besideOneAtWork(net);
  await net.stopOperator(COPIED);
  await twoThatStart(net, 0);
  await twoThatStart(net, 1);
  await oneThatStoodStill(net);
  await net.restart(COPIED);
  net.report.note("one of them alone is ready again");
}
