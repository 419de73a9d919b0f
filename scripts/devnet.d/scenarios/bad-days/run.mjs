// Ethereum's bad days, one after the other on one chain: the committee keeps working, and "ready" is never untrue.
import { appendFileSync } from "node:fs";
import { claimPairs, signaturesSeen } from "../../judge/signatures.mjs";
import { span } from "../../lib/report.mjs";
import { sleep } from "../../lib/wait.mjs";
import { faketimeLibrary } from "../../network/faketime.mjs";
import { buildDiskLibrary } from "../../network/preload.mjs";
import { startScript } from "../../network/setup/consensus.mjs";
import { assignValidators } from "../../network/setup/validators.mjs";
import { VOTE_SLOTS, claimDay, claimJournals, claimWindow } from "./claims.mjs";
import { DELAYS } from "./expected.mjs";
import { Host } from "../../network/host.mjs";
import { takeSample } from "./sample.mjs";
import { joinersOf, readSchedule } from "./schedule.mjs";
/** @import { Network } from "../../network/network.mjs" */
/** @import { Seen } from "./claims.mjs" */
/** @import { Schedule } from "./schedule.mjs" */

/** The parts of a slot at which operators are asked, and at which the faults of the next slot begin. */
const [ASKED, PREPARED] = [0.6, 0.92];

export const needsBadDays = () => [readSchedule(), faketimeLibrary()];

/**
 * @param {Network} net
 * @param {number} validator
 */
function register(net, validator) {
  const [{ account, address, operators }] = net.state.clusters;
  return net.report.attempt(`the registration of validator ${validator}`, () => assignValidators(net.layout, net.capstan, { account, address, operators, indices: [validator] }));
}

/**
 * Goes through the slots. Nothing that an operator does holds it up: the faults come when the schedule says.
 * @param {Seen} seen
 * @param {Schedule} schedule
 */
async function live(seen, schedule) {
  const { net, machines, samples } = seen;
  /** @param {number} slot with its part */
  const until = (slot) => sleep(net.genesisMillis + slot * net.slotMillis - Date.now());
  /** @type {(machine: Host, slot: number) => Promise<void>} */
  const ask = async (machine, slot) => {
    const sample = await takeSample(net, machine, slot);
    samples.push(sample);
    appendFileSync(net.layout.path("logs", "readiness.jsonl"), `${JSON.stringify(sample)}\n`);
  };
  /** @type {Promise<unknown>[]} */
  const pending = [];
  for (let slot = net.slot + 1; slot <= schedule.to + VOTE_SLOTS; slot++) {
    await until(slot - 1 + PREPARED);
    for (const machine of machines) machine.prepare(slot);
    for (const { fault, validator } of joinersOf(schedule.faults)) if (fault.from === slot) pending.push(register(net, validator));
    await until(slot);
    for (const machine of machines) machine.enter(slot);
    await until(slot + ASKED);
    pending.push(...machines.map((machine) => ask(machine, slot)));
    await net.evidence.refresh();
    const day = schedule.days.find(({ to }) => to + VOTE_SLOTS === slot);
    if (day) pending.push(Promise.all(pending).then(() => claimDay(seen, day)));
  }
  await Promise.all(pending);
}

/** @param {Network} net */
export async function runBadDays(net) {
  const { layout, report } = net;
  const schedule = readSchedule();
  const { faults, days } = schedule;
  startScript(net.processes, "pacer", ["network/pacer.mjs", "--beacon", layout.beaconUrl, "--execution", layout.executionUrl]);
  report.note(`${days.map(({ name }) => name).join(", ")}: ${span(schedule)}, ${Math.round((schedule.to * net.slotMillis) / 60_000)} min`);
  report.note(`delays in slots: ${DELAYS.notice} to be not ready, ${DELAYS.recovery} to attest and be ready again, ${DELAYS.search} more after a start or a step of the clock`);
  const diskLibrary = await buildDiskLibrary(layout);
  const machines = net.plan.operators.map((operator) => new Host(net, { operator, faults, diskLibrary }));
  /** @type {Seen} */
  const seen = { net, faults, machines, samples: [] };
  try {
    await Promise.all(machines.map((machine) => machine.open()));
    if (net.slot + DELAYS.recovery + DELAYS.search > schedule.from) throw new Error(`the operators were started in slot ${net.slot}, too late for the first day: the machine is too busy`);
    await live(seen, schedule);
  } finally {
    await Promise.all(machines.map((machine) => machine.close()));
  }
  report.section(`all days: ${span(schedule)}`);
  await net.evidence.refresh();
  claimWindow(seen, "all days", schedule);
  for (const day of days) await claimJournals(net, day);
  claimPairs(net, signaturesSeen(net.evidence));
}
