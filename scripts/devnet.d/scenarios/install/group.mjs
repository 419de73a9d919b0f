// An operator on two machines, whose programs change.
import { readFileSync, writeFileSync } from "node:fs";
import { Capstan } from "../../lib/capstan.mjs";
import { request } from "../../lib/http.mjs";
import { waitFor } from "../../lib/wait.mjs";
import { startOperator } from "../../network/setup/operators.mjs";
import { MEMBERS, clientPort } from "../../network/etcd.mjs";
import { newFolder } from "../../network/second-machine.mjs";
/** @import { Network } from "../../network/network.mjs" */
/** @import { Standby } from "../../network/second-machine.mjs" */

/** The operator's own place, and one that no operator has. */
export const PLACES = [3, 6];
const [FIRST, SECOND] = PLACES;

export class Group {
  #net;
  /** The configuration of each place without `[standby]`. */
  #alone;

  /** @param {Network} net */
  constructor(net) {
    this.#net = net;
    newFolder(net, FIRST, SECOND);
    this.#alone = PLACES.map((place) => readFileSync(net.layout.configFile(place), "utf8"));
  }

  /**
   * As in STANDBY.md, from the first machine, which runs alone.
   * @param {string} program
   */
  async setUp(program) {
    const { layout, processes } = this.#net;
    const urls = JSON.stringify(MEMBERS.map((member) => `https://127.0.0.1:${clientPort(layout, member)}`));
    const files = 'ca_file = "../../etcd/ca.pem"\ncert_file = "../../etcd/client.pem"\nkey_file = "../../etcd/client.key"';
    for (const [at, place] of PLACES.entries()) writeFileSync(layout.configFile(place), `${this.#alone[at]}\n[standby]\nname = "machine-${place}"\netcd_urls = ${urls}\n${files}\n`);
    await this.#net.stopOperator(FIRST);
    await waitFor("new group", () => new Capstan(program).json("standby", "init", "--config", layout.configFile(FIRST)));
    startOperator(layout, processes, program, FIRST);
    await waitFor("active first machine", async () => (await this.#standby(FIRST)).is_active);
    startOperator(layout, processes, program, SECOND);
    await this.#settled();
  }

  /**
   * Changes the release one machine at a time. The standby goes first, so that each release takes over from the other.
   * @param {string} program
   */
  async changeTo(program) {
    for (const place of await this.#settled()) {
      await this.#net.stopOperator(place);
      startOperator(this.#net.layout, this.#net.processes, program, place);
      await this.#settled();
    }
  }

  /** @param {number} place */
  async #standby(place) {
    /** @type {{ standby: Standby }} */
    const { standby } = await request(`${this.#net.layout.apiUrl(place)}/v1/status`);
    return standby;
  }

  /** The standby's place, then the active machine's, once both are eligible. */
  #settled() {
    const look = async () => {
      const [first, second] = await Promise.all(PLACES.map((place) => this.#standby(place)));
      return first.is_eligible && second.is_eligible && first.is_active !== second.is_active && (first.is_active ? [SECOND, FIRST] : PLACES);
    };
    return waitFor("group of two eligible machines", look, { deadlineMillis: 120_000, everyMillis: 500 });
  }
}
