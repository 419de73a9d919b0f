// The main job on real Prysm and geth, with the operators' default settings and no relay, through a restart of a beacon node and of an operator.
import path from "node:path";
import { accountRecipients } from "../../judge/chain.mjs";
import { claimBlocks, claimSync, claimVotes, noteRefusals, recipientsOf } from "../../judge/claims.mjs";
import { noteLedgers } from "../../judge/ledger-claims.mjs";
import { claimNoAlert, claimNoFailedDuty, claimReturn } from "../../judge/real-nodes.mjs";
import { claimPairs, signaturesSeen } from "../../judge/signatures.mjs";
import { firstSlotOf } from "../../lib/beacon-api.mjs";
import { outputOf } from "../../lib/command.mjs";
import { request } from "../../lib/http.mjs";
import { needsIsolation } from "../../lib/isolation.mjs";
import { repository } from "../../lib/layout.mjs";
import { valueAt } from "../../lib/maps.mjs";
import { clusterValidators } from "../../lib/plans.mjs";
import { examples } from "../../lib/report.mjs";
import { waitFor } from "../../lib/wait.mjs";
import { windowOf } from "../../lib/window.mjs";
import { needsGeth } from "../../network/geth/client.mjs";
import { startObserverNode } from "../../network/observer-node.mjs";
import { Prometheus } from "../../network/prometheus.mjs";
import { prysmProgram, startNode, startNodes } from "../../network/prysm.mjs";
import { restartBeacon } from "../../network/real-nodes.mjs";
import { awaitOperators, startChain } from "../../network/setup/chain.mjs";
import { startProxies } from "../../network/setup/consensus.mjs";
import { operatorName } from "../../network/setup/operators.mjs";
import { countRequests } from "./judge.mjs";
import { FIRST_FINALITY, epochsOf } from "./plan.mjs";
/** @import { Network } from "../../network/network.mjs" */

const RESTARTED_OPERATOR = 2;
/** After the slot of its first start an operator searches for a second copy, and its shares have a floor. */
const FIRST_START_SLOTS = 3;
/** Slots of the epoch of the restarts. */
const AT = { beaconStop: 3, beaconStart: 6, operatorStop: 16 };
/** After the last judged slot: a block takes its votes, and the next has the epoch's finality. */
const SETTLING_SLOTS = 2;

export function needsPrysm() {
  prysmProgram();
  epochsOf();
  needsGeth();
  needsIsolation();
}

/**
 * @param {Network} net
 * @param {{ secondsPerSlot: number, step: (text: string) => void }} input
 */
export async function startPrysm(net, { secondsPerSlot, step }) {
  const { layout, processes, program, plan } = net;
  await startChain({ layout, processes, program, secondsPerSlot, genesisDelaySeconds: 0, step, startNodes: (_layout, _processes, chain) => startNodes(net, chain) });
  await startProxies(layout, processes);
  await net.open();
  if (net.slot >= firstSlotOf(1) - FIRST_START_SLOTS) throw new Error(`Prysm was up in slot ${net.slot}, too late for the duties of epoch 1: the machine is too busy`);
  for (const operator of plan.operators) net.startOperator(operator);
  // A fourth peer for each operator: with three, the shipped alert about few peers is right to fire.
  startObserverNode(net, [net.state.accounts[plan.clusters[0].account]]);
  await awaitOperators(layout);
  step(`${plan.operators.length} operators found their validators on chain in slot ${net.slot}`);
}

/**
 * As the service does it, with a drain; the validators propose in every second slot, so that looks ahead by one. The operator stays down until
 * Prometheus has noticed. Returns the slot in which it is back.
 * @param {Network} net
 * @param {number} first slot of the epoch
 * @param {Prometheus} prometheus
 */
async function restartOperator(net, first, prometheus) {
  await net.reach(first + AT.operatorStop, 0.5);
  await outputOf(net.program, ["drain", "--slots", "1", "--config", "capstan.toml"], { cwd: net.layout.operatorDir(RESTARTED_OPERATOR), timeoutMillis: firstSlotOf(1) * net.slotMillis });
  await net.processes.stop(operatorName(RESTARTED_OPERATOR));
  const stopped = net.slot;
  await waitFor("alert rule that notices the stopped operator", async () => (await prometheus.query(`ALERTS{alertname="CapstanDown",instance="${RESTARTED_OPERATOR}"}`)).length > 0);
  await net.restart(RESTARTED_OPERATOR);
  net.report.note(`operator ${RESTARTED_OPERATOR} was stopped in slot ${stopped} and ready in slot ${net.slot}`);
  return net.slot;
}

