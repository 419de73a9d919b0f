// One operator on two machines over a real etcd: set up as the handbook says, restarted in turn, and struck by faults at random moments.
//
// CAPSTAN_STANDBY_FAULTS: how often each fault strikes (2). CAPSTAN_STANDBY_FROM: an older `capstan` that the first machine runs at the beginning.
import { randomInt } from "node:crypto";
import { rmSync } from "node:fs";
import path from "node:path";
import { claimBlocks, claimVotes } from "../all-duties/claims.mjs";
import { buildFarLibrary, startListener } from "../all-duties/liars.mjs";
import { capture } from "../lib/command.mjs";
import { sleep, waitFor } from "../lib/wait.mjs";
import { startOperator } from "../setup/operators.mjs";
import { claimHistories, claimWire, slotsOfBoth, slotsWithoutDuties } from "./claims.mjs";
import { MEMBERS, startMember } from "./etcd.mjs";
import { Machine, OPERATOR, PLACES, newFolder } from "./machine.mjs";
/** @import { Network } from "../judge/network.mjs" */
/** @import { Plan } from "../lib/types.mjs" */

/**
 * One committee has all validators, so it has duties in every slot.
 * @satisfies {Plan}
 */
export const STANDBY = {
  name: "standby",
  operators: [1, 2, 3, 4],
  validators: 32,
  helper: null,
  clusters: [{ account: 9, operators: [1, 2, 3, 4], first: 0, last: 31 }],
  beacons: ["beacon"],
  forks: { fulu: 0, boole: 1 },
  shardCommitteePeriod: 64,
  doppelganger: [OPERATOR],
};

const MOST_SLOTS_LOST = 2;
/** Longer than may be lost, so that only a takeover passes. */
const FAULT_SLOTS = 4;
const FROZEN_MILLIS = 30_000;
const CLOCK_STEPS = [3_600, -60, 10, -10];
const STRANGER = 6;

/**
 * Stops a process for a while. A line that stands still closes nothing, and delivers everything late.
 * @param {Network} net
 * @param {string} name
 */
async function freeze(net, name, millis = FAULT_SLOTS * net.slotMillis) {
  net.processes.signal(name, "SIGSTOP");
  await sleep(millis);
  net.processes.signal(name, "SIGCONT");
}

/** @type {Record<string, (net: Network, active: Machine, round: number) => Promise<void>>} */
const FAULTS = {
  killed: async (net, active) => {
    await active.stop("SIGKILL");
    await sleep(MOST_SLOTS_LOST * net.slotMillis);
    active.start();
  },
  "frozen for 30 s": (net, active) => freeze(net, active.name, FROZEN_MILLIS),
  "cut off from etcd": (net, active) => freeze(net, `line-${active.place}-etcd`),
  "cut off from its peers": (net, active) => freeze(net, `line-${active.place}-peers`),
  "its clock moved": async (net, active, round) => {
    active.setClock(CLOCK_STEPS[round % CLOCK_STEPS.length]);
    await sleep(FAULT_SLOTS * net.slotMillis);
    active.setClock(0);
  },
  "a member of etcd killed": async (net, _active, round) => {
    const member = MEMBERS[round % MEMBERS.length];
    await net.processes.stop(`etcd-${member}`, { signal: "SIGKILL" });
    await sleep(FAULT_SLOTS * net.slotMillis);
    startMember(net, member);
  },
};

/**
 * The active machine, once all have been eligible for a slot.
 * @param {Network} net
 * @param {Machine[]} machines
 */
function settled(net, machines) {
  let since = Date.now();
  const look = async () => {
    const all = await Promise.all(machines.map((machine) => machine.standby().catch(() => null)));
    const active = machines.filter((_machine, at) => all[at]?.is_active);
    if (active.length !== 1 || !all.every((one) => one?.is_eligible)) since = Date.now();
    return Date.now() - since >= net.slotMillis && active[0];
  };
  return waitFor("group of eligible machines", look, { deadlineMillis: 120_000 });
}

