// A fork that the program does not know: the lease leaves a machine that signs nothing, and stays where neither machine can sign.
import { readFileSync, writeFileSync } from "node:fs";
import { sleep, waitFor } from "../../lib/wait.mjs";
import { startOddBeacon } from "../../network/odd-beacon.mjs";
/** @import { Group } from "./group.mjs" */
/** @import { Machine } from "./machine.mjs" */
/** @import { Wire } from "./wire.mjs" */

const CODE = "fork_unsupported";
/** Less than a day, which is when a fork becomes an obstacle. */
const NEAR_EPOCHS = 100;
const WATCHED_SLOTS = 3;

/**
 * Gives a running machine a beacon node that announces an unknown fork at `epoch`; without one, its own again.
 * @param {Group} group
 * @param {Machine} machine
 * @param {number} [epoch]
 */
async function announceFork({ net, operator }, { config }, epoch) {
  const [own] = net.layout.beaconUrlsOf(operator);
  const url = epoch === undefined ? own : await startOddBeacon(own, "has no other fault", epoch);
  writeFileSync(config, readFileSync(config, "utf8").replace(/(?<=\[beacon\]\nurls = ).*/, JSON.stringify([url])));
  await net.capstan.json("reload", "--config", config);
}

/**
 * @param {Group} group
 * @param {Wire} wire
 */
export async function strikeWithFork(group, wire) {
  const { net, machines, operator } = group;
  const { report } = net;
  const active = await group.settled();
  const [spare] = machines.filter((machine) => machine !== active);
  const deadlineMillis = WATCHED_SLOTS * net.slotMillis;
  /** @param {Machine} machine */
  const namesFork = async ({ place }) => (await active.standby()).machines.find(({ name }) => name === `machine-${place}`)?.not_eligible_codes.includes(CODE);
  try {
    await announceFork(group, spare, net.epoch + NEAR_EPOCHS);
    await waitFor("report of the coming fork", () => namesFork(spare), { deadlineMillis });
    await announceFork(group, active, net.epoch);
    const from = net.slot;
    await waitFor("handover", async () => (await spare.standby()).is_active, { deadlineMillis });
    const first = net.slot + 1;
    await net.reach(first + 1);
    const lost = wire.slotsWithoutDuties(operator, { from: first, to: first + 1 });
    report.check("a machine on an unknown fork hands over to one that is merely impaired, which signs", lost.length === 0 && (await namesFork(active)) === true, `after ${first - 1 - from} slots; lost since: ${lost.join(" ") || "none"}`);

    const before = (await spare.standby()).fencing_number;
    await announceFork(group, spare, net.epoch);
    await sleep(deadlineMillis);
    const { is_active, fencing_number } = await spare.standby();
    report.check("the lease stays when both machines are on that fork", is_active && fencing_number === before, `fencing number ${before} to ${fencing_number}`);
  } finally {
    await Promise.all(machines.map((machine) => announceFork(group, machine)));
  }
  await group.settled();
}
