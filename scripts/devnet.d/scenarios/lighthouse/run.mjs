// The main job on real Lighthouse and geth, across Gloas and through a restart of a beacon node, with the operators' default settings and no relay.
import { writeFileSync } from "node:fs";
import path from "node:path";
import { noteRefusals } from "../../judge/claims.mjs";
import { readEpoch } from "../../judge/income/chain.mjs";
import { awaitRewards, chainFile, claimExports } from "../../judge/income/claims.mjs";
import { noteLedgers } from "../../judge/ledger-claims.mjs";
import { claimNoAlert, claimNoFailedDuty, claimReturn } from "../../judge/real-nodes.mjs";
import { claimPairs, signaturesSeen } from "../../judge/signatures.mjs";
import { firstSlotOf } from "../../lib/beacon-api.mjs";
import { senderArgs } from "../../lib/capstan.mjs";
import { request } from "../../lib/http.mjs";
import { needsIsolation } from "../../lib/isolation.mjs";
import { repository } from "../../lib/layout.mjs";
import { range } from "../../lib/plans.mjs";
import { span } from "../../lib/report.mjs";
import { windowOf } from "../../lib/window.mjs";
import { needsGeth } from "../../network/geth/client.mjs";
import { connect } from "../../network/helper/client.mjs";
import { lighthouseProgram, startNode, startNodes, startValidatorClient } from "../../network/lighthouse.mjs";
import { startObserverNode } from "../../network/observer-node.mjs";
import { Prometheus } from "../../network/prometheus.mjs";
import { restartBeacon } from "../../network/real-nodes.mjs";
import { awaitOperators, startChain } from "../../network/setup/chain.mjs";
import { startProxies, startScript } from "../../network/setup/consensus.mjs";
import { publicKeyHex } from "../../network/setup/validators.mjs";
import { claimDuties, payloadCommitteesIn } from "./duties.mjs";
import { SECOND_SIGNER_ALERT, claimNewcomers, maySign, registerNewcomers } from "./newcomers.mjs";
import { CLUSTER, FORK_EPOCH, JUDGED, LAST_EPOCH, LEAVER, LIGHTHOUSE, NEWCOMERS, OTHERS } from "./plan.mjs";
/** @import { Chain } from "../../judge/income/exports.mjs" */
/** @import { Network } from "../../network/network.mjs" */

/** After the slot of its first start an operator searches for a second copy, and its shares have a floor. */
const FIRST_START_SLOTS = 3;
/** Slots within their epochs. */
const AT = { owners: 4, beaconStop: 4, beaconStart: 7, beaconInStep: 20 };
const GWEI_PER_ETHER = 1e9;

export function needsLighthouse() {
  lighthouseProgram();
  needsGeth();
  needsIsolation();
}

/**
 * @param {Network} net
 * @param {{ secondsPerSlot: number, step: (text: string) => void }} input
 */
export async function startLighthouse(net, { secondsPerSlot, step }) {
  const { layout, processes, program, plan } = net;
  await startChain({ layout, processes, program, secondsPerSlot, genesisDelaySeconds: 0, step, startNodes: (_layout, _processes, chain) => startNodes(net, { ...chain, firstProposer: OTHERS.first }) });
  startValidatorClient(net, "others", [NEWCOMERS.live, ...range(OTHERS)]);
  await startProxies(layout, processes);
  await net.open();
  if (net.slot >= firstSlotOf(1) - FIRST_START_SLOTS) throw new Error(`Lighthouse was up in slot ${net.slot}, too late for the duties of epoch 1: the machine is too busy`);
  for (const operator of plan.operators) net.startOperator(operator);
  // A fourth peer for each operator: with three, the shipped alert about few peers is right to fire.
  startObserverNode(net, [net.state.accounts[CLUSTER.account]]);
  startScript(processes, "load", ["network/geth/load.mjs", "--execution", layout.executionUrl]);
  await awaitOperators(layout);
  step(`${plan.operators.length} operators found their validators on chain in slot ${net.slot}`);
}

/**
 * What happens in an epoch beside the duties.
 * @param {Network} net
 * @param {number} epoch
 */
