// Namespaces and the cables between them. Names carry the id of this process, so that runs do not meet.
import { execFileSync, spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { OPERATORS, guestAddress, hostAddress, peerAddress } from "./plan.mjs";

/** @param {...string} args */
const ip = (...args) => execFileSync("ip", args, { stdio: ["ignore", "pipe", "pipe"] });

export class Namespaces {
  /** @param {number} run */
  constructor(run) {
    this.run = run;
    this.chain = `cap${run}-chain`;
    /** Devices of the switch: this and the operator's number. At most 15 characters in all. */
    this.devicePrefix = `cs${run % 100000}n`;
  }

  /** @param {number} operator */
  of(operator) {
    return `cap${this.run}-${operator}`;
  }

  all() {
    return [this.chain, ...OPERATORS.map((operator) => this.of(operator))];
  }

  /** Namespaces, and from each operator a cable to the chain. */
  create() {
    for (const name of this.all()) {
      ip("netns", "add", name);
      ip("-n", name, "link", "set", "lo", "up");
    }
    for (const operator of OPERATORS) {
      const [host, guest] = [`veth${operator}`, "chain"];
      ip("-n", this.chain, "link", "add", host, "type", "veth", "peer", "name", guest, "netns", this.of(operator));
      ip("-n", this.chain, "addr", "add", `${hostAddress(operator)}/30`, "dev", host);
      ip("-n", this.of(operator), "addr", "add", `${guestAddress(operator)}/30`, "dev", guest);
      ip("-n", this.chain, "link", "set", host, "up");
      ip("-n", this.of(operator), "link", "set", guest, "up");
    }
  }

  /** Gives every operator its end of the switch, which must run. */
  plugIn() {
    for (const operator of OPERATORS) {
      const device = `${this.devicePrefix}${operator}`;
      ip("-n", this.chain, "link", "set", device, "netns", this.of(operator));
      ip("-n", this.of(operator), "addr", "add", `${peerAddress(operator)}/16`, "dev", device);
      ip("-n", this.of(operator), "link", "set", device, "mtu", "1500", "up");
    }
  }

  remove() {
    for (const name of this.all()) {
      try {
        ip("netns", "del", name);
      } catch {
        // it was not made
      }
    }
  }
}

/**
 * The command that runs `command` in the namespace `name`; it becomes `command` itself, with the same process id.
 * @param {string} name
 * @param {string} command
 * @param {string[]} args
 */
export const within = (name, command, args) => ({ command: "ip", args: ["netns", "exec", name, command, ...args] });

/** Throws where they cannot be made. */
export function needsNamespaces() {
  if (process.platform !== "linux" || process.getuid?.() !== 0) throw new Error("this takes root on Linux: it makes network namespaces");
  if (!existsSync("/dev/net/tun")) throw new Error("there is no /dev/net/tun: load the module tun");
  if (spawnSync("ip", ["-V"]).error) throw new Error("there is no program ip: scripts/setup installs it (Debian: iproute2)");
}
