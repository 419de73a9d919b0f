// The event stream under crashes: a node and a consumer are killed again and again while the contract and the duties go on. Then finality under faults.
import { randomInt } from "node:crypto";
import { readFileSync } from "node:fs";
import { claimAgreement, claimContractEvents, claimDuties, claimFinal, claimFinalProposals, claimSchemas, finalize } from "../../judge/events/claims.mjs";
import { claimSame, eventsOf, idsOf } from "../../judge/events/log.mjs";
import { CHAIN_ID, SLOTS_PER_EPOCH } from "../../lib/layout.mjs";
import { sleep, waitFor } from "../../lib/wait.mjs";
import { askToExit, liquidate, send, wordCalldata } from "../../network/calls.mjs";
import { startEmitter } from "../../network/emitter.mjs";
import { registerGarbled } from "../../network/garbled.mjs";
import { reorganise } from "../../network/moving.mjs";
import { OBSERVER, startObserverNode } from "../../network/observer-node.mjs";
import { SUBSCRIBED, act, printed, subscribe } from "../../network/subscribers.mjs";
import { startBadTargets } from "./bad-targets.mjs";
import { runFinality } from "./finality.mjs";
import { idsInStream, natsServer } from "./nats.mjs";
/** @import { Plan } from "../../lib/types.mjs" */
/** @import { Network } from "../../network/network.mjs" */

/** @satisfies {Plan} */
export const EVENTS = {
  name: "events",
  operators: [1, 2, 3, 4],
  validators: 64,
  helper: { first: 16, last: 63 },
  clusters: [{ account: 6, operators: [1, 2, 3, 4], first: 0, last: 15 }],
  beacons: ["beacon"],
  forks: { fulu: 0, boole: 1 },
  shardCommitteePeriod: 1,
};

const KILLED = 4;
const STEADY = [1, 2, 3];
const KILLS = 100;
const EVENTS_PER_KILL = 20;
/** A node lives up to this long after it has opened its registry. */
const LIFE_MILLIS = 1_000;

/**
 * What listens to the killed node, as processes by name.
 * @param {Network} net
 */
function listenersOf({ layout, processes, program }) {
  const [webhookPort, natsPort] = [90, 91].map((offset) => layout.basePort + offset);
  const url = layout.apiUrl(KILLED);
  /** @type {Record<string, string[]>} */
  const commands = {
    nats: [natsServer(), "-js", "-a", "127.0.0.1", "-p", String(natsPort), "-sd", "nats"],
    consumer: [program, "events", "--follow", "--json", "--cursor-file", "consumer.cursor", "--api-url", url],
    "assigned.sh": ["sh", "-c", printed("assigned.sh")],
    "trouble.py": ["python3", "-c", printed("trouble.py")],
    "receiver.py": ["python3", "-c", printed("receiver.py")],
  };
  /** @param {string} name */
  const start = (name) => {
    const [command, ...args] = commands[name];
    processes.start(name, { command, args, cwd: layout.operatorDir(KILLED), env: { CAPSTAN_URL: url, PORT: String(webhookPort), no_proxy: "127.0.0.1" } });
  };
  return { webhookPort, natsPort, start, startAll: () => Object.keys(commands).forEach(start) };
}

/**
 * @param {Network} net
 * @param {ReturnType<typeof listenersOf>} listeners
 * @param {Awaited<ReturnType<typeof startEmitter>>} emitter
 */
async function killAgainAndAgain(net, listeners, emitter) {
  const kills = { node: 0, consumer: 0 };
  const killNode = async () => {
    await sleep(randomInt(LIFE_MILLIS));
    kills.node += Number(net.isRunning(KILLED));
    await net.stopOperator(KILLED, "SIGKILL");
  };
  const killConsumer = async () => {
    await sleep(randomInt(LIFE_MILLIS));
    kills.consumer += Number(net.processes.isRunning("consumer"));
    await net.processes.stop("consumer", { signal: "SIGKILL" });
    listeners.start("consumer");
  };
  const from = net.slot;
  for (let round = 1; round <= KILLS; round++) {
    await Promise.all([killNode(), killConsumer(), emitter.emit(EVENTS_PER_KILL)]);
    if (round === KILLS / 4) await reorganise(net, (await emitter.flush()).block - 2);
    net.startOperator(KILLED, SUBSCRIBED);
    await waitFor("open registry", async () => (await net.status(KILLED))?.registry.block, { everyMillis: 50 });
    if (round === KILLS / 2) await net.processes.stop("nats", { signal: "SIGKILL" });
    if (round === KILLS / 2 + 5) listeners.start("nats");
  }
  net.report.check("both were running whenever they were killed", kills.node === KILLS && kills.consumer === KILLS, `node ${kills.node} times, consumer ${kills.consumer} times, slots ${from} to ${net.slot}`);
}

