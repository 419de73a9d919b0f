// The two machines of one operator.
import { randomInt } from "node:crypto";
import { ledgerRows } from "../../lib/ledger.mjs";
import { sleep, waitFor } from "../../lib/wait.mjs";
import { slotsOf } from "../../lib/window.mjs";
import { newFolder } from "../../network/second-machine.mjs";
import { Machine } from "./machine.mjs";
import { placesOf } from "./plan.mjs";
/** @import { Window } from "../../lib/types.mjs" */
/** @import { Network } from "../../network/network.mjs" */

export class Group {
  /**
   * Configures the machines and starts their lines. The operator must be stopped.
   * @param {Network} net
   * @param {number} operator
   * @param {string} farLibrary
   */
  constructor(net, operator, farLibrary) {
    this.net = net;
    this.operator = operator;
    newFolder(net, operator, placesOf(operator)[1]);
    this.machines = placesOf(operator).map((place) => new Machine(net, place, farLibrary));
  }

  /** Runs `standby init` on the machine that has signed so far. */
  found() {
    return waitFor("new group", () => this.net.capstan.json("standby", "init", "--config", this.machines[0].config), { deadlineMillis: 20_000 });
  }

  /** The active machine, once both have been eligible for a slot. */
  settled() {
    let since = Date.now();
    const look = async () => {
      const all = await Promise.all(this.machines.map((machine) => machine.standby().catch(() => null)));
      const active = this.machines.filter((_machine, at) => all[at]?.is_active);
      if (active.length !== 1 || !all.every((one) => one?.is_eligible)) since = Date.now();
      return Date.now() - since >= this.net.slotMillis && active[0];
    };
    return waitFor(`group of eligible machines of operator ${this.operator}`, look, { deadlineMillis: 120_000 });
  }

  /** Restarts the active machine at a random moment. */
  async restartActive() {
    const active = await this.settled();
    await sleep(randomInt(this.net.slotMillis));
    await active.stop();
    active.start();
  }

  /**
   * The slots with votes in the ledgers of both machines. The wire cannot tell: gossip shows two equal messages as one.
   * @param {Window} window
   */
  async slotsOfBoth(window) {
    const ledgers = await Promise.all(this.machines.map(({ place }) => ledgerRows(this.net.layout, place, window)));
    return [...slotsOf(window)].filter((slot) => ledgers.every((rows) => rows.some((row) => row.slot === slot && ["attester", "sync_committee"].includes(row.role))));
  }
}
