// What must hold of an installed node, and the quick start that makes one.
import { readFileSync, writeFileSync } from "node:fs";
import { SLOTS_PER_EPOCH } from "../lib/layout.mjs";
import { adapt, blocks } from "../lib/pages.mjs";
import { waitFor } from "../lib/wait.mjs";
/** @import { Machine } from "../network/debian/machine.mjs" */
/** @import { Network } from "../network/network.mjs" */

/** The operator that moves from one installation to the next. */
export const MOVER = 2;
/** No operator of the plan, so its ports are free. */
export const NEWCOMER = 5;

/** @param {Network} net */
export const bootnode = ({ layout }) => /"enr:[^"]*"/.exec(readFileSync(layout.configFile(MOVER), "utf8"))?.[0];

/**
 * The committee makes votes that need the mover: another operator is stopped meanwhile.
 * @param {Network} net
 * @param {string} claim
 * @param {(validator: number) => boolean} [counts] which validators are judged
 */
export async function claimAtWork(net, claim, counts = () => true) {
  await net.ready(MOVER);
  await net.reach(net.slot + 2);
  await net.reachEndOf(net.epoch);
  await net.stopOperator(4);
  const window = { from: net.slot + 1, to: net.slot + SLOTS_PER_EPOCH / 2 };
  await net.reach(window.to);
  const ended = async () => {
    await net.readLedgers(window, [1]);
    const rows = net.rows(1, window).filter(({ role, validator_index }) => role === "attester" && counts(validator_index));
    return rows.every(({ outcome }) => outcome !== "running") && rows;
  };
  const votes = await waitFor("end of the attestations", ended, { deadlineMillis: 2 * SLOTS_PER_EPOCH * net.slotMillis, everyMillis: 1_000 });
  await net.restart(4);
  const submitted = votes.filter(({ outcome }) => outcome === "submitted").length;
  net.report.check(claim, submitted > 0 && submitted === votes.length, `${submitted} of ${votes.length} attestations that need its share`);
}

/**
 * @param {Network} net
 * @param {string} printed by `capstan doctor`
 */
export function claimHealthy({ report }, printed) {
  const others = printed.match(/^(WARNING|FAILED|skipped).*/gm) ?? [];
  report.check("the doctor finds it ready and registered", /^ok +node/m.test(printed) && /^ok +registration/m.test(printed), [`${printed.match(/^ok/gm)?.length} ok`, ...others].join("; ").replace(/ +/g, " "));
}

/**
 * Types the commands of deploy/manual/QUICK-START.md, and leaves the newcomer running.
 * @param {Network} net
 * @param {Machine} machine
 */
export async function followQuickStart(net, machine) {
  const { layout, report } = net;
  report.section("the quick start, from nothing to a ready operator");
  const step = (/** @type {string} */ heading) => blocks("QUICK-START.md", heading);
  await machine.shell(...step("1. Install"), "systemd-analyze verify capstan.service");
  report.check("the package starts nothing", (await machine.unit("ActiveState")) === "inactive", await machine.shell("capstan --version"));

  const [[init], [register], [start, status, doctor]] = ["2. Set up", "3. Register", "4. Start"].map(step);
  const clients = { "http://127.0.0.1:5052": layout.beaconUrl, "http://127.0.0.1:8545": layout.executionUrl };
  const printed = await machine.shell(`${adapt(init, clients)} --network /srv/network.toml`);
  report.note(printed);
  report.check("init prints the two other commands", printed.includes(`  ${register}\n  ${start}\n`), `${[init, register, start].join("\n").split("\n").length} commands in all`);
  const owners = await machine.shell("sudo find /etc/capstan -type f -printf '%u %m\\n' | sort -u");
  report.check("its files are the node's alone", owners === "capstan 600", owners);

  // A local network has no public bootnode, and no business on other interfaces.
  const { tcp, udp, api, dkg } = layout.ports(NEWCOMER);
  const local = `[api]\nport = ${api}\n[p2p]\nlisten = "127.0.0.1"\ntcp_port = ${tcp}\nudp_port = ${udp}\nbootnodes = [${bootnode(net)}]`;
  const file = machine.path("/etc/capstan/capstan.toml");
  writeFileSync(file, adapt(readFileSync(file, "utf8"), { "[p2p]": local, "port = 15000": `port = ${dkg}` }));
  writeFileSync(machine.path("/srv/owner.key"), readFileSync(layout.accountFile(NEWCOMER)), { mode: 0o600 });
  await machine.shell(register, adapt(register, { "--calldata": "--signer-key-file /srv/owner.key" }), start);
  await net.ready(NEWCOMER);
  const said = await machine.shell(`${status} --api-url ${layout.apiUrl(NEWCOMER)}`);
  report.check("systemd runs it", said.startsWith("ready"), said.split("\n")[0]);
  claimHealthy(net, await machine.shell(doctor));
  const denied = await machine.shell(`${adapt(doctor, { "sudo -u capstan ": "" })} 2>&1 || true`);
  report.check("another user is told what to do", denied.includes("as the node's user"), denied);
  await machine.shell(adapt(step("5. Watch")[0], { "sudo docker compose": "# needs a Docker engine:" }));
  report.note((await machine.shell(...step("6. Back up"))).split("\n")[0]);
}
