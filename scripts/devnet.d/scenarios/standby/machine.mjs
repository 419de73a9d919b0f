// One machine of a standby group, with a clock of its own, and lines to etcd and to its peers that can be cut.
import { appendFileSync, renameSync, writeFileSync } from "node:fs";
import path from "node:path";
import { request } from "../../lib/http.mjs";
import { packageDir, range } from "../../lib/layout.mjs";
import { clockFromFile } from "../../network/faketime.mjs";
import { operatorName } from "../../network/setup/operators.mjs";
import { MEMBERS, clientPort } from "../../network/etcd.mjs";
import { PLACES } from "./plan.mjs";
/** @import { Network } from "../../network/network.mjs" */
/** @import { Standby } from "../../network/second-machine.mjs" */

export class Machine {
  /**
   * Adds `[standby]` to the configuration in the folder of `place`, and starts the lines.
   * @param {Network} net
   * @param {number} place
   * @param {string} farLibrary
   */
  constructor(net, place, farLibrary) {
    const { layout } = net;
    this.net = net;
    this.place = place;
    this.name = operatorName(place);
    this.dir = layout.operatorDir(place);
    this.config = path.join(this.dir, "capstan.toml");
    const shift = 100 * (1 + PLACES.indexOf(place));
    const [own, inward] = [layout.ports(place).tcp, shift + 10];
    const peers = { first: layout.ports(1).tcp, last: layout.ports(Math.max(...PLACES)).tcp };
    const etcd = MEMBERS.map((member) => clientPort(layout, member));
    /** @param {number} port */
    const outward = (port) => `${port + shift}:${port}`;
    for (const [line, forwards] of Object.entries({ etcd: etcd.map(outward), peers: [...range(peers).map(outward), `${own}:${own + inward}`] })) {
      const args = ["network/far/forward.mjs", "--millis", "1", ...forwards.flatMap((forward) => ["--forward", forward])];
      net.processes.start(`line-${place}-${line}`, { command: process.execPath, args, cwd: packageDir });
    }
    appendFileSync(
      this.config,
      `
[standby]
name = "machine-${place}"
etcd_urls = ${JSON.stringify(etcd.map((port) => `https://127.0.0.1:${port + shift}`))}
ca_file = "../../etcd/ca.pem"
cert_file = "../../etcd/client.pem"
key_file = "../../etcd/client.key"
`,
    );
    const clock = clockFromFile(path.join(this.dir, "clock"));
    this.env = {
      ...clock,
      LD_PRELOAD: `${clock.LD_PRELOAD} ${farLibrary}`,
      FAR_FIRST: String(peers.first),
      FAR_LAST: String(peers.last),
      FAR_OUT: String(shift),
      FAR_IN: String(inward),
    };
    this.setClock(0);
  }

  start() {
    this.net.startOperator(this.place, { env: this.env });
  }

  /** @param {NodeJS.Signals} [signal] */
  stop(signal) {
    return this.net.stopOperator(this.place, signal);
  }

  /** @param {number} seconds ahead of the true time */
  setClock(seconds) {
    const file = this.env.FAKETIME_TIMESTAMP_FILE;
    writeFileSync(`${file}.new`, `${seconds < 0 ? "" : "+"}${seconds}\n`);
    renameSync(`${file}.new`, file);
  }

  /** @returns {Promise<Standby>} */
  async standby() {
    /** @type {{ standby: Standby }} */
    const { standby } = await request(`${this.net.layout.apiUrl(this.place)}/v1/status`);
    return standby;
  }
}