async function actIn(net, epoch) {
  const { report } = net;
  const first = firstSlotOf(epoch);
  if (epoch === FORK_EPOCH) {
    await net.reach(first + AT.owners, 0.6);
    await report.attempt("the registration", () => registerNewcomers(net));
  }
  if (epoch === JUDGED.last) {
    const slots = { stop: first + AT.beaconStop, start: first + AT.beaconStart, latest: first + AT.beaconInStep };
    await report.attempt("the restart of a beacon node", () => restartBeacon(net, slots, startNode));
  }
  // Not earlier: the owner pays for its gas from the account by which the judged blocks' pay is measured.
  if (epoch === LAST_EPOCH) {
    await net.reach(first + AT.owners, 0.6);
    await report.attempt("the request for an exit", () => net.capstan.json("validator", "exit", "--public-key", publicKeyHex(LEAVER), ...senderArgs(net.layout.sender(CLUSTER.account))));
  }
}

/**
 * @param {Network} net
 * @param {Chain} chain
 */
async function claimRewards(net, chain) {
  const [operator] = net.plan.operators;
  writeFileSync(chainFile(net.layout), JSON.stringify(chain));
  await awaitRewards(net, operator, JUDGED.last);
  await claimExports(net, operator, "running", ["--owner", chain.holders[0].owner]);
}

/** @param {Network} net */
export async function runLighthouse(net) {
  const { layout, plan, report } = net;
  /** @type {{ data: { version: string } }} */
  const { data: { version } } = await request(`${layout.beaconUrl}/eth/v1/node/version`);
  const window = windowOf(JUDGED.first, JUDGED.last);
  report.section(`${span(window)} on ${version} and geth, with Gloas from slot ${firstSlotOf(FORK_EPOCH)}: default settings, no relay`);
  const capstan = Object.fromEntries(plan.operators.map((operator) => [operator, layout.apiUrl(operator)]));
  const prometheus = new Prometheus(net, { ruleFiles: [path.join(repository, "deploy", "alerts.yml")], jobs: { capstan }, keepsRules: true });
  await prometheus.ready();

  const beacon = await connect(layout.beaconUrl);
  const owner = net.state.accounts[CLUSTER.account].toLowerCase();
  const holders = range(CLUSTER).map(() => ({ owner, recipient: owner }));
  /** @type {Chain} */
  const chain = { judged: JUDGED, holders, genesis: range(CLUSTER).map((validator) => LIGHTHOUSE.etherOf(validator) * GWEI_PER_ETHER), epochs: [] };
  /** @type {[number, number[]][]} */
  const committees = [];
  for (const epoch of range({ first: 0, last: LAST_EPOCH })) {
    await actIn(net, epoch);
    // Two more blocks take in the last votes.
    await net.reach(firstSlotOf(epoch + 1) + 1, 0.8);
    await report.attempt(`the balances of epoch ${epoch}`, async () => void chain.epochs.push(await readEpoch(net, beacon, epoch, holders)));
    committees.push(...(await payloadCommitteesIn(beacon, epoch)));
    // geth keeps the balances of 128 blocks.
    if (epoch === JUDGED.last) await report.attempt("the duties", () => claimDuties(net, window, new Map(committees)));
  }

  const all = windowOf(0, LAST_EPOCH);
  report.section(`all along, ${span(all)}`);
  const { finalized } = await net.beacon.finality();
  report.check(`epoch ${JUDGED.last} is final, which takes Capstan's attestations`, finalized >= JUDGED.last, `epoch ${finalized} in slot ${net.slot}`);
  const { status } = await net.beacon.validator(LEAVER);
  report.check("the exit that the owner asked for is in the chain", status === "active_exiting", status);
  await claimNoFailedDuty(net, all, maySign);
  await claimReturn(net, firstSlotOf(JUDGED.last) + AT.beaconInStep);
  await claimNewcomers(net, prometheus);
  claimPairs(net, signaturesSeen(net.evidence));
  await claimNoAlert(net, prometheus, SECOND_SIGNER_ALERT);
  report.section(`the rewards of ${span(window)}`);
  await report.attempt("the rewards", () => claimRewards(net, chain));
  noteLedgers(net, all);
  noteRefusals(net);
}
