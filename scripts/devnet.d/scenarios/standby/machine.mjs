// One machine of a standby group, with a clock of its own, and lines to etcd and to its peers that can be cut.
import { appendFileSync, copyFileSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import path from "node:path";
import { request } from "../../lib/http.mjs";
import { packageDir, range } from "../../lib/layout.mjs";
import { clockFromFile } from "../../network/faketime.mjs";
import { operatorName } from "../../network/setup/operators.mjs";
import { MEMBERS, clientPort } from "./etcd.mjs";
import { PLACES } from "./plan.mjs";
/** @import { Network } from "../../network/network.mjs" */

/** @typedef {{ is_active: boolean, is_eligible: boolean, fencing_number: number | null, fenced: number, machines: { name: string, not_eligible_codes: string[] }[] }} Standby */

/**
 * A folder with the operator's key and configuration, and nothing else.
 * @param {Network} net
 * @param {number} operator
 * @param {number} place
 */
export function newFolder({ layout }, operator, place) {
  const [from, to] = [layout.operatorDir(operator), layout.operatorDir(place)];
  mkdirSync(to, { mode: 0o700 });
  for (const file of ["operator.json", "operator.pass"]) copyFileSync(path.join(from, file), path.join(to, file));
  const moved = readFileSync(path.join(from, "capstan.toml"), "utf8").replace(/(?<=port = )\d+/g, (port) => String(Number(port) + place - operator));
  writeFileSync(path.join(to, "capstan.toml"), moved);
}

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
