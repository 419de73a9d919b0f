// From the previous release's Debian package to this one, at first with a configuration that this one refuses.
import { appendFileSync, cpSync } from "node:fs";
import path from "node:path";
import { claimNoSlashableVotes } from "../../judge/safety.mjs";
import { messageOf } from "../../lib/errors.mjs";
import { MOVER, claimAtWork } from "../../judge/installed.mjs";
import { CONFIG, INSTALL, configure } from "./debian.mjs";
import { run } from "../../network/debian/machine.mjs";
import { PREVIOUS } from "./previous.mjs";
/** @import { Network } from "../../network/network.mjs" */
/** @import { Machine } from "../../network/debian/machine.mjs" */

const REMOVED_SETTING = "\n[safety]\nplain_blst = false\n";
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
  await net.stopOperator(MOVER);
  await machine.shell("cd previous", INSTALL);
  for (const name of ["capstan.toml", "operator.json", "operator.pass"]) cpSync(path.join(net.layout.operatorDir(MOVER), name), machine.path(`/etc/capstan/${name}`));
  configure(machine, { "../../": "/srv/", '"data"': '"/var/lib/capstan"', '"network.key"': '"/var/lib/capstan/network.key"' });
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
 */
async function claimNothingSlashable(net, machine) {
  /** @type {{ slashable_pairs: number, shares: { votes: number }[] }} */
  const history = JSON.parse(await machine.shell("sudo systemctl stop capstan", SHOW_HISTORY));
  const count = history.shares.reduce((sum, { votes }) => sum + votes, 0);
  net.report.check("no slashable pair in the database that both releases wrote", history.slashable_pairs === 0 && count > 0, `${count} attestations`);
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

  net.report.section("the upgrade");
  appendFileSync(machine.path(CONFIG), REMOVED_SETTING);
  await claimRefusal(net, machine);
  configure(machine, { [REMOVED_SETTING]: "" });
  await machine.shell(GO_ON);
  await claimWorksWith(net, machine, net.program);
  await claimNothingSlashable(net, machine);
}