/** @param {Network} net */
async function setUp(net) {
  const { layout, report } = net;
  const older = process.env.CAPSTAN_STANDBY_FROM;
  report.section(`from one machine${older ? " of an older version" : ""} to a group of two`);
  if (older) {
    await net.stopOperator(OPERATOR);
    rmSync(path.join(layout.operatorDir(OPERATOR), "data"), { recursive: true });
    startOperator(layout, net.processes, path.resolve(older), OPERATOR);
  }
  for (const place of [PLACES[1], STRANGER]) newFolder(net, place);
  const library = await buildFarLibrary(layout);
  // Early in an epoch: after a pause that reaches into the next one, the group leaves out its votes.
  await net.reachEndOf(1);
  await net.reach(net.slot + 1);
  const from = net.slot;
  await net.stopOperator(OPERATOR);
  const machines = PLACES.map((place) => new Machine(net, place, library));
  await waitFor("new group", () => net.capstan.json("standby", "init", "--config", machines[0].config), { deadlineMillis: 10_000 });
  for (const machine of machines) machine.start();
  await settled(net, machines);

  const restarts = net.slot + 1;
  await net.reach(restarts);
  for (let turn = 0; turn < machines.length; turn++) {
    const active = await settled(net, machines);
    await sleep(randomInt(net.slotMillis));
    await active.stop();
    active.start();
  }
  await settled(net, machines);
  const to = net.slot;
  const stranger = await capture(net.program, ["run", "--config", "capstan.toml"], { cwd: layout.operatorDir(STRANGER), timeoutMillis: 60_000 });
  report.check("a copy outside the group is found and ends", stranger.code === 3 && stranger.stderr.includes("another live copy"), `code ${stranger.code}`);
  await net.reach(to + 2);
  const lost = slotsWithoutDuties(net, { from: restarts, to });
  report.check("restarting each machine while it is active costs the operator no slot", lost.length === 0, `slots ${restarts} to ${to}, lost: ${lost.join(" ") || "none"}`);
  claimVotes(net, { from, to }, { share: 1, claim: "every attestation since the first stop is in a block" });
  claimBlocks(net, { from, to }, { share: 1, claim: "every slot since the first stop has its block" });
  return machines;
}

/** @param {Network} net */
export async function runStandby(net) {
  const { report } = net;
  const rounds = Number(process.env.CAPSTAN_STANDBY_FAULTS ?? 2);
  if (!Number.isInteger(rounds) || rounds < 1) throw new Error("CAPSTAN_STANDBY_FAULTS must be a whole number from 1 on");
  await startListener(net);
  const machines = await setUp(net);
  report.section(`each fault strikes the active machine ${rounds} times`);
  let fenced = 0;
  let active = await settled(net, machines);
  for (let round = 0; round < rounds; round++) {
    for (const [name, strike] of Object.entries(FAULTS)) {
      await sleep(randomInt(net.slotMillis));
      const [struck, from, before] = [active, net.slot, await active.standby()];
      await strike(net, struck, round);
      active = await settled(net, machines);
      const [window, after] = [{ from, to: net.slot - 1 }, await struck.standby()];
      const [lost, shared] = [slotsWithoutDuties(net, window), await slotsOfBoth(net, window)];
      // A restart resets the count.
      fenced += Math.max(0, after.fenced - before.fenced);
      report.check(
        `${name}: at most ${MOST_SLOTS_LOST} slots without duties, and none on both machines`,
        lost.length <= MOST_SLOTS_LOST && shared.length === 0,
        `slots ${from} to ${window.to}: ${lost.length} without (${lost.join(" ")}), ${shared.length} on both; fencing number ${before.fencing_number} to ${after.fencing_number}`,
      );
    }
  }
  report.check("the fence was seen to refuse", fenced > 0, `${fenced} times`);
  await Promise.all(machines.map((machine) => machine.stop()));
  claimWire(net);
  await claimHistories(net);
}
