// What the questions about rewards cost a real Prysm whose state is of the main network's size. Its clock stands still and it is given one block
// after the other, so that all its processor time belongs to one block or one question.
import { ssz } from "@lodestar/types";
import { epochOf, firstSlotOf } from "../../lib/beacon-api.mjs";
import { givenCount } from "../../lib/given.mjs";
import { request } from "../../lib/http.mjs";
import { needsIsolation } from "../../lib/isolation.mjs";
import { valueOrNew } from "../../lib/maps.mjs";
import { examples } from "../../lib/report.mjs";
import { sleep, waitFor } from "../../lib/wait.mjs";
import { geth, needsGeth } from "../../network/geth/client.mjs";
import { genesisOf, prysmProgram, startNodes } from "../../network/prysm.mjs";
import { writeNetworkFile } from "../../network/setup/network-file.mjs";
import { ACTIVE_SHARE, LargeChain } from "./chain.mjs";
import { AS_OPENER, byDefault, byRewardsRoutes } from "./questions.mjs";
/** @import { Plan } from "../../lib/types.mjs" */
/** @import { Network } from "../../network/network.mjs" */
/** @import { Request, Step } from "./questions.mjs" */

/**
 * These validators have keys of their own, and the seats of the sync committee.
 * @satisfies {Plan}
 */
export const REWARDS_COST = { name: "rewards-cost", preset: "mainnet", operators: [], validators: 512, helper: null, clusters: [], beacons: ["beacon"], forks: { fulu: 0 }, shardCommitteePeriod: 64 };

const OWN = 1_000;
const SECONDS_PER_SLOT = 3_600;
/** The epoch that is asked about, one block into the next. */
const EPOCH = 1;
/** No later: after each block that is over an epoch old, Prysm advances its state to the slot after the clock's. */
const CLOCK_SLOT = firstSlotOf(EPOCH + 2) - 2;
/** How often the questions are repeated that replay nothing. */
const ROUNDS = 5;
/** A node begins questions between 78 and 94 % of a slot of 12 s. What is left then waits for the next block. */
const TURN_MILLIS = 1_920;
const PATIENCE_MILLIS = 120_000;
const QUIET = { millis: 100, busyMillis: 10 };

const countOfValidators = () => givenCount("CAPSTAN_PRYSM_VALIDATORS", { usual: 2_300_000, least: 10_000, most: 4_000_000 });

export function needsRewardsCost() {
  prysmProgram();
  countOfValidators();
  needsGeth();
  needsIsolation();
}

/** @param {Network} net */
async function start(net) {
  const { layout, processes } = net;
  const behindSeconds = CLOCK_SLOT * SECONDS_PER_SLOT;
  await geth.start(layout, processes, behindSeconds + SECONDS_PER_SLOT);
  // A beacon node's key is made with `capstan`, which asks for a network.
  writeNetworkFile(layout, { contract: await geth.deployRegistry(layout), secondsPerSlot: 12 });
  const clock = { genesisTime: Math.floor(Date.now() / 1000) - behindSeconds, secondsPerSlot: SECONDS_PER_SLOT };
  const engine = (await geth.handOver?.(layout, processes, clock))?.engine;
  if (!engine) throw new Error("geth has no engine API");
  const genesis = await genesisOf(net.plan, { ...clock, executionHead: engine.head });
  const chain = new LargeChain(genesis, { validators: countOfValidators(), executionUrl: layout.executionUrl });
  await startNodes(net, { ...clock, engine }, genesis);
  return chain;
}

/**
 * Prysm's processor time so far, once it has finished what it does in the background.
 * @param {Network} net
 */
function usedWhenQuiet({ processes }) {
  const used = () => processes.processorMillisOf("beacon");
  const look = async () => {
    const before = used();
    await sleep(QUIET.millis);
    return used() - before <= QUIET.busyMillis && used();
  };
  return waitFor("pause in Prysm's work", look, { deadlineMillis: PATIENCE_MILLIS, everyMillis: 0 });
}

/** @typedef {{ requests: number, processorMillis: number, slowestMillis: number }} Cost */

/** What was spent, by what for and by the round. */
class Costs {
  /** @type {Map<string, Map<number, Cost>>} */
  #all = new Map();

