// What monitoring sees: a real Prometheus scrapes the operators and an observer while one thing after the other goes wrong, until every alert has fired.
// CAPSTAN_SSV_STACK may name a checkout of ssvlabs/ssv-stack: its dashboard and alert rules are then judged too.
import { readdirSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import { post, request } from "../../lib/http.mjs";
import { repository } from "../../lib/layout.mjs";
import { STATUSES, range } from "../../lib/plans.mjs";
import { sleep, waitFor } from "../../lib/wait.mjs";
import { liquidate, send, topUp, wordCalldata } from "../../network/calls.mjs";
import { startWithWrongClock } from "../../network/faketime.mjs";
import { registerGarbled } from "../../network/garbled.mjs";
import { OBSERVER, startObserverNode } from "../../network/observer-node.mjs";
import { buildDiskLibrary } from "../../network/preload.mjs";
import { Prometheus } from "../../network/prometheus.mjs";
import { operatorName } from "../../network/setup/operators.mjs";
import { StandIn } from "../../network/stand-in.mjs";
import { subscribe } from "../../network/subscribers.mjs";
import { startOddBeacon } from "./odd-beacon.mjs";
import { slash } from "./slashing.mjs";
/** @import { DutyRow, Plan, Range } from "../../lib/types.mjs" */
/** @import { Network } from "../../network/network.mjs" */
/** @import { Fault } from "../../network/stand-in.mjs" */

const [FUNDED, LIQUIDATED] = STATUSES.clusters;

/**
 * Under today's rules, which the published dashboard is made for. One validator has stake that no oracle reports.
 * @satisfies {Plan}
 */
export const MONITORING = {
  ...STATUSES,
  name: "monitoring",
  forks: { fulu: 0 },
  doppelganger: [2],
  asksBuilder: true,
  etherOf: (validator) => (validator === LIQUIDATED.first ? 64 : 32),
};

const STACK = process.env.CAPSTAN_SSV_STACK;
const DASHBOARDS = path.join(repository, "deploy", "grafana");
/** Panels of the published dashboard that may be empty: they show rejected messages and the like. */
const EMPTY_PANELS = 6;
/** Participation is measured over 64 slots. */
const PATIENCE_SLOTS = 64;
const NETWORK_FEE = 1_000_000_000n;
const RUNWAY_DAYS = 20;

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

  /** @param {Network} net */
  constructor(net) {
    this.net = net;
    const observer = startObserverNode(net, net.plan.clusters.map(({ account }) => net.state.accounts[account]));
    const operators = Object.fromEntries(net.plan.operators.map((operator) => [operator, net.layout.apiUrl(operator)]));
    const ruleFiles = [path.join(repository, "deploy", "alerts.yml"), ...(STACK ? [path.join(STACK, "prometheus", "alert-rules.yml")] : [])];
    this.prometheus = new Prometheus(net, { ruleFiles, jobs: { capstan: { ...operators, [OBSERVER]: observer }, ssv: { 4: operators[4] } } });
  }

  /**
   * Waits until each of these alerts has fired for its node; null stands for an alert that names none.
   * @param {Record<string, number | null>} expected
   * @param {(waiting: Set<string>) => Promise<void>} [eachSlot]
   */
  async claimAlerts(expected, eachSlot) {
    const { net, prometheus } = this;
    const waiting = new Set(Object.keys(expected).filter((name) => prometheus.alerts.includes(name)));
    waiting.forEach((name) => this.#claimed.add(name));
    for (const first = net.slot; waiting.size > 0 && net.slot < first + PATIENCE_SLOTS; ) {
      await eachSlot?.(waiting);
      await net.reach(net.slot + 1, 0.3);
      for (const { alertname, instance = "null" } of await prometheus.firing()) {
        if (instance === String(expected[alertname]) && waiting.delete(alertname)) net.report.check(`${alertname} fires`, true, `after ${net.slot - first} slots`);
      }
    }
    for (const name of waiting) net.report.check(`${name} fires`, false, `not within ${PATIENCE_SLOTS} slots`);
  }

  async well() {
    const { net, prometheus } = this;
    net.report.section("all is well");
    await prometheus.ready();
    await net.reach(36);
    const firing = (await prometheus.firing()).map(({ alertname, instance }) => `${alertname} of ${instance}`);
    net.report.check("no alert fires", firing.length === 0, firing.join(", ") || `${prometheus.alerts.length} rules`);
    await claimSameLedger(net, { operator: 1, cluster: FUNDED, slots: { first: 16, last: 27 }, outcome: "submitted" });
  }

  async badDay() {
    const { net } = this;
    const operator = 5;
    net.report.section("beacon nodes with a wrong date, an optimistic head and an old fork; a disk that fails; a starved process");
    /** @type {Pick<Fault, "kind" | "amount">[]} */
    const faults = [{ kind: "wrong-date", amount: 20 }, { kind: "spare-optimistic" }, { kind: "forgotten-fallback", amount: 1 }];
    const nodes = await Promise.all(faults.map(() => new StandIn(net.layout.beaconUrl).listen()));
    const enter = async () => nodes.forEach((node, at) => node.enter(net.slot, [{ ...faults[at], operators: [operator], from: 0, to: Infinity }]));
    const broken = net.layout.path("operators", "broken");
    try {
      await Promise.all([enter(), net.stopOperator(operator)]);
      net.startOperator(operator, { env: { CAPSTAN__BEACON__URLS: nodes.map(({ url }) => url).join(), LD_PRELOAD: await buildDiskLibrary(net.layout), DISK_BROKEN: broken } });
      await this.claimAlerts({ CapstanBeaconNodeWrongDate: operator, CapstanBeaconNodeOptimistic: operator, CapstanBeaconNodeLeftOut: operator }, enter);
      writeFileSync(broken, "");
      await this.claimAlerts({ CapstanJournalFailed: operator, CapstanHistoryFailed: operator }, enter);
      rmSync(broken);
      await this.claimAlerts({ CapstanStarved: operator }, async () => {
        net.processes.signal(operatorName(operator), "SIGSTOP");
        await sleep(net.slotMillis / 2);
        net.processes.signal(operatorName(operator), "SIGCONT");
      });
      await net.stopOperator(operator);
    } finally {
      for (const node of nodes) node.close();
    }
    await net.restart(operator);
  }

  async refusals() {
    const { net } = this;
    const operator = 5;
    net.report.section("a beacon node that has a dead relay and refuses fee recipients");
    await net.stopOperator(operator);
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
    await this.claimAlerts({ CapstanShareUnusable: 2, CapstanSharesNotReady: 5, CapstanRunwayLow: 1, CapstanClusterLiquidated: OBSERVER, SSVNoDutiesScheduled: 5 });
  }

  async oneDead() {
    const { net } = this;
    net.report.section("a dead operator, a wrong clock, another gas limit, and a beacon node that overrides fee recipients");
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
    const expected = { CapstanDown: 4, SSVNodeDown: 4, CapstanCommitteeNeedsEveryone: 1, CapstanClockOff: 6, CapstanFeesGoElsewhere: 1, CapstanWrongBlock: 1, CapstanOwnerNotPaid: 1, CapstanRegistrationsDiffer: 1 };
    await this.claimAlerts(expected, async (waiting) => {
      // a new fee recipient has all validators registered with builders again
      if (waiting.has("CapstanRegistrationsDiffer") && net.slot % 8 === 0) await send(net, { account: FUNDED.account, data: wordCalldata("setFeeRecipientAddress", net.slot), name: "fee recipient" });
    });
    await post(misdirect, {});
  }

  async noQuorum() {
    const { net } = this;
    net.report.section("a second operator has a beacon node that announces an unknown fork and tells of no duties");
    await net.stopOperator(3);
    net.startOperator(3, { env: { CAPSTAN__BEACON__URLS: await startOddBeacon(net.layout.beaconUrl, "tells of no duties"), CAPSTAN__PROPOSALS__BUILDER: "false" } });
    const first = net.slot + 1;
    await this.claimAlerts({ CapstanForkAhead: 3, CapstanNoDuties: 3, CapstanNotReady: 1, CapstanProposalFailed: 1, CapstanDutiesFail: OBSERVER, CapstanCommitteeWithoutQuorum: OBSERVER, CapstanOperatorMissing: 1, SSVValidatorPerformance: null });
    await net.reach(first + 18);
    await claimSameLedger(net, { operator: 1, cluster: FUNDED, slots: { first, last: first + 7 }, outcome: "failed" });
  }

  async views() {
    const { net, prometheus } = this;
    net.report.section("dashboards and the page");
    const files = readdirSync(DASHBOARDS).map((name) => ({ file: path.join(DASHBOARDS, name), allowed: 0 }));
    if (STACK) files.push({ file: path.join(STACK, "ssv-grafana-dashboard", "ssv-operational.json"), allowed: EMPTY_PANELS });
    else net.report.note("NOT RUN: the dashboard and alerts of ssvlabs/ssv-stack, whose checkout CAPSTAN_SSV_STACK names");
    for (const { file, allowed } of files) {
      const { all, empty } = await prometheus.emptyPanels(file, "2");
      net.report.check(`the panels of ${path.basename(file)} have data`, empty.length <= allowed, [`${all - empty.length} of ${all}`, ...empty].join("; empty: "));
    }
    const found = await prometheus.query('otel_scope_info{otel_scope_name=~"github.com/ssvlabs/.*", pod="2"}');
    net.report.check("the published dashboard's list of nodes has this one", found.length === 1, `${found.length} series`);
    // only this scenario needs the browser's packages
    const { claimPage } = await import("./live-page.mjs");
    await net.report.attempt("the page", () => claimPage(net, { operator: 2, dead: 4 }));
  }

  async swallowed() {
    const { net } = this;
    net.report.section("a quorum is back, with beacon nodes that pass no attestation and no block on; a validator is slashed");
    await Promise.all([1, 2, 3].map((operator) => net.stopOperator(operator)));
    for (const operator of [1, 3, 4]) net.startOperator(operator, { env: { CAPSTAN__BEACON__URLS: await startOddBeacon(net.layout.beaconUrlsOf(operator)[0], "swallows attestations and blocks") } });
    await slash(net, FUNDED.last);
    await this.claimAlerts({ CapstanNotIncluded: OBSERVER, CapstanProposalLost: 1, CapstanValidatorSlashed: 1 });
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
    await Promise.all([3, 4, 5, 6, OBSERVER].map((operator) => net.stopOperator(operator)));
    startObserverNode(net, [address(1)]);
    await this.claimAlerts({ CapstanNothingObserved: OBSERVER, CapstanFewPeers: 1, CapstanRegistryTooOld: 1, CapstanFundsUnread: 1, SSVLowPeerCount: 1, SSVNodeBehindChain: 1, SSVNodeBehindExecution: 1, SSVBeaconNodeInactive: 1 });
    // This network has no standby group and no remote signer: the scenario `standby` fires those alerts. Nor has it Gloas, and so no preferences.
    // Registrations are signed once in ten epochs: too seldom for a share of them to fail here.
    // The slashing brake is off: it would stop the validators whose attestations and blocks are to be lost.
    // Every peer here is an operator that forwards what it hears, so no subnet has peers and brings nothing.
    const expected = prometheus.alerts.filter((name) => !/^Capstan(Subnet|SlashingBrake|Standby|Signer|Preferences|RegistrationsFail)/.test(name));
    const left = expected.filter((name) => !this.#claimed.has(name));
    net.report.check("every alert had its cause, except those of subnets, standby groups, remote signers, the slashing brake, proposer preferences and failing registrations", left.length === 0, left.join(", ") || `${expected.length} alerts`);
  }
}

/** @param {Network} net */
export async function runMonitoring(net) {
  const run = new Run(net);
  await run.well();
  await run.subscribers();
  await run.badDay();
  await run.refusals();
  await run.funds();
  await run.oneDead();
  await run.noQuorum();
  await run.views();
  await run.swallowed();
  await run.cutOff();
}
