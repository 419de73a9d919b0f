// Operators on two machines each over a real etcd: set up as the handbook says, restarted in turn, and struck by faults at random moments.
//
// CAPSTAN_STANDBY_FAULTS: how often each fault strikes (2).
import { claimBlocks, claimSync, claimVotes } from "../../judge/claims.mjs";
import { claimSelected, selectedIn } from "../../judge/ledger-claims.mjs";
import { capture } from "../../lib/command.mjs";
import { span } from "../../lib/report.mjs";
import { buildFarLibrary } from "../../network/preload.mjs";
import { startListener } from "../../network/setup/testkit.mjs";
import { Alerts } from "./alerts.mjs";
import { strikeEtcd, strikeMachines } from "./faults.mjs";
import { strikeWithFork } from "./forks.mjs";
import { Group } from "./group.mjs";
import { claimHistories } from "./histories.mjs";
import { newFolder } from "../../network/second-machine.mjs";
import { GROUPS, STRANGER } from "./plan.mjs";
import { Wire } from "./wire.mjs";
/** @import { Network } from "../../network/network.mjs" */

/**
 * Runs a node with the key of the first group and without `[standby]`, until it ends.
 * @param {Network} net
 */
const runStranger = (net) => capture(net.program, ["run", "--config", "capstan.toml"], { cwd: net.layout.operatorDir(STRANGER), timeoutMillis: 60_000 });

/**
 * @param {Network} net
 * @param {Wire} wire
 */
async function setUp(net, wire) {
  const { report } = net;
  report.section("from one machine to a group of two");
  newFolder(net, GROUPS[0], STRANGER);
  const library = await buildFarLibrary(net.layout);
  // Early in an epoch: after a pause that reaches into the next one, a group leaves out its votes.
  await net.reachEndOf(1);
  const from = net.slot + 1;
  const groups = [];
  for (const [at, operator] of GROUPS.entries()) {
    await net.reach(from + at, 0.8);
    await net.stopOperator(operator);
    const group = new Group(net, operator, library);
    await group.found();
    for (const machine of group.machines) machine.start();
    groups.push(group);
  }
  const alerts = new Alerts(groups[0]);

  const upgrades = groups.map(async (group) => {
    await group.settled();
    const first = net.slot;
    for (let turn = 0; turn < group.machines.length; turn++) await group.restartActive();
    await group.settled();
    const window = { from: first, to: net.slot - 1 };
    const lost = wire.slotsWithoutDuties(group.operator, window);
    report.check(`restarting each machine while it is active costs operator ${group.operator} no slot`, lost.length === 0, `${span(window)}, lost: ${lost.join(" ") || "none"}`);
  });
  await Promise.all(upgrades);
  const to = net.slot;
  const stranger = await runStranger(net);
  report.check("a copy outside the group is found and ends", stranger.code === 3 && stranger.stderr.includes("duplicate instance of"), `code ${stranger.code}`);
  await net.reach(to + 2);
  claimVotes(net, { from, to }, { share: 1, claim: "every attestation since the first stop is in a block" });
  claimSync(net, { from, to }, { share: 1, claim: "every sync message since the first stop is in a block" });
  claimBlocks(net, { from, to }, { share: 1, claim: "every slot since the first stop has its block" });
  claimSelected(net, { from, to }, await selectedIn(net, { from, to }), { prefix: "since the first stop: " });
  await alerts.claimQuiet();
  return { groups, alerts };
}

/** @param {Network} net */
export async function runStandby(net) {
  const rounds = Number(process.env.CAPSTAN_STANDBY_FAULTS ?? 2);
  if (!Number.isInteger(rounds) || rounds < 1) throw new Error("CAPSTAN_STANDBY_FAULTS must be a whole number from 1 on");
  await startListener(net);
  const wire = new Wire(net);
  const { groups, alerts } = await setUp(net, wire);
  net.report.section("a fork that the program does not know");
  await net.report.attempt("the unknown fork", () => strikeWithFork(groups[1], wire));
  await strikeMachines(net, { groups, wire, rounds });
  await net.report.attempt("the faults of etcd", () => strikeEtcd(net, { groups, wire }));
  net.report.section("alerts");
  await net.report.attempt("the alerts", async () => {
    await alerts.flapping();
    await alerts.noSpare();
    await alerts.nobodyActive(wire);
  });

  net.report.section("what was signed");
  await Promise.all(groups.flatMap(({ machines }) => machines.map((machine) => machine.stop())));
  wire.claimOneVersion();
  await claimHistories(net);
}
