// The Debian package under systemd, by the commands that the handbook prints.
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { MOVER, NEWCOMER, bootnode, claimAtWork, claimHealthy, followQuickStart } from "../../judge/installed.mjs";
import { messageOf } from "../../lib/errors.mjs";
import { adapt, blocks } from "../../lib/pages.mjs";
import { waitFor } from "../../lib/wait.mjs";
import { claimUpgrade } from "./claims.mjs";
/** @import { Network } from "../../network/network.mjs" */
/** @import { Machine } from "../../network/debian/machine.mjs" */

export const CONFIG = "/etc/capstan/capstan.toml";
export const INSTALL = "sudo apt install ./capstan_*.deb";
/** Leaves the machine as a new one, but for the user's home. */
const WIPE = "sudo apt purge capstan && sudo rm -rf /etc/capstan /var/lib/capstan /var/backups/capstan";

/** @param {...string} args */
export const capstan = (...args) => `sudo -u capstan capstan ${args.join(" ")} --config ${CONFIG}`;

/**
 * @param {Machine} machine
 * @param {Record<string, string>} replacements
 */
export const configure = (machine, replacements) => writeFileSync(machine.path(CONFIG), adapt(readFileSync(machine.path(CONFIG), "utf8"), replacements));

/**
 * @param {Network} net
 * @param {Machine} machine
 */
async function tryFailures(net, machine) {
  const kill = "sudo systemctl kill --signal KILL capstan";
  await machine.shell(kill);
  await waitFor("restart by systemd", async () => (await machine.unit("NRestarts")) === "1");
  await net.ready(NEWCOMER);
  configure(machine, { "[metrics]": "[metrcis]" });
  const refused = await machine.shell("sudo systemctl reload capstan || systemctl is-active capstan");
  net.report.check("it is back after a crash, and survives the reload of a wrong configuration", refused === "active", refused);
  await machine.shell(kill);
  await waitFor("failed unit", async () => (await machine.unit("ActiveState")) === "failed");
  const errors = (await machine.shell("sudo journalctl --unit capstan --output cat")).match(/^error:.*/gm);
  const last = errors?.at(-1) ?? "no error";
  net.report.check("a start with it is not repeated, and the log ends with the cause", (await machine.unit("NRestarts")) === "2" && last.includes("configuration"), last);
}

/**
 * @param {Network} net
 * @param {Machine} machine
 */
async function moveFromGo(net, machine) {
  const { layout, report } = net;
  report.section("from the Go node's files");
  const { tcp, udp, api } = layout.ports(MOVER);
  cpSync(path.join(layout.operatorDir(MOVER), "operator.json"), machine.path("encrypted_private_key.json"));
  cpSync(path.join(layout.operatorDir(MOVER), "operator.pass"), machine.path("password"));
  const yaml = `db:
  Path: ./data/db
eth2:
  BeaconNodeAddr: ${layout.beaconUrl}
eth1:
  ETH1Addr: ${layout.executionUrl.replace("http", "ws")}
p2p:
  Bootnodes: ${bootnode(net)}
  HostAddress: 127.0.0.1
  TcpPort: ${tcp}
  UdpPort: ${udp}
KeyStore:
  PrivateKeyFile: ./encrypted_private_key.json
  PasswordFile: ./password
SSVAPIPort: ${api}
`;
  writeFileSync(machine.path("config.yaml"), yaml);
  const commands = blocks("SWITCHING.md", "Moving from the Go node").join("\n");
  await net.stopOperator(MOVER);
  // The old node is off, and a local network has no business on other interfaces.
  const loopback = String.raw`sudo sed -i 's/^\[p2p\]/&\nlisten = "127.0.0.1"/' ${CONFIG}`;
  const stop = "sudo docker update --restart no ssv_node && sudo docker stop ssv_node";
  const printed = await machine.shell(adapt(commands, { "config.yaml": "config.yaml --network /srv/network.toml", "sudo chown": `${loopback}\nsudo chown`, [stop]: "true" }));
  const count = commands.split("\n").filter((line) => !line.includes("capstan doctor")).length;
  report.check("it takes at most five commands, and a check", count <= 5, String(count));
  const shares = /^ok +shares +([1-9]\d*) of \1 shares? would sign.*/m.exec(printed);
  report.check("the check says that every share would sign", shares !== null, shares?.[0] ?? printed);
  await claimAtWork(net, "the operator works");
  claimHealthy(net, await machine.shell(capstan("doctor")));
}

/**
 * @param {Network} net
 * @param {Machine} machine
 * @param {string} invocation systemd's id of the run that the package has ended
 * @param {string} claim
 */
export async function claimDrained({ report }, machine, invocation, claim) {
  const drained = /stopped after slot.*/.exec(await machine.shell(`sudo journalctl --output cat _SYSTEMD_INVOCATION_ID=${invocation}`));
  report.check(claim, drained !== null, drained?.[0] ?? "no drain in the log");
}

/**
 * @param {Network} net
 * @param {Machine} machine
 */
async function upgradeAndMove(net, machine) {
  const { report } = net;
  report.section("upgrade, backup, removal and restore");
  await machine.shell(capstan("backup --out /var/backups/capstan/early.tar"), "sudo systemctl reload capstan");
  const old = await machine.unit("InvocationID");
  await machine.shell("cd next", INSTALL);
  await claimDrained(net, machine, old, "a newer package drains the node");
  await claimAtWork(net, "and starts it again");

  const [leave, arrive, start] = blocks("BACKUP.md", "Moving");
  await machine.shell(leave);
  const refusal = await machine.shell(capstan("restore /var/backups/capstan/early.tar")).catch(messageOf);
  report.check("an older backup is refused", refusal.includes("ended with 3"), /the backup is older[^:]*/.exec(refusal)?.[0] ?? refusal);
  await machine.shell(WIPE, INSTALL, arrive, start);
  await claimAtWork(net, "it works after a restore into an empty installation");

  const left = await machine.shell("sudo apt purge capstan >&2", "sudo find /usr/bin /etc /var/lib -name history.redb -o -name operator.json -o -name capstan.service -o -type f -name capstan");
  const isOff = (await machine.unit("MainPID")) === "0";
  report.check("a purge stops it, and leaves key and history", isOff && left === "/etc/capstan/operator.json\n/var/lib/capstan/history.redb", left.replaceAll("\n", ", "));
}

/**
 * Leaves the mover stopped, with `move.tar` and `operator.pass` in the user's home.
 * @param {Network} net
 * @param {Machine} machine
 */
export async function runPackage(net, machine) {
  await followQuickStart(net, machine);
  await tryFailures(net, machine);
  await machine.shell(WIPE, INSTALL);
  await claimUpgrade(net, {
    config: machine.path("/etc/capstan"),
    data: machine.path("/var/lib/capstan"),
    capstan: (...args) => machine.shell(capstan(...args)),
    start: () => machine.shell("sudo systemctl start capstan"),
  });
  await machine.shell(WIPE);
  await moveFromGo(net, machine);
  await upgradeAndMove(net, machine);
}
