// The alerts of standby groups, in a real Prometheus that scrapes one group.
import path from "node:path";
import { repository } from "../../lib/layout.mjs";
import { sleep, waitFor } from "../../lib/wait.mjs";
import { Prometheus } from "../../network/prometheus.mjs";
import { MEMBERS, killMember, startMember } from "../../network/etcd.mjs";
/** @import { Group } from "./group.mjs" */
/** @import { Machine } from "./machine.mjs" */
/** @import { Wire } from "./wire.mjs" */

const PREFIX = "CapstanStandby";
/** Four takeovers of one machine are flapping. */
const FLAPPING_RESTARTS = 8;

export class Alerts {
  /** @param {Group} group */
  constructor(group) {
    const { net, machines } = group;
    this.net = net;
    this.group = group;
    const capstan = Object.fromEntries(machines.map(({ name, place }) => [name, net.layout.apiUrl(place)]));
    this.prometheus = new Prometheus(net, { ruleFiles: [path.join(repository, "deploy", "alerts.yml")], jobs: { capstan }, keepsRanges: true });
  }

  /**
   * The machines for which an alert fires; without a name, any alert of standby groups.
   * @param {string} name
   */
  async #firing(name = "") {
    return (await this.prometheus.firing()).filter(({ alertname }) => alertname.startsWith(PREFIX + name)).map(({ instance }) => instance);
  }

  /**
   * @param {string} name
   * @param {Machine[]} machines exactly those that it must fire for
   */
  async #claim(name, machines) {
    const [claim, expected] = [`${PREFIX}${name} ${machines.length > 0 ? "fires" : "ends"}`, machines.map((machine) => machine.name).join(" ")];
    const from = this.net.slot;
    await this.net.report.attempt(claim, async () => {
      await waitFor("such state of the alert", async () => (await this.#firing(name)).sort().join(" ") === expected);
      this.net.report.check(claim, true, `after ${this.net.slot - from} slots ${expected}`);
    });
  }

  async claimQuiet() {
    await this.prometheus.ready();
    const [firing, scraped] = [await this.#firing(), await this.prometheus.query("capstan_standby_active")];
    this.net.report.check("no standby alert fires after an upgrade", firing.length === 0 && scraped.length === this.group.machines.length, `${firing.length} alerts, ${scraped.length} machines scraped`);
  }

  async flapping() {
    // The faults may have moved the lease often enough.
    for (let turn = 0; turn < FLAPPING_RESTARTS && (await this.#firing("Flapping")).length === 0; turn++) await this.group.restartActive();
    const firing = await this.#firing("Flapping");
    this.net.report.check(`${PREFIX}Flapping fires`, firing.length > 0, firing.join(" "));
  }

  async noSpare() {
    const active = await this.group.settled();
    const [spare] = this.group.machines.filter((machine) => machine !== active);
    await spare.stop();
    await this.#claim("NoSpare", [active]);
    spare.start();
    await this.#claim("NoSpare", []);
  }

  /** @param {Wire} wire */
  async nobodyActive(wire) {
    const { net, group } = this;
    const majority = MEMBERS.slice(1);
    await Promise.all(majority.map((member) => killMember(net, member)));
    const from = net.slot + 1;
    await this.#claim("NobodyActive", group.machines);
    await sleep(net.slotMillis);
    const to = net.slot - 1;
    const silent = wire.slotsWithoutDuties(group.operator, { from, to }).length;
    net.report.check("without a majority of etcd no machine does duties", silent > 0 && silent === to - from + 1, `${silent} of slots ${from} to ${to} without`);
    for (const member of majority) startMember(net, member);
    await this.#claim("NobodyActive", []);
    await waitFor("duties after the return of etcd", () => wire.slotsWithoutDuties(group.operator, { from: net.slot, to: net.slot }).length === 0);
    net.report.check("the group works again when etcd is back", true, `after ${net.slot - to - 1} slots`);
  }
}
