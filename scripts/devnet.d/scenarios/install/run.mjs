// The scenario `install`: what scripts/package makes, used as the handbook says. One operator moves from the Go node's files to the Debian package,
// to another installation and to the image, and then from the previous release to this one.
import { cpSync, mkdirSync, rmSync } from "node:fs";
import path from "node:path";
import { repository } from "../../lib/layout.mjs";
import { blocks } from "../../lib/pages.mjs";
import { CLUSTER } from "../../lib/plans.mjs";
import { runPackage } from "./debian.mjs";
import { runImage } from "./image.mjs";
import { Machine, run } from "../../network/debian/machine.mjs";
import { packPrevious } from "./previous.mjs";
import { runUpgrade } from "./upgrade.mjs";
/** @import { Plan } from "../../lib/types.mjs" */
/** @import { Network } from "../../network/network.mjs" */

/**
 * The genesis of `up`, which the earlier release's data is bound to. It has no Gloas, and so no Glamsterdam:
 * the previous release would refuse a network file with that fork or with `genesis_time`.
 * The cluster is small, so that a drain finds slots without its proposals.
 * @satisfies {Plan}
 */
export const INSTALL = { ...CLUSTER, name: "install", helper: { first: 24, last: 255 }, clusters: [{ account: 7, operators: [1, 2, 3, 4], first: 0, last: 23 }], forks: { fulu: 0 }, isTimed: false };

const packing = (/** @type {Network} */ { program }) => [path.join(repository, "scripts/package"), "--binary", program, "--out"];

/**
 * A new machine, with the previous release's package in `previous`.
 * @param {Network} net
 */
async function newMachine(net) {
  net.report.section("packages");
  rmSync(net.layout.path("install"), { recursive: true, force: true });
  mkdirSync(net.layout.path("install"), { mode: 0o700 });
  const machine = new Machine(net);
  await machine.create();
  await packPrevious(machine.path("previous"));
  return machine;
}

/**
 * Makes the machine and the packages before the chain needs the processor.
 * @param {Network} net
 */
export async function beforeInstall(net) {
  const { layout, report } = net;
  const [machine, pack] = [await newMachine(net), packing(net)];
  const sums = await run(...pack, layout.path("install", "first"));
  report.check("two runs give the same bytes", sums === (await run(...pack, layout.path("install", "second"))), sums.replace(/\w{56} /g, "").replaceAll("\n", ", "));
  cpSync(process.env.CAPSTAN_INSTALL_FILES ?? layout.path("install", "first"), machine.path("."), { recursive: true });
  await run("env", `SOURCE_DATE_EPOCH=${Math.floor(Date.now() / 1000)}`, ...pack, machine.path("next"), "deb");
}

/** @param {Network} net */
export async function runInstall(net) {
  const machine = new Machine(net);
  await machine.boot();
  await runPackage(net, machine);
  await machine.shell(...blocks("INSTALL.md", "The archive"), "/usr/local/bin/capstan --version");
  await runImage(net, machine.path(await machine.shell("ls capstan-*-image.tar")), machine.path("."));
  await machine.shell("sudo rm -rf /usr/local/bin/capstan /etc/capstan /var/lib/capstan");
  await runUpgrade(net, machine);
}

/** The upgrade alone. */
export const INSTALL_IN_SHORT = {
  plan: INSTALL,
  before: async (/** @type {Network} */ net) => run(...packing(net), (await newMachine(net)).path("."), "deb"),
  async run(/** @type {Network} */ net) {
    const machine = new Machine(net);
    await machine.boot();
    await runUpgrade(net, machine);
  },
};
