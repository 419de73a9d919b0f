// What must hold of the node in a container, whichever file has started it.
import { once } from "node:events";
import { connect } from "node:net";
import { claimVotes } from "../../judge/claims.mjs";
import { MOVER } from "../../judge/installed.mjs";
import { epochOf } from "../../lib/beacon-api.mjs";
import { clusterValidators } from "../../lib/plans.mjs";
import { waitFor } from "../../lib/wait.mjs";
import { printed } from "./installation.mjs";
import { MACHINE } from "./machine.mjs";
/** @import { Network } from "../../network/network.mjs" */
/** @import { Installation } from "./installation.mjs" */

/** This operator stays down, so no duty succeeds without the container. */
export const ABSENT = 4;
const GOSSIP_PORT = 13_001;
/** Metrics, API, Prometheus, and Alertmanager with the port of its cluster. */
const PRIVATE_PORTS = [15_000, 16_000, 9090, 9093, 9094];
const DRAINING = "draining: waiting for a gap";
const JUDGED_SLOTS = 4;
/** The rest of the slot in which a node is up, and the one in which it searches for a duplicate instance. */
const START_SLOTS = 2;
/** So long before the block is the command typed, since its own container has to start first. */
const NOTICE_SLOTS = 2;
const BLOCK_WITHIN_SLOTS = 96;

/**
 * Waits for the health check, and then judges the next attestations.
 * @param {Network} net
 * @param {Installation} node
 * @param {string} claim
 * @param {{ isNew?: boolean }} [options] with a new data directory it attests only from the next epoch
 */
export async function claimAttests(net, node, claim, { isNew = false } = {}) {
  await node.healthy(net);
  await net.reach(net.slot + START_SLOTS);
  if (isNew) await net.reachEndOf(net.epoch);
  const window = { from: net.slot + 1, to: net.slot + JUDGED_SLOTS };
  await net.reach(window.to + 2);
  claimVotes(net, window, { share: 1, claim });
}

/** @param {number} port */
async function isOpen(port) {
  const socket = connect({ host: MACHINE, port });
  const outcome = await once(socket, "connect", { signal: AbortSignal.timeout(2_000) }).then(() => true, () => false);
  socket.destroy();
  return outcome;
}

/** @param {Network} net */
export async function claimPorts({ report }) {
  const ports = [GOSSIP_PORT, ...PRIVATE_PORTS];
  const answers = await Promise.all(ports.map(isOpen));
  const open = ports.filter((_port, at) => answers[at]);
  report.check("another machine reaches the gossip port, and none of the private ones", open.join() === String(GOSSIP_PORT), `open: ${open.join(", ")}`);
}

/**
 * @param {Network} net
 * @param {Installation} node
 */
export async function claimScraped({ report }, { machine }) {
  const scraped = async () => {
    /** @type {{ data: { result: { metric: { instance: string } }[] } }} */
    const { data } = await machine.request(`http://127.0.0.1:9090/api/v1/query?${new URLSearchParams({ query: "capstan_ready == 1" })}`);
    return data.result[0];
  };
  const { metric } = await waitFor("ready node in Prometheus", scraped, { everyMillis: 2_000 });
  report.check("Prometheus in another container sees it ready", true, metric.instance);
}

/**
 * @param {Network} net
 * @param {Installation} node
 */
export async function claimPowerCut(net, node) {
  const { machine } = node;
  await machine.cutPower();
  await machine.boot();
  await node.shell(printed("INSTALL.md", "With Podman", "podman start"));
  await claimAttests(net, node, "after a power cut the engine starts it, and it attests again");
}

/**
 * A container's first process ignores a signal that it does not catch, and `drain` catches none.
 * @param {Network} net
 * @param {Installation} node
 */
export async function claimInterruptedDrain(net, node) {
  // Four epochs, whose proposers nobody knows, so it waits.
  await node.shell(`docker compose run --detach --name drain ${node.service} ${node.drain} --slots 32`);
  await waitFor("drain in the node's log", async () => (await node.log()).includes(DRAINING));
  await node.shell("podman kill --signal INT drain");
  const { code, stdout } = await node.machine.attempt(node.folder, "timeout 10 podman wait drain");
  await node.shell("podman rm --force --time 0 drain");
  const isHealthy = await node.isHealthy();
  const measured = `the command ${code === 0 ? `ended with ${stdout.trim()}` : "goes on"}, the node is ${isHealthy ? "healthy" : "unhealthy"}`;
  net.report.check("Ctrl-C ends a drain in a second container, and the node keeps running", code === 0 && isHealthy, measured);
}

/**
 * Reaches the beginning of a slot that lies `NOTICE_SLOTS` before a block of the committee; returns the block's slot.
 * @param {Network} net
 */
async function approachBlock(net) {
  const validators = clusterValidators(net.plan);
  const last = net.slot + BLOCK_WITHIN_SLOTS;
  while (net.slot < last) {
    const next = net.slot + 1;
    await net.reach(next, 0);
    const slot = next + NOTICE_SLOTS;
    const proposer = net.evidence.epochs.get(epochOf(slot))?.proposers.find((duty) => duty.slot === slot);
    if (proposer && validators.includes(proposer.validator)) return slot;
  }
  throw new Error(`the committee has no block in ${BLOCK_WITHIN_SLOTS} slots`);
}

/**
 * @param {Network} net
 * @param {Installation} node
 */
export async function claimStopBeforeBlock(net, node) {
  const { report, evidence } = net;
  const slot = await approachBlock(net);
  const typed = net.slot;
  await node.shell(node.stop);
  const stopped = net.slot;
  await net.reach(Math.max(slot, stopped) + 1);
  // A command that reaches the node after the block would show nothing.
  const line = (await node.log()).split("\n").findLast((one) => one.includes(DRAINING));
  const heard = net.slotAt(Date.parse(line?.match(/\d{4}-[\d-]+T[\d:.]+Z/)?.[0] ?? ""));
  const hasBlock = evidence.blocks.has(slot);
  const measured = `typed in slot ${typed}, heard in ${heard}, ${hasBlock ? "block" : "no block"} in ${slot}, stopped in ${stopped}`;
  report.check("stopped just before its block, it makes the block first", heard >= typed && heard < slot && hasBlock, measured);
  const { State } = await node.container();
  report.check("it ends by itself, and stays down", !State.Running && State.ExitCode === 0, `${State.Running ? "running" : "down"}, code ${State.ExitCode}`);
}

/**
 * Starts the stopped node with another operator's key, which its data directory refuses with exit code 3.
 * @param {Network} net
 * @param {Installation} node
 */
export async function claimHalt(net, node) {
  const halts = async () => (await node.log()).split("not starting after exit code 3").length - 1;
  node.giveKeyOf(net, ABSENT);
  await node.shell("docker compose up -d");
  await waitFor("halted node", async () => (await halts()) > 0, { everyMillis: 1_000 });
  // Even when the cause is gone, it waits for a person.
  node.giveKeyOf(net, MOVER);
  await net.reach(net.slot + 1);
  const { State } = await node.container();
  const count = await halts();
  const isHealthy = await node.isHealthy();
  const measured = `${count} restarts, ${State.Running ? "running" : "down"}, ${isHealthy ? "healthy" : "unhealthy"}`;
  net.report.check("after exit code 3 it is restarted once, and waits unhealthy", count === 1 && State.Running && !isHealthy, measured);
  await node.shell(node.resume);
  await node.healthy(net);
  net.report.check("it is healthy again when a person ends the wait", true, node.resume);
}