  /**
   * @param {string} name
   * @param {number} round
   * @param {number} processorMillis
   * @param {number[]} latencies
   */
  add(name, round, processorMillis, latencies) {
    const cost = valueOrNew(valueOrNew(this.#all, name, () => new Map()), round, () => ({ requests: 0, processorMillis: 0, slowestMillis: 0 }));
    cost.requests += latencies.length;
    cost.processorMillis += processorMillis;
    cost.slowestMillis = Math.max(cost.slowestMillis, ...latencies);
  }

  lines() {
    return [...this.#all].map(([name, byRound]) => {
      const costs = [...byRound.values()];
      /** @param {keyof Cost} kind */
      const each = (kind) => costs.map((cost) => Math.round(cost[kind])).join(", ");
      return `${name}: ${costs[0].requests} requests; processor ${each("processorMillis")} ms; slowest answer ${each("slowestMillis")} ms`;
    }).sort();
  }
}

/**
 * @param {Network} net
 * @param {Request} asked
 * @returns {Promise<{ data: unknown }>}
 */
function ask({ layout }, { path, body }) {
  const ids = body?.map(String);
  const sent = ids && { method: "POST", body: JSON.stringify(path.endsWith("/validators") ? { ids } : ids) };
  return request(`${layout.beaconUrl}${path}`, { ...sent, timeoutMillis: PATIENCE_MILLIS });
}

/** @param {Network} net */
export async function runRewardsCost(net) {
  const { layout, report } = net;
  const chain = await start(net);
  const active = Math.round(countOfValidators() * ACTIVE_SHARE);
  report.section(`Prysm with ${countOfValidators()} validators, ${active} of them active and ${OWN} ours`);
  const own = Array.from({ length: OWN }, (_unused, at) => active - 1 - at * Math.floor((active - net.plan.validators) / OWN));
  const members = [...new Set(chain.state.epochCtx.currentSyncCommitteeIndexed.validatorIndices)].slice(0, 16);
  const costs = new Costs();
  /** By the state transition here: our balances by the root of a state, and what our attestations earned by the epoch. @type {Map<string, number[]>} */
  const truths = new Map();
  /** @type {{ compared: number, wrong: string[] }} */
  const answers = { compared: 0, wrong: [] };
  let used = await usedWhenQuiet(net);
  const spent = async () => -used + (used = await usedWhenQuiet(net));

  async function importBlock() {
    const closing = own.map((index) => chain.state.balances.get(index));
    const { block, before } = await chain.next();
    const { slot } = block.message;
    truths.set(`${chain.blocks[slot].stateRoot}/validator_balances`, own.map((index) => chain.state.balances.get(index)));
    if (slot === firstSlotOf(epochOf(slot))) truths.set(`attestations/${epochOf(slot) - 2}`, own.map((index, at) => before.balances.get(index) - closing[at]));
    const body = JSON.stringify({ signed_block: ssz.fulu.SignedBeaconBlock.toJson(block), kzg_proofs: [], blobs: [] });
    const began = performance.now();
    await request(`${layout.beaconUrl}/eth/v2/beacon/blocks`, { method: "POST", body, headers: { "eth-consensus-version": "fulu" }, timeoutMillis: PATIENCE_MILLIS });
    const latency = performance.now() - began;
    const millis = await spent();
    if (slot > firstSlotOf(EPOCH) + 1 && slot <= firstSlotOf(EPOCH + 1) + 1) costs.add("for scale, the import of an epoch's blocks", 0, millis, [latency]);
  }

  /**
   * @param {string} path
   * @param {unknown} data
   */
  function compare(path, data) {
    const truth = truths.get(path.split("/").slice(-2).join("/"));
    if (!truth) return;
    const rows = /** @type {Record<string, string>[]} */ (Array.isArray(data) ? data : /** @type {{ total_rewards: unknown }} */ (data).total_rewards);
    for (const row of rows) {
      const index = Number(row.index ?? row.validator_index);
      if (!own.includes(index)) continue;
      const told = ["balance", "source", "target", "head", "inactivity"].reduce((all, part) => all + Number(row[part] ?? 0), 0);
      answers.compared += 1;
      if (told !== truth[own.indexOf(index)]) answers.wrong.push(`[${path}, validator ${index}: ${told}]`);
    }
  }

  /**
   * Returns the time that the answers took.
   * @param {string} way
   * @param {Step} step
   */
  async function measure(way, step, round = 0) {
    const latencies = [];
    for (const asked of step.requests) {
      const began = performance.now();
      const { data } = await ask(net, asked);
      latencies.push(performance.now() - began);
      compare(asked.path, data);
    }
    const processorMillis = await spent();
    for (const name of ["all", `of that, ${step.name}`]) costs.add(`${way}, ${step.when}: ${name}`, round, processorMillis, latencies);
    return latencies.reduce((all, one) => all + one, 0);
  }

  while (chain.state.slot <= firstSlotOf(EPOCH + 1)) await importBlock();
  const subject = { epoch: EPOCH, blocks: chain.blocks, own, members };
  for (let round = 0; round < ROUNDS; round++) {
    for (const step of byDefault(subject)) if (round === ROUNDS - 1 || step.when !== AS_OPENER) await measure("default", step, round);
  }
  let millis = 0;
  for (const step of byRewardsRoutes(subject)) {
    millis += await measure("rewards routes alone", step);
    if (millis < TURN_MILLIS || chain.state.slot === CLOCK_SLOT) continue;
    await importBlock();
    millis = 0;
  }

  for (const line of costs.lines()) report.note(line);
  report.note(`Prysm has ${net.processes.megabytesOf("beacon")} MiB`);
  const head = await net.beacon.headSlot();
  report.check("Prysm followed the chain", head === chain.state.slot, `to slot ${head} of ${chain.state.slot}`);
  report.check("its balances and attestation rewards are those of Lodestar's state transition", answers.compared > OWN && answers.wrong.length === 0, `${answers.compared - answers.wrong.length} of ${answers.compared}${examples(answers.wrong)}`);
}
