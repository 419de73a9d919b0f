// A committee whose operators hear each other only through real go-libp2p-pubsub peers, one of which sends odd messages: see GO-PEERS.md.
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { claimBlocks, claimVotes } from "../../judge/claims.mjs";
import { claimNoSlashableVotes } from "../../judge/safety.mjs";
import { request } from "../../lib/http.mjs";
import { repository } from "../../lib/layout.mjs";
import { examples } from "../../lib/report.mjs";
import { windowOf } from "../../lib/window.mjs";
import { awaitGenesis, startChain } from "../../network/setup/chain.mjs";
import { startProxies } from "../../network/setup/consensus.mjs";
import { operatorName } from "../../network/setup/operators.mjs";
import { claimGossip } from "./claims.mjs";
import { buildGoPeers, linesOf, startGoPeer, startGoPeers } from "./peers.mjs";
import { GO_PEERS, LINKS } from "./plan.mjs";
import { registerStrangers } from "./strangers.mjs";
/** @import { Peer } from "../../lib/types.mjs" */
/** @import { Network } from "../../network/network.mjs" */
/** @import { Line, Outage } from "./judge.mjs" */
/** @import { Form, Mishap } from "./plan.mjs" */

/** The Go peers and the operators start in this time. */
const GENESIS_DELAY_SECONDS = 25;
/** Go's multiplexer gives a silent connection up after 40 s at most. */
const CUT_MILLIS = 45_000;
/** Mishaps begin in the part of a slot in which messages are under way. */
const MISHAP_AT = 0.4;
const SETTLING_SLOTS = 2;

/** Throws where the Go peers cannot be built. */
export function needsGo() {
  const { status, stderr } = spawnSync("scripts/go-peers", ["go", "ssv", "version"], { cwd: repository, encoding: "utf8" });
  if (status !== 0) throw new Error(`the scenario did not run: ${stderr.trim()}`);
}

/**
 * What each operator that answers thinks of its peers, in the form of a Go peer's sample.
 * @param {Network} net
 * @param {Map<string, string>} names by peer id
 * @returns {Promise<Line[]>}
 */
async function sampleOperators(net, names) {
  const samples = net.plan.operators.map(async (operator) => {
    /** @type {{ peers: (Peer & { subnets: number[] })[] }} */
    const { peers } = await request(`${net.layout.apiUrl(operator)}/v1/peers`);
    const neighbours = peers.map(({ id, state, score, subnets }) => [names.get(id) ?? id, { score: score ?? 0, connections: Number(state === "connected"), isSubscribed: subnets.length > 0 }]);
    return /** @type {const} */ ({ type: "sample", by: operatorName(operator), millis: Date.now(), neighbours: Object.fromEntries(neighbours) });
  });
  return (await Promise.allSettled(samples)).flatMap((sample) => (sample.status === "fulfilled" ? [sample.value] : []));
}

/**
 * @param {Network} net
 * @param {Mishap} mishap
 * @returns {Promise<Outage[]>}
 */
async function suffer(net, { slot, cut = [], restart = [], signal = "SIGKILL" }) {
  await net.reach(slot, MISHAP_AT);
  const from = Date.now();
  net.report.note(`slot ${net.slot}: ${cut.length > 0 ? `an unseen cut at ${cut.join(", ")}` : `${signal} for ${restart.join(", ")}`}`);
  for (const name of cut) net.processes.signal(name, "SIGUSR1");
  await Promise.all(restart.map((name) => net.processes.stop(name, { signal })));
  await net.reach(net.slot + 1, MISHAP_AT);
  const to = Date.now();
  for (const name of restart) {
    const operator = net.plan.operators.find((one) => operatorName(one) === name);
    if (operator === undefined) startGoPeer(net, name);
    else net.startOperator(operator);
  }
  return [...restart.map((node) => ({ node, from, to })), ...cut.map((node) => ({ node, peer: LINKS.find((link) => link.to === node)?.from, from, to: from + CUT_MILLIS }))];
}

/**
 * What the operators that answer say against their own gossip.
 * @param {Network} net
 */
async function complaintsOf(net) {
  const statuses = await Promise.all(net.plan.operators.map((operator) => net.status(operator)));
  return statuses.flatMap((status, at) => (status ? [(status.peers.troubled_subnets ?? [{ problem: "no word" }]).map(({ problem }) => `${problem} at operator ${net.plan.operators[at]} in slot ${net.slot},`)] : []));
}

/** @param {Form} form */
export function goPeersScenario({ plan, epochs, passes, mishaps }) {
  const window = windowOf(1, epochs);
  /** @type {Map<string, string>} */
  let names = new Map();

  /**
   * @param {Network} net
   * @param {{ secondsPerSlot: number, step: (text: string) => void }} input
   */
  async function start(net, { secondsPerSlot, step }) {
    const { layout, processes, program } = net;
    step("building the Go peers");
    net.tools.goPeers = await buildGoPeers();
    let keyFile = "";
    const whenRegistered = async () => {
      step("registering the strangers' committee");
      keyFile = await registerStrangers(net);
    };
    await startChain({ layout, processes, program, secondsPerSlot, genesisDelaySeconds: GENESIS_DELAY_SECONDS, step, whenRegistered });
    await startProxies(layout, processes);
    await net.open();
    names = await startGoPeers(net, { keyFile, window, passes });
    for (const operator of plan.operators) net.startOperator(operator);
    step(`${GO_PEERS.length} Go peers and ${plan.operators.length} operators are started in slot ${net.slot}`);
    await awaitGenesis(layout);
    await Promise.all(plan.operators.map((operator) => net.ready(operator)));
  }

  /** @param {Network} net */
  async function run(net) {
    /** @type {Line[]} */
    const samples = [];
    /** @type {Outage[]} */
    const outages = [];
    /** @type {string[][]} */
    const complaints = [];
    net.onSlot = async () => {
      samples.push(...(await sampleOperators(net, names)));
      complaints.push(...(await complaintsOf(net)));
    };
    net.report.section(`${epochs} epochs among Go peers, Glamsterdam from epoch ${plan.forks.glamsterdam}, Boole from epoch ${plan.forks.boole}`);
    for (const mishap of mishaps) outages.push(...(await suffer(net, mishap)));
    await net.reach(window.to + SETTLING_SLOTS);
    await net.onSlot(net.slot);
    writeFileSync(net.layout.log("operators-peers"), samples.map((sample) => `${JSON.stringify(sample)}\n`).join(""));

    claimVotes(net, window);
    claimBlocks(net, window, { share: 1, claim: "every slot has a block that an operator published" });
    claimNoSlashableVotes(net);
    const dead = [...names.values()].filter((name) => !net.processes.isRunning(name));
    net.report.check("every node still runs", dead.length === 0, `${names.size - dead.length} of ${names.size}${examples(dead)}`);
    claimGossip(net, [...samples, ...GO_PEERS.flatMap(({ name }) => linesOf(net.layout, name))], outages);
    net.report.check("no operator ever reported a troubled subnet", complaints.length > 0 && complaints.flat().length === 0, `${complaints.length} samples${examples(complaints.flat())}`);
  }

  return { plan, start, run };
}
