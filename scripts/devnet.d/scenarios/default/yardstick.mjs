// What the bare steps of a vote cost on this machine. Latency is judged by it, so that a slow machine is held to what it can do.
// It is measured while no operator runs: beside them, a slower node would make a slower yardstick.
// As many processes as there are operators take each step at once: a single short step would miss how long they wait for a core.
import { spawn } from "node:child_process";
import { once } from "node:events";
import net from "node:net";
import path from "node:path";
import { request } from "../../lib/http.mjs";
import { OPERATORS, packageDir } from "../../lib/layout.mjs";
import { inWindow } from "../../lib/window.mjs";
/** @import { Window } from "../../lib/types.mjs" */
/** @import { Network } from "../../network/network.mjs" */

export const STEPS = /** @type {const} */ (["proposal", "prepare", "commit", "signing", "verification"]);

/**
 * Measures once in each slot of a window. It starts at the head event, as the operators do: the beacon node and other validator
 * clients are busiest then, so a measurement at another moment would meet less load than the votes.
 */
export class Yardstick {
  /**
   * How long the beacon node's answer and all steps took together.
   * @type {{ slot: number, micros: number }[]}
   */
  samples = [];
  /** @type {net.Socket[]} */
  #standIns = [];
  #isMeasuring = false;
  #stopped = new AbortController();

  /**
   * Starts the stand-ins, which can take several slots on a busy machine.
   * @param {Network} network
   */
  async start(network) {
    const server = net.createServer({ noDelay: true }).listen(0, "127.0.0.1").unref();
    await once(server, "listening");
    const { port } = /** @type {net.AddressInfo} */ (server.address());
    for (const operator of OPERATORS) {
      const args = [path.join(packageDir, "scenarios/default/stand-in.mjs"), String(port), path.join(network.layout.dir, `yardstick-${operator}`)];
      // Detached like the operators: Linux shares the cores out by session.
      spawn(process.execPath, args, { detached: true, stdio: ["ignore", "ignore", "inherit"] }).once("exit", () => this.stop());
      const [socket] = await once(server, "connection", { signal: this.#stopped.signal });
      this.#standIns.push(socket.on("error", () => this.stop()));
    }
    server.close();
    // Code that runs for the first time is slow, which would flatter the operators.
    await this.#takeSteps();
  }

  /**
   * @param {Network} network
   * @param {Window} window slots in which no operator runs
   */
  measureIn(network, window) {
    /** @param {number} slot */
    const onHead = (slot) => {
      if (this.#isMeasuring || !inWindow(window, slot) || slot <= (this.samples.at(-1)?.slot ?? -1)) return;
      this.#measure(network.layout.beaconUrl, slot).catch(() => this.stop());
    };
    network.beacon.followEvents(["head"], ({ data }) => onHead(Number(JSON.parse(data).slot)), this.#stopped.signal).catch(() => this.stop());
  }

  /**
   * @param {string} beaconUrl
   * @param {number} slot
   */
  async #measure(beaconUrl, slot) {
    this.#isMeasuring = true;
    const begun = performance.now();
    // Consensus waits for one answer, the leader's.
    await request(`${beaconUrl}/eth/v1/validator/attestation_data?slot=${slot}&committee_index=0`);
    await this.#takeSteps();
    this.samples.push({ slot, micros: (performance.now() - begun) * 1000 });
    this.#isMeasuring = false;
  }

  async #takeSteps() {
    const { signal } = this.#stopped;
    signal.throwIfAborted();
    for (const step of STEPS.keys()) {
      for (const socket of this.#standIns) socket.write(Buffer.of(step));
      await Promise.all(this.#standIns.map((socket) => once(socket, "data", { signal })));
    }
  }

  /** Ends the stand-ins. A measurement that is under way gives no sample. */
  stop() {
    this.#stopped.abort();
    for (const socket of this.#standIns) socket.destroy();
  }
}
