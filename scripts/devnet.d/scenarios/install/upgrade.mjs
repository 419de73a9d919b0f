// From the previous release's Debian package to this one, by the changelog's steps. That release gets a copy
// of its own example configuration, and only its own commands: ours cannot read its status.
import { cpSync } from "node:fs";
import path from "node:path";
import { claimNoSlashableVotes } from "../../judge/safety.mjs";
import { messageOf } from "../../lib/errors.mjs";
import { request } from "../../lib/http.mjs";
import { MOVER, bootnode, claimAtWork } from "../../judge/installed.mjs";
import { CONFIG, INSTALL, capstan, claimDrained, configure } from "./debian.mjs";
import { run } from "../../network/debian/machine.mjs";
import { awaitDutyFile, awaitRecords, claimBackupRestores, claimRecordsKept } from "./kept.mjs";
import { PREVIOUS } from "./previous.mjs";
/** @import { Network } from "../../network/network.mjs" */
/** @import { Machine } from "../../network/debian/machine.mjs" */

const EXAMPLE = "/usr/share/capstan/capstan.toml";
const BACKUP = "/var/backups/capstan/previous.tar";
/** Lines of the previous release, and what the changelog has in their place. */
const RENAMED = {
  "second_copy = true": "detect_duplicate_instance = true",
  "slashing_brake = true": 'slashing_brake_release = "manual"',
};
/** What the package tells the operator to run once the configuration is mended. */
const GO_ON = "sudo dpkg --configure capstan";
const SHOW_HISTORY = "sudo -u capstan capstan history show --data-dir /var/lib/capstan --json";

// A loopback URL counts as mev-boost's, so one entry needs both steps. Before Gloas nobody connects to it.
const bareBuilder = (/** @type {Network} */ { layout }) => `"${layout.relayUrl}"`;
const AUTH_DATA = `0x${Buffer.from("relay.example").toString("hex")}`;
const wholeBuilder = (/** @type {Network} */ net) => `{ url = ${bareBuilder(net)}, auth_data = "${AUTH_DATA}", max_execution_payment_gwei = "18446744073709551615" }`;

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
    '# listen = "0.0.0.0"': 'listen = "127.0.0.1"\nexternal_address = "127.0.0.1"',
    "# tcp_port = 13001": `tcp_port = ${tcp}`,
    "# udp_port = 12001": `udp_port = ${udp}`,
    "# bootnodes = []": `bootnodes = [${bootnode(net)}]`,
    "# port = 16000": `port = ${api}`,
    // The settings that the changelog has steps for.
    "# builders = []": `builders = [${bareBuilder(net)}]`,
    "# second_copy = true": "second_copy = true",
    "# slashing_brake = false": "slashing_brake = true",
  });
  await machine.shell("sudo chown -R capstan: /etc/capstan", "sudo systemctl enable --now capstan");
}

/**
 * The package must fail, name these settings and the way on, and leave the node alone.
 * @param {Network} net
 * @param {Machine} machine
 * @param {string} command
 * @param {string[]} settings
 */
async function claimRefusal({ report }, machine, command, settings) {
  const before = await machine.unit("MainPID");
  const told = await machine.shell(command).then(() => "nothing was refused", messageOf);
  const after = await machine.unit("MainPID");
  const isTold = [...settings, GO_ON].every((words) => told.includes(words));
  const cause = told.split("\n").find((line) => line.includes(settings[0]));
  report.check(`the package names ${settings.join(" and ")}, and the way on`, isTold, isTold && cause ? cause.trim() : told);
  report.check("the node goes on meanwhile", before !== "0" && after === before, `process ${before}, then ${after}`);
}

/**
 * Installs this release, and takes the changelog's steps as the package asks for them. Returns the epoch in
 * which the node was restarted, or an earlier one.
 * @param {Network} net
 * @param {Machine} machine
 */
async function upgrade(net, machine) {
  const old = await machine.unit("InvocationID");
  await claimRefusal(net, machine, INSTALL, ["safety.second_copy", "safety.slashing_brake"]);
  configure(machine, RENAMED);
  // The entries of builders are judged only once every setting is known.
  await claimRefusal(net, machine, GO_ON, ["max_execution_payment_gwei", "auth_data"]);
  configure(machine, { [bareBuilder(net)]: wholeBuilder(net) });
  const epoch = net.epoch;
  await machine.shell(GO_ON);
  await claimDrained(net, machine, old, "this release drains the previous one");
  return epoch;
}

/**
 * The slashing brake, as either release shows it.
 * @param {Network} net
 */
async function brakeOf({ layout }) {
  /** @type {{ safety: { brake: { is_on?: boolean, release?: string } } }} */
  const { safety } = await request(`${layout.apiUrl(MOVER)}/v1/status`);
  return safety.brake;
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
  // First, because its new shares wait for their doppelganger check meanwhile.
  const filedSlots = await awaitDutyFile(net, machine);
  await claimWorksWith(net, machine, PREVIOUS);
  const records = await awaitRecords(net);
  const { is_on: wasOn } = await brakeOf(net);
  await machine.shell(capstan(`backup --out ${BACKUP}`));

  net.report.section("the upgrade");
  const upgradeEpoch = await upgrade(net, machine);
  await claimWorksWith(net, machine, net.program);
  const { release } = await brakeOf(net);
  net.report.check("the slashing brake still waits for its release", wasOn === true && release === "manual", `is_on ${wasOn}, then release ${release}`);
  await claimRecordsKept(net, records);
  await claimBackupRestores(net, machine, BACKUP, filedSlots);
  await claimHistoryKept(net, machine, upgradeEpoch);
}
