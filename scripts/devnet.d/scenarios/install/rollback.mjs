// From the previous release to this one, back by deploy/manual/UPGRADING.md, and forward again. The mover has the Debian package, another operator a remote
// signer, and a third a standby group. Each claim stops the fourth, so its attestations need all three.
import { appendFileSync, cpSync } from "node:fs";
import path from "node:path";
import { claimNoSlashableVotes } from "../../judge/safety.mjs";
import { messageOf } from "../../lib/errors.mjs";
import { blocks } from "../../lib/pages.mjs";
import { startOperator } from "../../network/setup/operators.mjs";
import { SignerMachine } from "../../network/signer-machine.mjs";
import { startEtcd } from "../../network/etcd.mjs";
import { MOVER, claimAtWork } from "../../judge/installed.mjs";
import { CONFIG, INSTALL, capstan, configure } from "./debian.mjs";
import { Group, PLACES } from "./group.mjs";
import { run } from "../../network/debian/machine.mjs";
import { PREVIOUS } from "./previous.mjs";
/** @import { Network } from "../../network/network.mjs" */
/** @import { Machine } from "../../network/debian/machine.mjs" */

const WITH_SIGNER = 1;
/** A setting that the previous release does not know. */
const NEW_SETTING = `[[proposals.owners]]\nowner = "0x${"11".repeat(20)}"\nbuilder_boost_factor = 0`;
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
async function followPage({ report }, machine) {
  const step = (/** @type {string} */ heading) => machine.shell("cd previous", ...blocks("UPGRADING.md", heading));
  const status = await step("1. Check what you would lose");
  report.check("the status shows no reason to stay", !/another branch/.test(status), status.split("\n")[0]);
  await step("2. Stop the node");
  const watermarks = async () => JSON.stringify(JSON.parse(await machine.shell(SHOW_HISTORY)).shares, ["share", "source", "target", "slot", "votes"]);
  const signed = await watermarks();
  await step("3. Install the previous release");
  report.check("the previous release knows all that this one has signed", signed === (await watermarks()) && /"votes":[1-9]/.test(signed), `${JSON.parse(signed).length} shares`);
  const refusal = await step("5. Start").catch(messageOf);
  const isNamed = refusal.includes("ended with 2") && refusal.includes("proposals.owners");
  report.check("a forgotten setting is named, and nothing starts", isNamed && (await machine.unit("MainPID")) === "0", /error: .*/.exec(refusal)?.[0] ?? refusal);
  configure(machine, { [NEW_SETTING]: "" });
  await step("5. Start");
}

/**
 * @param {Network} net
 * @param {Machine} machine
 * @param {SignerMachine} signer
 */
async function claimNothingSlashable(net, machine, signer) {
  const places = [WITH_SIGNER, ...PLACES];
  await Promise.all([machine.shell("sudo systemctl stop capstan"), ...places.map((place) => net.stopOperator(place))]);
  await signer.stop();
  const others = [...places.map((place) => net.layout.dataDir(place)), path.join(signer.dir, "signer-data")];
  const histories = await Promise.all(others.map((dataDir) => net.capstan.showHistory({ dataDir })));
  histories.push(JSON.parse(await machine.shell(SHOW_HISTORY)));
  const counts = histories.map(({ shares }) => shares.reduce((sum, { votes }) => sum + votes, 0));
  const isSafe = histories.every(({ slashable_pairs: pairs }) => pairs === 0) && counts.every((count) => count > 0);
  net.report.check("no slashable pair in the databases that both releases wrote", isSafe, `${counts.join(", ")} attestations`);
  claimNoSlashableVotes(net);
}

/**
 * Needs a machine without an installation, and leaves three operators stopped.
 * @param {Network} net
 * @param {Machine} machine
 */
export async function runRollback(net, machine) {
  const { layout, processes, program, report } = net;
  const [signer, group] = [new SignerMachine(net, WITH_SIGNER, "socket"), new Group(net)];
  const changeNode = async (/** @type {string} */ to) => {
    await net.stopOperator(WITH_SIGNER);
    startOperator(layout, processes, to, WITH_SIGNER);
    await net.ready(WITH_SIGNER);
  };
  const changeSigner = async (/** @type {string} */ to) => {
    await signer.stop();
    signer.start(to);
    await net.reach(net.slot + 1);
    await net.ready(WITH_SIGNER);
  };

  report.section("the previous release");
  await startEtcd(net);
  await installPrevious(net, machine);
  await claimWorksWith(net, machine, PREVIOUS);

  report.section("the upgrade");
  await net.stopOperator(WITH_SIGNER);
  await signer.moveIn();
  await net.restart(WITH_SIGNER);
  await group.setUp(program);
  appendFileSync(machine.path(CONFIG), `\n${NEW_SETTING}\n`);
  await machine.shell(INSTALL);
  await claimWorksWith(net, machine, program);

  report.section("the way back");
  await changeNode(PREVIOUS);
  await changeSigner(PREVIOUS);
  await group.changeTo(PREVIOUS);
  await followPage(net, machine);
  await claimWorksWith(net, machine, PREVIOUS);
  const records = await machine.shell(capstan(`duties --from-slot 0 --to-slot ${net.slot}`), capstan("events --after oldest"), capstan("rewards --from-epoch 0 --json"));
  report.check("it reads the duties, events and rewards of this release", !records.includes("cannot read the epoch"), records.split("\n")[1]);

  report.section("forward again");
  await changeSigner(program);
  await changeNode(program);
  await group.changeTo(program);
  await machine.shell(INSTALL);
  await claimWorksWith(net, machine, program);
  await claimNothingSlashable(net, machine, signer);
}
