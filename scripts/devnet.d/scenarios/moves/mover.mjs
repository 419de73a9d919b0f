// `capstan validator move`, killed at one point after the other and run again each time. It reaches the execution client through a relay, so that
// a kill falls exactly before a transaction is sent, or between that and its block.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { appendFileSync } from "node:fs";
import http from "node:http";
import { createInterface } from "node:readline";
import { senderArgs } from "../../lib/capstan.mjs";
import { messageOf } from "../../lib/errors.mjs";
import { bodyOf, listen, request, rpc } from "../../lib/http.mjs";
import { SLOTS_PER_EPOCH } from "../../lib/layout.mjs";
/** @import { ChildProcess } from "node:child_process" */
/** @import { Network } from "../../network/network.mjs" */

/**
 * Where a run is killed: so many slots after it has named the step, when it hands over the step's transaction (`unsent`), or when that is in the
 * pool (`pending`).
 * @typedef {{ step: "checking" | "removing" | "waiting" | "registering", at: number | "unsent" | "pending" }} Point
 */

const RUN_DEADLINE_EPOCHS = 8;

/** Has the execution chain make a block a slot, as the command expects, and none while any mover holds it. */
export class Brake {
  #holders = 0;
  /** @type {Promise<unknown>} */
  #changed = Promise.resolve();

  /** @param {Network} net */
  constructor({ layout, state }) {
    this.url = layout.executionUrl;
    this.seconds = state.secondsPerSlot;
  }

  start() {
    return rpc(this.url, "evm_setIntervalMining", [this.seconds]);
  }

  /** @param {() => Promise<unknown>} change */
  #inTurn(change) {
    this.#changed = this.#changed.then(change);
    return this.#changed;
  }

  hold() {
    return this.#inTurn(async () => ++this.#holders === 1 && rpc(this.url, "evm_setIntervalMining", [0]));
  }

  release() {
    return this.#inTurn(async () => {
      if (--this.#holders > 0) return;
      await rpc(this.url, "evm_mine");
      await this.start();
    });
  }
}

export class Mover {
  /** @type {{ child: ChildProcess, step?: string } | undefined} */
  #run;
  #isHolding = false;
  /** @type {(() => void) | undefined} */
  #onWaiting;
  /** Resolves when a run has begun to wait. */
  waiting = new Promise((resolve) => (this.#onWaiting = () => resolve(undefined)));
  /**
   * The slot in which a run first named each step.
   * @type {Record<string, number | undefined>}
   */
  began = {};
  /** How many transactions reached the execution client. */
  sent = 0;

  /**
   * @param {Network} net
   * @param {{ name: string, account: number, args: string[], points: Point[], brake: Brake }} order `name` is that of its log
   */
  constructor(net, { name, account, args, points, brake }) {
    this.net = net;
    this.name = name;
    this.account = account;
    this.args = args;
    this.brake = brake;
    this.points = points;
    /** The points at which no run was killed yet. */
    this.ahead = [...points];
  }

  /** Runs the command until a run ends by itself; returns its exit code. */
  async finish() {
    const relay = http.createServer((incoming, response) => {
      this.#relay(incoming).then(
        (answer) => response.setHeader("content-type", "application/json").end(JSON.stringify(answer)),
        (error) => response.writeHead(502).end(messageOf(error)),
      );
    });
    const executionUrl = await listen(relay);
    try {
      for (;;) {
        const before = this.ahead.length;
        const code = await this.#runOnce(executionUrl);
        if (this.ahead.length === before) return code;
      }
    } finally {
      relay.close();
      await this.#release();
    }
  }

  /** @param {string} text */
  #log(text) {
    appendFileSync(this.net.layout.log(`move-${this.name}`), `slot ${((Date.now() - this.net.genesisMillis) / this.net.slotMillis).toFixed(1)}  ${text}\n`);
  }

  /**
   * @param {string} executionUrl
   * @returns {Promise<number | string>} the exit code, or the signal that ended it
   */
  async #runOnce(executionUrl) {
    const { layout, program, slotMillis } = this.net;
    // Lodestar forgets the epoch before a removal once that is final. A run that got as far as the registration has checked that epoch.
    const checked = this.began.registering === undefined ? [] : ["--trust-removal"];
    const args = ["validator", "move", ...this.args, ...checked, "--beacon-url", layout.beaconUrl, ...senderArgs({ ...layout.sender(this.account), executionUrl })];
    const child = spawn(program, args, { stdio: ["ignore", "pipe", "pipe"], timeout: RUN_DEADLINE_EPOCHS * SLOTS_PER_EPOCH * slotMillis });
    /** @type {{ child: ChildProcess, step?: string }} */
    const run = { child };
    this.#run = run;
    this.#log("-- started");
    /** @type {NodeJS.Timeout | undefined} */
    let timer;
    createInterface(child.stdout).on("line", (line) => this.#log(line));
    createInterface(child.stderr).on("line", (line) => {
      this.#log(line);
      const [, step] = /^step: (\w+)/.exec(line) ?? [];
      if (step === undefined || step === run.step || child.killed) return;
      run.step = step;
      this.began[step] ??= this.net.slot;
      clearTimeout(timer);
      if (step === "waiting") this.#onWaiting?.();
      const at = this.#due();
      if (at === 0) this.#kill();
      else if (typeof at === "number") timer = setTimeout(() => this.#kill(), at * slotMillis);
    });
    const [code, signal] = await once(child, "close");
    clearTimeout(timer);
    this.#log(`-- ended with ${code ?? signal}`);
    return code ?? signal;
  }

  /** When the run is to be killed in the step that it is in, if at all. */
  #due() {
    const next = this.ahead.at(0);
    return next?.step === this.#run?.step ? next?.at : undefined;
  }

  #kill() {
    if (this.#run?.child.kill("SIGKILL")) this.#log(`-- killed at ${JSON.stringify(this.ahead.shift())}`);
  }

  /** @param {AsyncIterable<Buffer>} incoming */
  async #relay(incoming) {
    const run = this.#run;
    const body = (await bodyOf(incoming)).toString("utf8");
    const isSending = body.includes('"eth_sendRawTransaction"');
    const at = isSending ? this.#due() : undefined;
    if (at === "unsent") this.#kill();
    if (run?.child.killed) return null;
    if (at === "pending") await this.#hold();
    /** @type {unknown} */
    const answer = await request(this.net.layout.executionUrl, { method: "POST", body });
    if (isSending) this.sent += 1;
    if (at === "pending") {
      this.#kill();
      // A run that does not look for pending transactions must not stop the chain.
      this.#releaseAfter(2);
    } else if (this.#isHolding && body.includes('"eth_getTransactionCount"') && body.includes('"pending"')) this.#releaseAfter(1 / 3);
    return answer;
  }

  async #hold() {
    this.#isHolding = true;
    await this.brake.hold();
  }

  /**
   * The transaction of a killed run stays in the pool until the next run has seen it there.
   * @param {number} slots
   */
  #releaseAfter(slots) {
    setTimeout(() => void this.#release().catch((error) => this.#log(messageOf(error))), slots * this.net.slotMillis);
  }

  async #release() {
    if (!this.#isHolding) return;
    this.#isHolding = false;
    await this.brake.release();
  }
}
