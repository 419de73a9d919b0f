// Faults that strike the active machines at random moments and in random order, and what each may cost.
import { randomInt } from "node:crypto";
import { readFileSync } from "node:fs";
import { countBy } from "../../lib/maps.mjs";
import { span } from "../../lib/report.mjs";
import { sleep } from "../../lib/wait.mjs";
import { MEMBERS, killMember, startMember } from "../../network/etcd.mjs";
/** @import { Network } from "../../network/network.mjs" */
/** @import { Group } from "./group.mjs" */
/** @import { Machine } from "./machine.mjs" */
/** @import { Wire } from "./wire.mjs" */

/** @typedef {{ name: string, round: number }} Strike */
/** @typedef {{ name: string, lost: number, fenced: number, isGood: boolean }} Outcome */

const MOST_SLOTS_LOST = 2;
/** Longer than may be lost, so that only a takeover passes. */
const FAULT_SLOTS = 4;
const FROZEN_MILLIS = 30_000;
const CLOCK_STEPS = [3_600, -60, 10, -10];
const REFUSAL = "etcd rejected a write with this machine's fencing token";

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
};

/**
 * Each round has every fault once.
 * @param {number} rounds
 * @returns {Generator<Strike>}
 */
function* strikes(rounds) {
  for (let round = 0; round < rounds; round++) {
    const names = Object.keys(FAULTS);
    while (names.length > 0) yield { name: names.splice(randomInt(names.length), 1)[0], round };
  }
}

/**
 * Takes strikes from a queue that all groups share. Every slot counts towards one of them.
 * @param {Group} group
 * @param {{ wire: Wire, queue: Strike[], outcomes: Outcome[] }} shared
 */
async function strikeGroup(group, { wire, queue, outcomes }) {
  const { net, operator } = group;
  let active = await group.settled();
  let from = net.slot;
  for (let strike = queue.shift(); strike; strike = queue.shift()) {
    const { name, round } = strike;
    await sleep(randomInt(net.slotMillis));
    const [struck, before] = [active, await active.standby()];
    await FAULTS[name](net, struck, round);
    active = await group.settled();
    const [window, after] = [{ from, to: net.slot - 1 }, await struck.standby()];
    from = window.to + 1;
    const [lost, shared] = [wire.slotsWithoutDuties(operator, window), await group.slotsOfBoth(window)];
    const isTakenOver = before.is_active && Number(after.fencing_number) > Number(before.fencing_number);
    const isGood = isTakenOver && lost.length <= MOST_SLOTS_LOST && shared.length === 0;
    // A restart resets the count.
    outcomes.push({ name, lost: lost.length, fenced: Math.max(0, after.fenced - before.fenced), isGood });
    const cost = `${lost.length} without duties (${lost.join(" ")}), ${shared.length} on both machines`;
    net.report.note(`${outcomes.length}. machine ${struck.place} ${name}, ${span(window)}: ${cost}; fencing number ${before.fencing_number} to ${after.fencing_number}${isGood ? "" : " FAILED"}`);
  }
}

/**
 * @param {Network} net
 * @param {{ groups: Group[], wire: Wire, rounds: number }} input
 */
export async function strikeMachines(net, { groups, wire, rounds }) {
  const { report } = net;
  report.section(`each fault strikes an active machine ${rounds} times`);
  /** @type {Outcome[]} */
  const outcomes = [];
  const queue = [...strikes(rounds)];
  await Promise.all(groups.map((group) => report.attempt(`the faults of operator ${group.operator}`, () => strikeGroup(group, { wire, queue, outcomes }))));
  for (const name of Object.keys(FAULTS)) {
    const all = outcomes.filter((outcome) => outcome.name === name);
    const good = all.filter(({ isGood }) => isGood).length;
    const costs = [...countBy(all, ({ lost }) => lost)].sort(([one], [other]) => one - other).map(([slots, times]) => `${times} cost ${slots}`);
    report.check(`${name}: a failover, at most ${MOST_SLOTS_LOST} slots without duties, and none on both machines`, good === rounds, `${good} of ${rounds}; ${costs.join(", ")}`);
  }
  const fenced = outcomes.reduce((sum, outcome) => sum + outcome.fenced, 0);
  const logs = groups.flatMap(({ machines }) => machines.map(({ name }) => readFileSync(net.layout.log(name), "utf8")));
  report.check("the fence was seen to refuse", fenced > 0, `${fenced} times; etcd itself refused an old fencing number ${logs.join().split(REFUSAL).length - 1} times`);
}

/**
 * Kills the members in turn, so that one of them is etcd's leader.
 * @param {Network} net
 * @param {{ groups: Group[], wire: Wire }} input
 */
export async function strikeEtcd(net, { groups, wire }) {
  net.report.section("one member of etcd after the other is killed");
  for (const member of MEMBERS) {
    await sleep(randomInt(net.slotMillis));
    const from = net.slot;
    await killMember(net, member);
    await sleep(FAULT_SLOTS * net.slotMillis);
    startMember(net, member);
    await Promise.all(groups.map((group) => group.settled()));
    const window = { from, to: net.slot - 1 };
    const lost = groups.map(({ operator }) => wire.slotsWithoutDuties(operator, window).length);
    const shared = (await Promise.all(groups.map((group) => group.slotsOfBoth(window)))).flat();
    const isGood = Math.max(...lost) <= MOST_SLOTS_LOST && shared.length === 0;
    net.report.check(`member ${member}: at most ${MOST_SLOTS_LOST} slots without duties, and none on both machines`, isGood, `${span(window)}: ${lost.join(", ")} without, ${shared.length} on both`);
  }
}