/** @param {Network} net */
function claimNoRelay(net) {
  const registrations = [...net.evidence.traffic.values()].flatMap(({ exchanges }) => exchanges.filter((exchange) => exchange.path.endsWith("/register_validator")));
  const refused = registrations.filter(({ status }) => status !== null && status >= 400).length;
  net.report.check("registrations were among the duties, and met no relay", refused > 0 && registrations.every(({ status }) => status !== 200), `${refused} of ${registrations.length} requests refused`);
}

/**
 * @param {Network} net
 * @param {number} last epoch
 */
async function claimChain(net, last) {
  const { report, evidence } = net;
  const window = windowOf(1, last);
  const ours = clusterValidators(net.plan);
  /** @param {number | undefined} proposer */
  const isCounted = (proposer) => proposer !== undefined && ours.includes(proposer);
  claimVotes(net, window);
  claimSync(net, window);
  claimBlocks(net, window, { isCounted, claim: "98 % of Capstan's proposals are in the chain" });
  const blocks = new Map([...evidence.blocks].filter(([, { message }]) => isCounted(Number(message.proposer_index))));
  const { due, right, wrong } = accountRecipients({ window, blocks, recipientOf: recipientsOf(net) });
  report.check("each of them pays the cluster's owner", due > 0 && right === due, `${right} of ${due}${examples(wrong, ({ slot, paid }) => `${slot} pays ${paid}`)}`);
  const { finalized } = await net.beacon.finality();
  if (last < FIRST_FINALITY) return report.note(`finality and slashable pairs are not judged: these take ${FIRST_FINALITY} epochs`);
  report.check(`epoch ${last - 1} is final, which takes Capstan's attestations`, finalized >= last - 1, `epoch ${finalized} in slot ${net.slot}`);
  claimPairs(net, signaturesSeen(evidence));
}

/**
 * @param {Network} net
 * @param {number} epoch
 */
function noteRequests(net, epoch) {
  const [from, to] = [epoch, epoch + 1].map((each) => net.slotStartMicros(firstSlotOf(each)));
  const counted = net.plan.operators.map((operator) => ({ operator, ...countRequests(valueAt(net.evidence.traffic, operator).exchanges, from, to) }));
  for (const { operator, all, nodes, unserved } of counted) {
    net.report.note(`operator ${operator}: ${all} requests (${[...nodes].map(([node, count]) => `${count} to ${node}`).join(", ")}), ${unserved} refused or unanswered`);
  }
  net.report.note(`those of operator ${counted[0].operator} by route:`);
  for (const [route, count] of counted[0].routes) net.report.note(`${String(count).padStart(6)} ${route}`);
}

/** @param {Network} net */
export async function runPrysm(net) {
  const { layout, plan, report } = net;
  const { last, restarts, ordinary } = epochsOf();
  /** @type {{ data: { version: string } }} */
  const { data: { version } } = await request(`${layout.beaconUrl}/eth/v1/node/version`);
  report.section(`epochs 1 to ${last} on ${version} and geth: default settings, no relay`);
  const capstan = Object.fromEntries(plan.operators.map((operator) => [operator, layout.apiUrl(operator)]));
  const prometheus = new Prometheus(net, { ruleFiles: [path.join(repository, "deploy", "alerts.yml")], jobs: { capstan }, keepsRules: true });
  await prometheus.ready();

  const first = firstSlotOf(restarts);
  await report.attempt("the restart of a beacon node", () => restartBeacon(net, { stop: first + AT.beaconStop, start: first + AT.beaconStart, latest: first + AT.operatorStop }, startNode));
  const back = await restartOperator(net, first, prometheus);
  const all = windowOf(0, last);
  await net.reach(Math.max(all.to, back + SETTLING_SLOTS) + SETTLING_SLOTS);

  await claimNoFailedDuty(net, all);
  claimNoRelay(net);
  await claimChain(net, last);
  await claimReturn(net, back);
  await claimNoAlert(net, prometheus);
  noteLedgers(net, all);
  noteRefusals(net);
  report.section(ordinary === null ? `requests to the beacon nodes in epoch ${restarts}, with its restarts` : `requests to the beacon nodes in an ordinary epoch (${ordinary})`);
  noteRequests(net, ordinary ?? restarts);
}
