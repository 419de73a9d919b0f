// Final events under faults: a block that is lost while a node restarts, an execution client that calls its head finalized, and a deep reorganisation.
import { createServer, request } from "node:http";
import { pipeline } from "node:stream";
import { claimFinal, finalize } from "../../judge/events/claims.mjs";
import { claimSame, eventsOf, idsOf } from "../../judge/events/log.mjs";
import { bodyOf, listen } from "../../lib/http.mjs";
import { SLOTS_PER_EPOCH } from "../../lib/layout.mjs";
import { clusterValidators } from "../../lib/plans.mjs";
import { waitFor } from "../../lib/wait.mjs";
import { send, wordCalldata } from "../../network/calls.mjs";
import { liquidateAgain, reactivate } from "../../network/emitter.mjs";
import { reorganise } from "../../network/moving.mjs";
/** @import { Network } from "../../network/network.mjs" */

const RESTARTED = 1;
const DECEIVED = 2;
const SLOTS_OFF = 4;
/** An account without validators. */
const STRANGER = 9;

/**
 * Starts a proxy, and returns its address.
 * @param {number} port
 * @param {string} target
 * @param {(path: string, body: Buffer) => Buffer | null} change the body to pass on; null answers 200 and drops the request
 */
async function startProxy(port, target, change) {
  const server = createServer(async (asked, answer) => {
    const body = await bodyOf(asked).then((bytes) => change(String(asked.url), bytes), () => null);
    if (!body) return answer.end();
    const options = { method: asked.method, headers: { ...asked.headers, "content-length": body.length }, agent: false };
    const passed = request(`${target}${asked.url}`, options, (reply) => {
      answer.writeHead(Number(reply.statusCode), reply.headers).flushHeaders();
      pipeline(reply, answer, () => {});
    });
    return passed.on("error", () => answer.destroy()).end(body);
  });
  return listen(server.unref(), port);
}

/**
 * Restarts all operators behind the faulty clients. The first block from `lost.from` on is accepted and dropped.
 * @param {Network} net
 */
async function startFaults(net) {
  const { basePort, beaconUrl, executionUrl } = net.layout;
  const lost = { from: Infinity, slot: 0 };
  const beacon = await startProxy(basePort + 94, beaconUrl, (path, body) => {
    if (net.slot < lost.from || !/\/beacon\/(blinded_)?blocks(\?|$)/.test(path)) return body;
    lost.slot ||= net.slot;
    return lost.slot === net.slot ? null : body;
  });
  const liar = await startProxy(basePort + 95, executionUrl, (_, body) => Buffer.from(String(body).replace('"finalized"', '"latest"')));
  for (const operator of net.plan.operators) {
    await net.stopOperator(operator);
    await net.restart(operator, { env: { CAPSTAN__BEACON__URLS: beacon, CAPSTAN__EXECUTION__URLS: operator === DECEIVED ? liar : executionUrl } });
  }
  lost.from = net.slot + 3;
  return lost;
}

/**
 * Returns a reader of the events that the deceived node logs from now on.
 * @param {Network} net
 */
async function fromNowOn(net) {
  const known = new Set(idsOf(await eventsOf(net, DECEIVED)));
  /**
   * @param {string[]} types
   * @param {string} [filter] for the node, where it is not these types
   */
  async function logged(types, filter = types.join()) {
    const events = await eventsOf(net, DECEIVED, `&type=${filter}`);
    return events.filter(({ id, type }) => types.includes(type) && !known.has(id));
  }
  return logged;
}

/**
 * Liquidates and reactivates the cluster on a branch that loses.
 * @param {Network} net
 * @param {string} reactivation the hash of the cluster's last transaction
 */
async function claimLosingBranch(net, reactivation) {
  const [cluster] = net.plan.clusters;
  const logged = await fromNowOn(net);
  const liquidation = await liquidateAgain(net, cluster, reactivation);
  await reactivate(net, cluster, liquidation.hash);
  await net.reach(net.slot + 2 * SLOTS_PER_EPOCH);
  const doomed = await logged(["cluster.liquidated", "cluster.reactivated"]);
  const final = doomed.filter((event) => event.final);
  net.report.check("an execution client that calls its head finalized makes nothing final", doomed.length === 2 && final.length === 0, `${final.length} of ${doomed.length} final`);
  const expected = idsOf([...doomed, ...(await logged(["validator.ready"]))]).reverse();
  await reorganise(net, liquidation.block);
  await net.reach(net.slot + 3);
  const reverted = await logged(["event.reverted"], "cluster,validator");
  claimSame(net, "validator.ready is reverted with its reactivation, newest first", { found: reverted.map(({ data }) => String(data.id)), expected });
}

/**
 * Needs a cluster that is liquidated, and of whose validators one has exited.
 * @param {Network} net
 * @param {string} liquidation the hash of that transaction
 */
export async function runFinality(net, liquidation) {
  net.report.section("final events under faults");
  const logged = await fromNowOn(net);
  // The cluster has no balance.
  await send(net, { account: 0, data: wordCalldata("updateNetworkFee", 0), name: "end of the network fee" });
  const reactivation = await reactivate(net, net.plan.clusters[0], liquidation);
  const hasProposed = async () => (await logged(["proposal.made"])).length > 0;
  await waitFor("block of the reactivated cluster", hasProposed, { deadlineMillis: 10 * SLOTS_PER_EPOCH * net.slotMillis, everyMillis: net.slotMillis });
  const lost = await startFaults(net);
  const ofLostBlock = async () => {
    const events = await eventsOf(net, RESTARTED, "&type=proposal,duty.missed");
    return events.filter(({ data }) => Number(data.slot) === lost.slot && (data.role ?? "proposer") === "proposer");
  };
  await waitFor("lost block", async () => lost.slot > 0 && (await ofLostBlock()).length > 0, { deadlineMillis: 5 * SLOTS_PER_EPOCH * net.slotMillis });
  await net.stopOperator(RESTARTED, "SIGKILL");
  const off = { from: net.slot + 1, to: net.slot + SLOTS_OFF };
  await net.reach(off.to + 1);
  await net.restart(RESTARTED);
  await claimLosingBranch(net, reactivation.hash);
  const ready = await logged(["validator.ready"]);
  const active = clusterValidators(net.plan).length - 1;
  net.report.check("each validator was ready once on each branch", ready.length === 2 * active, `${ready.length} events for ${active} validators`);

  const gap = (await eventsOf(net, RESTARTED, "&type=duty.missed")).findLast(({ type }) => type === "duty.gap")?.data;
  net.report.check("a reader of missed duties learns when the node was off", Number(gap?.from_slot) <= off.from && Number(gap?.to_slot) >= off.to, `off in slots ${off.from} to ${off.to}: ${JSON.stringify(gap)}`);
  // When this is final, so is the lost block's slot.
  await send(net, { account: STRANGER, data: wordCalldata("setFeeRecipientAddress", 1), name: "change of a fee recipient" });
  await net.reach(net.slot + 2);
  await finalize(net);
  await claimFinal(net, RESTARTED);
  const { status } = await fetch(`${net.layout.beaconUrl}/eth/v1/beacon/headers/${lost.slot}`);
  const told = (await ofLostBlock()).filter((event) => event.final).map(({ type, data }) => `${type} (${data.reason})`).sort().join(", ");
  const missed = "duty.missed (not_canonical), proposal.missed (not_canonical)";
  net.report.check("a block that was lost before a restart is final only as missed", status === 404 && told === missed, `slot ${lost.slot}: the beacon node answers ${status}, the log says ${told}`);
}
