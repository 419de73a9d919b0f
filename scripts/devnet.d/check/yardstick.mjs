// What the bare steps of a vote cost on this machine while it is checked. Latency is judged by it, so that a slow or busy machine is held to what it can do.
// As many processes as there are operators take each step at once: a single short step would miss how long they wait for a core.
import { spawn } from "node:child_process";
import { once } from "node:events";
import net from "node:net";
import path from "node:path";
import { OPERATORS, packageDir } from "../lib/layout.mjs";
/** @import { Network } from "../judge/network.mjs" */

export const STEPS = /** @type {const} */ (["proposal", "prepare", "commit", "signing", "verification"]);

/**
 * Measures once in every slot until it is stopped. It starts at the head event, as the operators do: the beacon node and other validator
 * clients are busiest then, so a measurement at another moment would meet less load than the votes.
 */
export class Yardstick {
  /**
   * How long all steps took together.
   * @type {{ slot: number, micros: number }[]}
   */
  samples = [];
  /** @type {net.Socket[]} */
  #standIns = [];
  #isMeasuring = false;
  #stopped = new AbortController();

  /** @param {Network} network */
  async start(network) {
    const server = net.createServer({ noDelay: true }).listen(0, "127.0.0.1").unref();
    await once(server, "listening");
    const { port } = /** @type {net.AddressInfo} */ (server.address());
    for (const operator of OPERATORS) {
      const args = [path.join(packageDir, "check", "stand-in.mjs"), String(port), path.join(network.layout.dir, `yardstick-${operator}`)];
      // Detached like the operators: Linux shares the cores out by session.
      spawn(process.execPath, args, { detached: true, stdio: ["ignore", "ignore", "inherit"] }).once("exit", () => this.stop());
      const [socket] = await once(server, "connection", { signal: this.#stopped.signal });
      this.#standIns.push(socket.on("error", () => this.stop()));
    }
    server.close();
    network.beacon.followEvents(["head"], ({ data }) => this.#onHead(Number(JSON.parse(data).slot)), this.#stopped.signal).catch(() => this.stop());
  }

  /** @param {number} slot */
  #onHead(slot) {
    if (this.#isMeasuring || slot <= (this.samples.at(-1)?.slot ?? -1)) return;
    this.#measure(slot).catch(() => this.stop());
  }

  /** @param {number} slot */
  async #measure(slot) {
    const { signal } = this.#stopped;
    this.#isMeasuring = true;
    const begun = performance.now();
    for (const step of STEPS.keys()) {
      for (const socket of this.#standIns) socket.write(Buffer.of(step));
      await Promise.all(this.#standIns.map((socket) => once(socket, "data", { signal })));
    }
    this.samples.push({ slot, micros: (performance.now() - begun) * 1000 });
    this.#isMeasuring = false;
  }

  /** False once a stand-in has died or the head events have ended: the samples then cover only a part of the check. */
  get isRunning() {
    return !this.#stopped.signal.aborted;
  }

  stop() {
    this.#stopped.abort();
    for (const socket of this.#standIns) socket.destroy();
  }
}
