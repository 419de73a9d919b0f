// What monitoring sees: a real Prometheus scrapes the operators and an observer while one thing after the other goes wrong, until every alert that this network can give has fired.
// CAPSTAN_SSV_STACK may name a checkout of ssvlabs/ssv-stack: its dashboard and alert rules are then judged too.
import { readdirSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import { post, request } from "../../lib/http.mjs";
import { repository } from "../../lib/layout.mjs";
import { STATUSES, range } from "../../lib/plans.mjs";
import { examples } from "../../lib/report.mjs";
import { sleep, waitFor } from "../../lib/wait.mjs";
import { liquidate, send, topUp, wordCalldata } from "../../network/calls.mjs";
import { startWithWrongClock } from "../../network/faketime.mjs";
import { GARBLED, GARBLED_VALIDATOR, registerGarbled } from "../../network/garbled.mjs";
import { OBSERVER, startObserverNode } from "../../network/observer-node.mjs";
import { buildDiskLibrary } from "../../network/preload.mjs";
import { Prometheus } from "../../network/prometheus.mjs";
import { operatorName } from "../../network/setup/operators.mjs";
import { publicKeyHex } from "../../network/setup/validators.mjs";
import { StandIn } from "../../network/stand-in.mjs";
import { subscribe } from "../../network/subscribers.mjs";
import { startOddBeacon } from "../../network/odd-beacon.mjs";
import { slash } from "./slashing.mjs";
import { claimStatus } from "./status.mjs";
/** @import { DutyRow, Plan, Range } from "../../lib/types.mjs" */
/** @import { Network } from "../../network/network.mjs" */
/** @import { AnyFault } from "../../network/stand-in.mjs" */

const [FUNDED, LIQUIDATED] = STATUSES.clusters;
/** The operator with a doppelganger check at its start. */
const WATCHER = 2;

/**
 * Under today's rules, which the published dashboard is made for. One validator has stake that no oracle reports.
 * @satisfies {Plan}
 */
export const MONITORING = {
  ...STATUSES,
  name: "monitoring",
  forks: { fulu: 0 },
  doppelganger: [WATCHER],
  asksBuilder: true,
  etherOf: (validator) => (validator === LIQUIDATED.first ? 64 : 32),
};

const STACK = process.env.CAPSTAN_SSV_STACK;
const DASHBOARDS = path.join(repository, "deploy", "grafana");
/** Panels of the published dashboard that may be empty: they show rejected messages and the like. */
const EMPTY_PANELS = 6;
/** Participation is measured over 64 slots. */
const PATIENCE_SLOTS = 64;
/** A cause waits one step, its symptoms three. */
const STEP_SECONDS = 3;
/** The panels that have data only with a remote signer or a standby group, or after a loss. Each has words in the place of "No data". */
const OPTIONAL_PANELS = /signer|group|^Losses/i;
/** The alerts that this network cannot give. deploy/tests/alerts.yml has them. */
const WITHOUT_CAUSE = [
  // It has no standby group (the scenario `standby` fires those), no remote signer, no small disk, and no Gloas and so no preferences or payloads of their own.
  /^Capstan(Standby|Signer|Disk|Preferences|BuildersMissing|Payload)/,
  // Its rules never change; the scenario `out-of-date` raises the cause.
  /^CapstanOutOfDate$/,
  // An operator's beacon nodes are proxies of one node, so they have the same blocks.
  /^CapstanBeaconNode(OtherBranch|Behind)$/,
  // It counts 15 whole minutes, and no beacon node here fails a request for so long.
  /^CapstanBeaconNodeUnresponsive$/,
  // Registrations are signed once in ten epochs: too seldom for a share of them to fail here.
  /^CapstanRegistrationsFail$/,
  // The slashing pages in the place of the brake, and no key here runs twice for long.
  /^Capstan(SlashingBrake|SecondSigner)/,
  // Every peer here is an operator that forwards what it hears, so no subnet has peers and brings nothing.
  /^CapstanSubnet/,
  // Only one committee has duties when operators die.
  /^CapstanCommitteesDown$/,
  // It may come after any of the faults, and stays for a day.
  /^CapstanScoreLow$/,
  // These are for what no other rule tells, and every cause here has its rule.
  /^Capstan(RegistryTooOld|NoDuties|KeepsFailing|NeedsAttention)$/,
];
const NETWORK_FEE = 1_000_000_000n;
const RUNWAY_DAYS = 20;
const ALWAYS = { operators: [], from: 0, to: Infinity };

/** @param {number} number */
const address = (number) => `0x${number.toString(16).padStart(40, "0")}`;

const ROLES = ["attester", "sync_committee", "proposer"];

/**
 * Holds the observer's ledger of a cluster against that of one of its operators.
 * @param {Network} net
 * @param {{ operator: number, cluster: Range, slots: Range, outcome: string }} input
 */
export async function claimSameLedger({ layout, report }, { operator, cluster, slots, outcome }) {
  const [seen, done] = await Promise.all(
    [OBSERVER, operator].map(async (node) => {
      /** @type {{ duties: DutyRow[] }} */
      const { duties } = await request(`${layout.apiUrl(node)}/v1/duties?from_slot=${slots.first}&to_slot=${slots.last}&outcome=${outcome}`);
      const rows = duties.filter((row) => ROLES.includes(row.role) && range(cluster).includes(row.validator_index));
      return rows.map((row) => `${row.slot} ${row.role} ${row.validator_index}`);
    }),
  );
  const differing = [...seen.filter((row) => !done.includes(row)), ...done.filter((row) => !seen.includes(row))];
  const measured = [`${seen.length} and ${done.length} in slots ${slots.first} to ${slots.last}`, ...differing.slice(0, 5)].join("; ");
  report.check(`the observer knows the same ${outcome} duties as operator ${operator}`, done.length > 0 && differing.length === 0, measured);
}

class Run {
  /** @type {Set<string>} */
  #claimed = new Set();
  /**
   * The alerts with an annotation that Prometheus could not expand.
   * @type {Set<string>}
   */
  #garbled = new Set();
  /**
   * The beacon node of operator 1, from the stage `refusals` on.
   * @type {StandIn | undefined}
   */
  #refusing;

  /** @param {Network} net */
  constructor(net) {
    this.net = net;
    const observer = startObserverNode(net, net.plan.clusters.map(({ account }) => net.state.accounts[account]));
    const operators = Object.fromEntries(net.plan.operators.map((operator) => [operator, net.layout.apiUrl(operator)]));
    const ruleFiles = [path.join(repository, "deploy", "alerts.yml"), ...(STACK ? [path.join(STACK, "prometheus", "alert-rules.yml")] : [])];
    this.prometheus = new Prometheus(net, { ruleFiles, step: STEP_SECONDS, jobs: { capstan: { ...operators, [OBSERVER]: observer }, ssv: { 4: operators[4] } } });
  }

  /**
   * Waits until each of these alerts has fired for its node, with a code that matches if one is given; null stands for an alert that names no node.
   * @param {Record<string, number | null | [number, RegExp]>} expected
   * @param {(waiting: Set<string>) => Promise<void>} [eachSlot]
   */
  async claimAlerts(expected, eachSlot) {
    const { net, prometheus } = this;
    const waiting = new Set(Object.keys(expected).filter((name) => STACK || !name.startsWith("SSV")));
    waiting.forEach((name) => this.#claimed.add(name));
    const nodeOf = (/** @type {string} */ name) => String([expected[name]].flat()[0]);
    for (const first = net.slot; waiting.size > 0 && net.slot < first + PATIENCE_SLOTS; ) {
      await eachSlot?.(waiting);
      await net.reach(net.slot + 1, 0.3);
      for (const { name, instance, state, codes, annotations } of await prometheus.alertsNow()) {
        if (Object.values(annotations).some((text) => text.includes("error expanding template"))) this.#garbled.add(name);
        const wanted = expected[name];
        const isIt = state === "firing" && instance === nodeOf(name) && (!Array.isArray(wanted) || codes.some((code) => wanted[1].test(code)));
        if (isIt && waiting.delete(name)) net.report.check(`${name} fires`, true, `after ${net.slot - first} slots${examples(codes)}`);
      }
    }
    for (const name of waiting) net.report.check(`${name} fires`, false, `not within ${PATIENCE_SLOTS} slots; ${await this.#stateOf(nodeOf(name))}`);
  }

  /**
   * The causes and alerts of a node, for a claim that has failed.
   * @param {string} node
   */
  async #stateOf(node) {
    const causes = (await this.prometheus.query(`capstan_cause{instance="${node}"}`)).map(({ code, is_root }) => (is_root === "true" ? code : `(${code})`));
    const alerts = (await this.prometheus.alertsNow()).filter(({ instance }) => instance === node).map(({ name, state }) => `${name} ${state}`);
    return `causes: ${causes.join(" ")}; alerts: ${alerts.join(", ")}`;
  }

  /**
   * These alerts would page for a symptom of a cause that has paged.
   * @param {number} node
   * @param {string[]} names
   */
  async claimHeldBack(node, names) {
    const firing = (await this.prometheus.firing()).filter(({ alertname, instance }) => instance === String(node) && names.includes(alertname));
    this.net.report.check(`operator ${node} has no second page by ${names.join(" or ")}`, firing.length === 0, await this.#stateOf(String(node)));
  }

  async well() {
    const { net, prometheus } = this;
    net.report.section("all is well");
    await prometheus.ready();
    await net.reach(36);
    // It has sat out one of these epochs for its doppelganger check, and the Explorer would count that too.
    const earned = `CapstanScoreLow of ${WATCHER}`;
    const firing = (await prometheus.firing()).map(({ alertname, instance }) => `${alertname} of ${instance}`).filter((one) => one !== earned);
    net.report.check("no alert fires", firing.length === 0, firing.join(", ") || `${prometheus.alerts.length} rules`);
    await claimSameLedger(net, { operator: 1, cluster: FUNDED, slots: { first: 16, last: 27 }, outcome: "submitted" });
    await claimStatus(net, 6, "that it is ready without validators", { note: /^no validator is assigned to this operator/ });
  }

  async badDay() {
    const { net } = this;
    const operator = 5;
    net.report.section("beacon nodes with a wrong date, an optimistic head and an old fork, and one that goes; a disk that fails; a starved process");
    /** @type {Pick<AnyFault, "kind" | "amount">[][]} */
    const faults = [[{ kind: "wrong-date", amount: 20 }], [{ kind: "spare-optimistic" }], [{ kind: "forgotten-fallback", amount: 1 }], []];
    const nodes = await Promise.all(faults.map(() => new StandIn(net.layout.beaconUrl).listen()));
    const enter = async () => nodes.forEach((node, at) => node.enter(net.slot, faults[at].map((fault) => ({ ...fault, ...ALWAYS }))));
    const [full, broken] = ["full", "broken"].map((name) => net.layout.path("operators", name));
    const disk = { DISK_FULL: full, DISK_BROKEN: broken, DISK_SPARED: path.join(net.layout.dataDir(operator), "history.redb") };
    try {
      await Promise.all([enter(), net.stopOperator(operator)]);
      net.startOperator(operator, { env: { CAPSTAN__BEACON__URLS: nodes.map(({ url }) => url).join(), LD_PRELOAD: await buildDiskLibrary(net.layout), ...disk } });
      await this.claimAlerts({ CapstanBeaconNodeWrongDate: operator, CapstanBeaconNodeOptimistic: operator, CapstanBeaconNodeLeftOut: operator }, enter);
      faults[3].push({ kind: "spare-gone" });
      // The journal fails first: beside a failed signing history it has no page of its own.
      writeFileSync(full, "");
      await this.claimAlerts({ CapstanJournalFailed: [operator, /^journal_failed$/] }, enter);
      writeFileSync(broken, "");
      await this.claimAlerts({ CapstanHistoryFailed: [operator, /^history_failed$/], CapstanSpareBeaconNodeDown: operator }, enter);
      for (const file of [full, broken]) rmSync(file);
      await this.claimAlerts({ CapstanStarved: operator, CapstanNotReady: [operator, /^overloaded$/] }, async () => {
        net.processes.signal(operatorName(operator), "SIGSTOP");
        await sleep(net.slotMillis / 2);
        net.processes.signal(operatorName(operator), "SIGCONT");
      });
    } finally {
      await net.stopOperator(operator);
      for (const node of nodes) node.close();
    }
  }

  async refusals() {
    const { net } = this;
    const operator = 5;
    net.report.section("a beacon node that has a dead relay and refuses fee recipients, and one that refuses blocks and aggregates");
    // Its alerts are claimed with those of the funds: they wait for a proposal, and until the restart has left their windows.
    this.#refusing = (await new StandIn(net.layout.beaconUrlsOf(1)[0]).listen()).unref();
    this.#refusing.enter(net.slot, [{ kind: "publishing-refused", ...ALWAYS }]);
    await net.stopOperator(1);
    net.startOperator(1, { env: { CAPSTAN__BEACON__URLS: this.#refusing.url } });
    net.startOperator(operator, { env: { CAPSTAN__BEACON__URLS: await startOddBeacon(net.layout.beaconUrl, "has a dead relay and refuses fee recipients") } });
    await this.claimAlerts({ CapstanRelayFailing: operator, CapstanFeeRecipientsRefused: operator });
    await net.stopOperator(operator);
    await net.restart(operator);
  }

  async funds() {
    const { net } = this;
    net.report.section("a garbled share, a cluster that cannot pay for its stake and is liquidated, and one with little runway");
    await registerGarbled(net);
    const burnRate = NETWORK_FEE * BigInt(range(FUNDED).length);
    await topUp(net, FUNDED, burnRate * BigInt(((RUNWAY_DAYS + 0.5) * 86_400_000) / net.slotMillis));
    await send(net, { account: 0, data: wordCalldata("setAccounting", 1), name: "start of accounting" });
    await send(net, { account: 0, data: wordCalldata("updateNetworkFee", NETWORK_FEE), name: "network fee" });
    await this.claimAlerts({ CapstanLiquidationAhead: OBSERVER });
    await liquidate(net, LIQUIDATED);
    const told = await waitFor("runway at the observer", async () => {
      /** @type {{ clusters: { runway_days: number | null, burn_rate: string }[] }} */
      const { clusters } = await request(`${net.layout.apiUrl(OBSERVER)}/v1/clusters?owners=${net.state.accounts[FUNDED.account]}`);
      return clusters.find((cluster) => cluster.runway_days !== null);
    });
    net.report.check("the observer tells the runway that was paid for", told.runway_days === RUNWAY_DAYS && told.burn_rate === String(burnRate), `${told.runway_days} days at ${told.burn_rate} wei a block`);
    await this.claimAlerts({ CapstanShareUnusable: 2, CapstanSharesNotReady: 5, CapstanRunwayLow: 1, CapstanClusterLiquidated: OBSERVER, CapstanDutiesFail: 1, CapstanProposalFailed: 1, SSVNoDutiesScheduled: 5 });
    const liquidated = range(LIQUIDATED).map((index) => ({ key: publicKeyHex(index), state: "liquidated", because: /the owner must reactivate it/ }));
    const validators = [{ key: publicKeyHex(GARBLED_VALIDATOR), state: "share_unusable", because: /does not decrypt/ }, ...liquidated];
    await claimStatus(net, GARBLED, "which validators it cannot sign for, and why", { validators });
  }

  async oneDead() {
    const { net } = this;
    net.report.section("a dead operator, a wrong clock, another gas limit, and a beacon node that overrides fee recipients");
    this.#refusing?.enter(net.slot, []);
    await Promise.all([3, 6].map((operator) => net.stopOperator(operator)));
    net.startOperator(3, { env: { CAPSTAN__PROPOSALS__GAS_LIMIT: "12345678" } });
    await startWithWrongClock(net, { operator: 6, seconds: 2 });
    await net.ready(3);
    await net.stopOperator(4, "SIGKILL");
    // Every leader's block is wrong, so the committee signs one all the same.
    const misdirect = `${net.layout.beaconUrl}/devnet/misdirect`;
    await post(misdirect, { feeRecipient: address(1) });
    const overridden = range(FUNDED).map((index) => ({ validator_index: String(index), fee_recipient: address(1) }));
    await request(`${net.layout.beaconUrl}/eth/v1/validator/prepare_beacon_proposer`, { method: "POST", body: JSON.stringify(overridden) });
    const expected = { CapstanDown: 4, SSVNodeDown: 4, CapstanCommitteeNeedsEveryone: 1, CapstanClockOff: /** @type {[number, RegExp]} */ ([6, /^clock_off$/]), CapstanFeesGoElsewhere: 1, CapstanWrongBlock: 1, CapstanOwnerNotPaid: 1, CapstanRegistrationsDiffer: 1 };
    await this.claimAlerts(expected, async (waiting) => {
      // a new fee recipient has all validators registered with builders again
      if (waiting.has("CapstanRegistrationsDiffer") && net.slot % 8 === 0) await send(net, { account: FUNDED.account, data: wordCalldata("setFeeRecipientAddress", net.slot), name: "fee recipient" });
    });
    await post(misdirect, {});
    await claimStatus(net, 1, "that its committee needs everyone", { committee: { of: publicKeyHex(FUNDED.first), silent: 4 } });
  }

  async noQuorum() {
    const { net } = this;
    net.report.section("a second operator has a beacon node that announces an unknown fork and tells of no duties");
    await net.stopOperator(3);
    net.startOperator(3, { env: { CAPSTAN__BEACON__URLS: await startOddBeacon(net.layout.beaconUrl, "tells of no duties"), CAPSTAN__PROPOSALS__BUILDER: "false" } });
    const first = net.slot + 1;
    await this.claimAlerts({ CapstanForkAhead: 3, CapstanBeaconNodeFailing: [3, /^duties_refused$/], CapstanNotReady: [1, /^committee_/], CapstanOperatorMissing: 1, SSVValidatorPerformance: null });
    await this.claimAlerts({ CapstanCommitteeWithoutQuorum: OBSERVER });
    await net.reach(first + 18);
    const dead = (await this.prometheus.firing()).filter(({ alertname, instance }) => alertname === "CapstanCommitteeWithoutQuorum" && instance === String(OBSERVER));
    const isNamed = dead.length === 1 && dead[0].operators === FUNDED.operators.join() && dead[0].owner.toLowerCase() === net.state.accounts[FUNDED.account].toLowerCase();
    net.report.check("the observer is paged for the dead committee, with its owner", isNamed, JSON.stringify(dead));
    await this.claimHeldBack(1, ["CapstanCommitteeWithoutQuorum"]);
    await this.claimHeldBack(3, ["CapstanNotReady", "CapstanNoDuties"]);
    await claimSameLedger(net, { operator: 1, cluster: FUNDED, slots: { first, last: first + 7 }, outcome: "failed" });
  }

  /**
   * A time at which the node's newest epoch has rewards. Lodestar reports none if the next epoch ends with an empty slot, as many do without a quorum.
   * @param {number} node
   */
  async #momentWithRewards(node) {
    const { net, prometheus } = this;
    const hasRewards = async () => {
      const time = Date.now() / 1_000;
      return (await prometheus.query(`capstan_rewards_earned_gwei{instance="${node}"}`, time)).length > 0 ? time : undefined;
    };
    return waitFor("an epoch whose rewards are known", hasRewards, { deadlineMillis: PATIENCE_SLOTS * net.slotMillis });
  }

  async views() {
    const { net, prometheus } = this;
    net.report.section("dashboards and the page");
    const files = readdirSync(DASHBOARDS).map((name) => ({ file: path.join(DASHBOARDS, name), allowed: 0 }));
    if (STACK) files.push({ file: path.join(STACK, "ssv-grafana-dashboard", "ssv-operational.json"), allowed: EMPTY_PANELS });
    else net.report.note("NOT RUN: the dashboard and alerts of ssvlabs/ssv-stack, whose checkout CAPSTAN_SSV_STACK names");
    const time = await this.#momentWithRewards(2);
    for (const { file, allowed } of files) {
      const { all, empty } = await prometheus.emptyPanels(file, "2", time);
      const missing = empty.filter((title) => allowed > 0 || !OPTIONAL_PANELS.test(title));
      net.report.check(`the panels of ${path.basename(file)} have data`, missing.length <= allowed, [`${all - empty.length} of ${all}`, ...empty].join("; empty: "));
    }
    const found = await prometheus.query('otel_scope_info{otel_scope_name=~"github.com/ssvlabs/.*", pod="2"}');
    net.report.check("the published dashboard's list of nodes has this one", found.length === 1, `${found.length} series`);
    // only this scenario needs the browser's packages
    const { claimPage } = await import("./live-page.mjs");
    await net.report.attempt("the page", () => claimPage(net, { operator: 2, dead: 4 }));
  }

  async swallowed() {
    const { net } = this;
    net.report.section("a quorum is back, with beacon nodes that pass no attestation and no block on; a validator is slashed; an execution client hangs");
    await net.setProxyMode(5, "execution", { mode: "freeze" });
    await Promise.all([1, 2, 3].map((operator) => net.stopOperator(operator)));
    for (const operator of [1, 3, 4]) net.startOperator(operator, { env: { CAPSTAN__BEACON__URLS: await startOddBeacon(net.layout.beaconUrlsOf(operator)[0], "swallows attestations and blocks") } });
    await this.claimAlerts({ CapstanNotIncluded: OBSERVER, CapstanProposalLost: 1, CapstanExecutionClientFailing: [5, /^execution_/] });
    // Only now, since it pauses the validators whose attestations and blocks were to be lost.
    await slash(net, FUNDED.last);
    await this.claimAlerts({ CapstanValidatorSlashed: [1, /^validator_slashed$/] });
  }

  async subscribers() {
    const { net } = this;
    net.report.section("a webhook target that is down, and one that refuses everything");
    const entries = Object.entries({ down: `http://127.0.0.1:${net.layout.basePort + 93}`, refusing: net.layout.apiUrl(1) }).map(
      ([name, url]) => `[[webhook]]\nname = "${name}"\nurl = "${url}/hook"\nsecret_file = "webhook.secret"\nallow_private = ["127.0.0.1"]\nattempts = 1`,
    );
    await subscribe(net, 3, entries.join("\n"));
    await this.claimAlerts({ CapstanEventsBacklog: 3, CapstanEventsDeadLetters: 3 });
  }

  async cutOff() {
    const { net, prometheus } = this;
    net.report.section("no beacon node, no execution client, no peers; an observer with a wrong address");
    await Promise.all(["beacon", "execution"].map((node) => net.setProxyMode(1, node, { mode: "freeze" })));
    await Promise.all([5, 6, OBSERVER].map((operator) => net.stopOperator(operator)));
    startObserverNode(net, [address(1)]);
    await this.claimAlerts({ CapstanNothingObserved: OBSERVER, CapstanFewPeers: 1, CapstanBeaconNodeFailing: [1, /^beacon_unavailable$/] });
    const page = (await prometheus.alertsNow()).find(({ name, instance }) => name === "CapstanBeaconNodeFailing" && instance === "1");
    const [summary, link] = [page?.annotations.summary ?? "", page?.annotations.runbook_url ?? ""];
    const nodes = await prometheus.query('capstan_beacon_node_ready{instance="1"}');
    const isNamed = nodes.some(({ node }) => summary.endsWith(` ${node}`)) && link.endsWith("/TROUBLESHOOTING.md#beacon_unavailable");
    net.report.check("the page names the beacon node and links to the remedy", isNamed, `${summary}; ${link}`);
    await Promise.all([3, 4, OBSERVER].map((operator) => net.stopOperator(operator)));
    await this.claimAlerts({ CapstanNoPeers: [1, /^no_peers$/], CapstanFundsUnread: 1, SSVLowPeerCount: 1, SSVNodeBehindChain: 1, SSVNodeBehindExecution: 1, SSVBeaconNodeInactive: 1 });
    await this.claimHeldBack(1, ["CapstanNotReady", "CapstanRegistryTooOld", "CapstanDutiesFail"]);
  }

  async sum() {
    const { net, prometheus } = this;
    net.report.section("all rules");
    const broken = [...this.#garbled, ...(await prometheus.failedRules())];
    net.report.check("every rule and every annotation can be evaluated", broken.length === 0, broken.join(", ") || `${prometheus.alerts.length} alerts`);
    const expected = prometheus.alerts.filter((name) => !WITHOUT_CAUSE.some((pattern) => pattern.test(name)));
    const left = expected.filter((name) => !this.#claimed.has(name));
    net.report.check("every alert had its cause, except those that this network cannot give", left.length === 0, left.join(", ") || `${expected.length} of ${prometheus.alerts.length} alerts`);
  }
}

/** @param {Network} net */
export async function runMonitoring(net) {
  const run = new Run(net);
  const stages = /** @type {const} */ (["well", "subscribers", "badDay", "refusals", "funds", "oneDead", "noQuorum", "views", "swallowed", "cutOff", "sum"]);
  for (const stage of stages) await net.report.attempt(`the stage ${stage}`, () => run[stage]());
}