/**
 * A test event passes every filter: whoever has it has had everything before.
 * @param {Network} net
 * @param {ReturnType<typeof listenersOf>} listeners
 */
async function claimListeners(net, { natsPort, webhookPort }) {
  /** @type {{ id: string }} */
  const last = await act(net, KILLED, "test");
  /** @param {string[]} ids */
  const upToLast = (ids) => ids.includes(last.id) && ids.slice(0, ids.indexOf(last.id));
  /** @param {string} name */
  const output = (name) => async () => {
    const firstOfEachLine = new RegExp(`(?:^|"1.0","id":")(${CHAIN_ID}:[\\w:-]+)`, "gm");
    return [...readFileSync(net.layout.log(name), "utf8").matchAll(firstOfEachLine)].map(([, id]) => id);
  };
  for (const { claim, read, filter = "", mayRepeat = true } of [
    { claim: "the killed consumer got every event, in order", read: output("consumer") },
    { claim: "the restarted nats-server has every event once, in order", read: () => idsInStream(natsPort), mayRepeat: false },
    { claim: "the handbook's webhook receiver verified every event, in order", read: output("receiver.py") },
    { claim: "the handbook's shell script listed its events", read: output("assigned.sh"), filter: "&type=validator.assigned" },
    { claim: "the handbook's Python script followed its events", read: output("trouble.py"), filter: "&type=duty.missed,operator.silent,operator.back" },
  ]) {
    await net.report.attempt(claim, async () => {
      const found = await waitFor("test event", async () => upToLast(await read()), { deadlineMillis: 30_000 });
      claimSame(net, claim, { found, expected: upToLast(idsOf(await eventsOf(net, KILLED, filter))) || [], mayRepeat });
    });
  }
  const headers = { "webhook-id": last.id, "webhook-timestamp": String(Math.floor(Date.now() / 1000)), "webhook-signature": `v1,${"A".repeat(43)}=` };
  const { status } = await fetch(`http://127.0.0.1:${webhookPort}/`, { method: "POST", headers, body: "{}" });
  net.report.check("the receiver refuses a wrong signature", status === 401, `status ${status}`);
}

/**
 * Registers a validator with a share that one operator cannot open, and removes it again.
 * @param {Network} net
 */
async function claimGarbledShare(net) {
  const { capstan, layout, plan, state } = net;
  await registerGarbled(net);
  await net.reach(net.slot + 2);
  const found = (await Promise.all(plan.operators.map((operator) => eventsOf(net, operator, "&type=validator.share_unusable")))).flat();
  if (!net.report.check("one operator reports a garbled share", found.length === 1, found.map(({ data }) => data.because).join(" | "))) return;
  const [{ data }] = found;
  await capstan.removeValidator({ ...layout.sender(state.accounts.indexOf(String(data.owner))), publicKey: String(data.validator), operators: plan.operators });
}

/** @param {Network} net */
export async function runEvents(net) {
  const [cluster] = net.plan.clusters;
  startObserverNode(net, [net.state.accounts[cluster.account]]);
  const listeners = listenersOf(net);
  const badTargets = await startBadTargets(net);
  await subscribe(net, KILLED, printed("subscribers.toml").replace(":8080", `:${listeners.webhookPort}`).replace(":4222", `:${listeners.natsPort}`));
  listeners.startAll();
  const emitter = await startEmitter(net);
  await net.reach(Math.max(SLOTS_PER_EPOCH, net.slot + 2));
  const from = net.slot;
  await askToExit(net, 0);
  // The cluster has no balance, so any fee ends its runway.
  await send(net, { account: 0, data: wordCalldata("setAccounting", 1), name: "start of accounting" });
  await send(net, { account: 0, data: wordCalldata("updateNetworkFee", 1_000_000_000), name: "network fee" });
  await badTargets.judge(emitter);

  net.report.section(`a node and a consumer that are killed ${KILLS} times`);
  await killAgainAndAgain(net, listeners, emitter);
  const settled = net.slot - 1;
  await net.ready(KILLED);
  await net.reach(net.slot + SLOTS_PER_EPOCH);
  await send(net, { account: 0, data: wordCalldata("setAccounting", 0), name: "end of accounting" });
  await emitter.end();
  const liquidation = await liquidate(net, cluster);
  await net.reach(net.slot + SLOTS_PER_EPOCH);
  await claimContractEvents(net, [...net.plan.operators, OBSERVER]);
  for (const operator of [STEADY[0], KILLED]) await claimDuties(net, operator, settled);
  await claimAgreement(net, { steady: [...STEADY, OBSERVER], killed: KILLED, from });
  await claimGarbledShare(net);
  await claimListeners(net, listeners);
  await finalize(net);
  await claimFinal(net, KILLED);
  await claimFinal(net, STEADY[0]);
  await claimFinalProposals(net, STEADY[0]);
  await net.report.attempt("final events under faults", () => runFinality(net, liquidation.hash));
  await claimSchemas(net);
}
