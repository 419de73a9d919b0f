// Final events under faults: a block that is lost while a node restarts, an execution client that calls its head finalized, and a deep reorganisation.
import { createServer, request } from "node:http";
import { pipeline } from "node:stream";
import { claimFinal, claimSchemas, finalize } from "../../judge/events/claims.mjs";
import { claimSame, eventsOf, idsOf } from "../../judge/events/log.mjs";
import { bodyOf, listen } from "../../lib/http.mjs";
import { SLOTS_PER_EPOCH } from "../../lib/layout.mjs";
import { waitFor } from "../../lib/wait.mjs";
import { liquidate } from "../../network/calls.mjs";
import { reactivate, startEmitter } from "../../network/emitter.mjs";
import { reorganise } from "../../network/moving.mjs";
/** @import { Network } from "../../network/network.mjs" */

const RESTARTED = 1;
const DECEIVED = 2;
const SLOTS_OFF = 4;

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
 * Reactivates the cluster on a branch that loses.
 * @param {Network} net
 */
async function claimLosingBranch(net) {
  const [cluster] = net.plan.clusters;
  const ready = async () => (await eventsOf(net, DECEIVED, "&type=validator.ready")).filter(({ type }) => type === "validator.ready");
  const before = (await ready()).length;
  const liquidation = await liquidate(net, cluster);
  await reactivate(net, cluster, liquidation.hash);
  await net.reach(net.slot + 2 * SLOTS_PER_EPOCH);
  const doomed = await eventsOf(net, DECEIVED, "&type=cluster.liquidated,cluster.reactivated");
  const final = doomed.filter((event) => event.final);
  net.report.check("an execution client that calls its head finalized makes nothing final", doomed.length === 2 && final.length === 0, `${final.length} of ${doomed.length} final`);
  const expected = idsOf([...doomed, ...(await ready()).slice(before)]).reverse();
  await reorganise(net, liquidation.block);
  await net.reach(net.slot + 3);
  const reverted = (await eventsOf(net, DECEIVED, "&type=cluster,validator")).filter(({ type }) => type === "event.reverted");
  claimSame(net, "validator.ready is reverted with its reactivation, newest first", { found: reverted.map(({ data }) => String(data.id)), expected });
  const count = (await ready()).length;
  net.report.check("each validator was ready once on each branch", count === 2 * before, `${count} events for ${before} validators`);
}

/** @param {Network} net */
export async function runFinality(net) {
  net.report.section("final events under faults");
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
  await claimLosingBranch(net);

  const gap = (await eventsOf(net, RESTARTED, "&type=duty.missed")).findLast(({ type }) => type === "duty.gap")?.data;
  net.report.check("a reader of missed duties learns when the node was off", Number(gap?.from_slot) <= off.from && Number(gap?.to_slot) >= off.to, `off in slots ${off.from} to ${off.to}: ${JSON.stringify(gap)}`);
  await startEmitter(net);
  await net.reach(net.slot + 2);
  await finalize(net);
  await claimFinal(net, RESTARTED);
  const { status } = await fetch(`${net.layout.beaconUrl}/eth/v1/beacon/headers/${lost.slot}`);
  const told = (await ofLostBlock()).filter((event) => event.final).map(({ type, data }) => `${type} (${data.reason})`).sort().join(", ");
  const missed = "duty.missed (not_canonical), proposal.missed (not_canonical)";
  net.report.check("a block that was lost before a restart is final only as missed", status === 404 && told === missed, `slot ${lost.slot}: the beacon node answers ${status}, the log says ${told}`);
  await claimSchemas(net);
}
