// From the previous release's Debian package to this one, with a copy of its example configuration and the changelog's step.
import { cpSync } from "node:fs";
import path from "node:path";
import { claimNoSlashableVotes } from "../../judge/safety.mjs";
import { messageOf } from "../../lib/errors.mjs";
import { MOVER, bootnode, claimAtWork } from "../../judge/installed.mjs";
import { CONFIG, INSTALL, configure } from "./debian.mjs";
import { run } from "../../network/debian/machine.mjs";
import { awaitRecords, claimRecordsKept } from "./kept.mjs";
import { PREVIOUS } from "./previous.mjs";
/** @import { Network } from "../../network/network.mjs" */
/** @import { Machine } from "../../network/debian/machine.mjs" */

const EXAMPLE = "/usr/share/capstan/capstan.toml";
const REMOVED_SETTING = "plain_blst = false\n";
/** What the package tells the operator to run once the configuration is mended. */
const GO_ON = "sudo dpkg --configure capstan";
const SHOW_HISTORY = "sudo -u capstan capstan history show --data-dir /var/lib/capstan --json";

/**
 * @param {Network} net
 * @param {Machine} machine
 * @param {string} program
 */
async function claimWorksWith(net, machine, program) {
  await claimAtWork(net, "the duties are done");
  const running = await machine.shell(`sudo /proc/${await machine.unit("MainPID")}/exe --version`);
  const restarts = await machine.unit("NRestarts");
  net.report.check("the unit runs that release, and has not crashed", running === (await run(program, "--version")) && restarts === "0", `${running}, ${restarts} restarts`);
}

/**
 * @param {Network} net
 * @param {Machine} machine
 */
async function installPrevious(net, machine) {
  const { layout } = net;
  const { tcp, udp, api } = layout.ports(MOVER);
  await net.stopOperator(MOVER);
  await machine.shell("cd previous", INSTALL, `sudo cp ${EXAMPLE} ${CONFIG}`);
  for (const name of ["operator.json", "operator.pass"]) cpSync(path.join(layout.operatorDir(MOVER), name), machine.path(`/etc/capstan/${name}`));
  configure(machine, {
    'name = "hoodi"': 'file = "/srv/network.toml"',
    "http://127.0.0.1:8545": layout.executionUrl,
    "http://127.0.0.1:5052": layout.beaconUrl,
    'listen = "0.0.0.0"': 'listen = "127.0.0.1"\nexternal_address = "127.0.0.1"',
    "tcp_port = 13001": `tcp_port = ${tcp}`,
    "udp_port = 12001": `udp_port = ${udp}`,
    "bootnodes = []": `bootnodes = [${bootnode(net)}]`,
    "port = 16000": `port = ${api}`,
  });
  await machine.shell("sudo chown -R capstan: /etc/capstan", "sudo systemctl enable --now capstan");
}

/**
 * @param {Network} net
 * @param {Machine} machine
 */
async function claimRefusal({ report }, machine) {
  const before = await machine.unit("MainPID");
  const told = await machine.shell(INSTALL).catch(messageOf);
  const after = await machine.unit("MainPID");
  const cause = /safety\.plain_blst.*/.exec(told);
  report.check("the package names a setting that is gone, and the way on", cause !== null && told.includes(GO_ON), cause?.[0] ?? told);
  report.check("the node goes on meanwhile", before !== "0" && after === before, `process ${before}, then ${after}`);
}

/**
 * @param {Network} net
 * @param {Machine} machine
 * @param {number} upgradeEpoch
 */
async function claimHistoryKept(net, machine, upgradeEpoch) {
  /** @type {{ slashable_pairs: number, shares: { votes: number }[] }} */
  const history = JSON.parse(await machine.shell("sudo systemctl stop capstan", SHOW_HISTORY));
  const count = history.shares.reduce((sum, { votes }) => sum + votes, 0);
  const mostSince = history.shares.length * (net.epoch - upgradeEpoch + 1);
  net.report.check("it has the slashing protection of the previous release", count > mostSince, `${count} attestations, of which at most ${mostSince} since the upgrade`);
  net.report.check("no slashable pair in the database that both releases wrote", history.slashable_pairs === 0, `${history.slashable_pairs} pairs`);
  claimNoSlashableVotes(net);
}

/**
 * Needs a machine without an installation, and leaves the mover stopped.
 * @param {Network} net
 * @param {Machine} machine
 */
export async function runUpgrade(net, machine) {
  net.report.section("the previous release");
  await installPrevious(net, machine);
  await claimWorksWith(net, machine, PREVIOUS);
  const records = await awaitRecords(net);

  net.report.section("the upgrade");
  await claimRefusal(net, machine);
  configure(machine, { [REMOVED_SETTING]: "" });
  const upgradeEpoch = net.epoch;
  await machine.shell(GO_ON);
  await claimWorksWith(net, machine, net.program);
  await claimRecordsKept(net, records);
  await claimHistoryKept(net, machine, upgradeEpoch);
}
