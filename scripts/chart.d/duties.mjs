// The part `duties`: three of a committee's four operators and an observer run in pods, on a local chain.
import { chownSync, copyFileSync, readFileSync } from "node:fs";
import path from "node:path";
import { claimNoSlashableVotes } from "../devnet.d/judge/safety.mjs";
import { ledgerRows } from "../devnet.d/lib/ledger.mjs";
import { Layout, SLOTS_PER_EPOCH, repository } from "../devnet.d/lib/layout.mjs";
import { CLUSTER } from "../devnet.d/lib/plans.mjs";
import { waitFor } from "../devnet.d/lib/wait.mjs";
import { LOAD, slotSeconds } from "../devnet.d/network/machine.mjs";
import { Network } from "../devnet.d/network/network.mjs";
import { awaitGenesis, startChain } from "../devnet.d/network/setup/chain.mjs";
import { startProxies } from "../devnet.d/network/setup/consensus.mjs";
import { HOST } from "./cluster.mjs";
import { UNEXPOSED, UPGRADE, publicKeyOf } from "./forms.mjs";
import { FORMS } from "./helm.mjs";
/** @import { Plan } from "../devnet.d/lib/types.mjs" */
/** @import { Namespace } from "./cluster.mjs" */
/** @import { Container } from "./container.mjs" */
/** @import { Values } from "./helm.mjs" */
/** @import { World } from "./types.mjs" */

/**
 * The cluster is small, so that a drain finds slots without its proposals.
 * @satisfies {Plan}
 */
const PLAN = { ...CLUSTER, name: "chart", helper: { first: 24, last: 255 }, clusters: [{ account: 7, operators: [1, 2, 3, 4], first: 0, last: 23 }], isTimed: false };
/** The operator outside the cluster, which is the bootnode and whose ledger is read. */
const WITNESS = 1;
const RELAY = { execution: 19700, beacon: 19701 };
const CONFIG = ["--config", "capstan.toml"];
const IDLE = { maintenance: true };

class PodsLayout extends Layout {
  /** @param {number} operator */
  addresses(operator) {
    return { ...super.addresses(operator), p2p: HOST };
  }
}

/** A release whose values change step by step. */
class Release {
  /** @type {Container | undefined} */
  #container;

  /**
   * @param {World} world
   * @param {Namespace} namespace
   * @param {string} name
   * @param {Values} values
   */
  constructor({ machines }, namespace, name, values) {
    this.machines = machines;
    this.namespace = namespace;
    this.name = name;
    this.values = values;
  }

  /** The container of its first pod. */
  get container() {
    if (!this.#container) throw new Error(`${this.name} is not installed`);
    return this.#container;
  }

  /**
   * Installs it with these further values, and returns the new container of its first pod.
   * @param {Values} more
   */
  async change(...more) {
    await this.namespace.install(this.name, [...this.values, ...more]);
    return this.replaced();
  }

  async replaced() {
    return (this.#container = await this.machines.started(this.namespace, `${this.name}-0`, this.#container));
  }
}

/** @param {Container} container */
async function statusOf(container) {
  /** @type {{ not_ready_because: string[], duties: { submitted: number }, standby?: { is_active: boolean } }} */
  const status = JSON.parse(await container.exec(["capstan", "status", "--json", ...CONFIG]));
  return status;
}

/**
 * Waits until its readiness probe passes.
 * @param {Container} container
 */
async function ready(container) {
  await waitFor(`ready ${container.name}`, () => container.isReady || container.code !== null, { deadlineMillis: 75_000 }).catch(async (error) => {
    throw new Error(`${error.message}: ${(await statusOf(container)).not_ready_because.join("; ")}`);
  });
  if (container.code !== null) throw new Error(`${container.name} ended with ${container.code}: ${container.log.slice(-600)}`);
}

/**
 * Waits for half an epoch in which every vote has the signatures of all four operators.
 * @param {Network} net
 * @param {string} claim
 */
async function claimAllSign(net, claim) {
  // The first epoch has no votes.
  const first = Math.max(SLOTS_PER_EPOCH, net.slot + 1);
  for (let from = first; ; from++) {
    const window = { from, to: from + SLOTS_PER_EPOCH / 2 - 1 };
    await net.reach(window.to);
    const votes = (await ledgerRows(net.layout, WITNESS, window)).filter(({ role }) => role === "attester");
    const whole = votes.filter(({ outcome, heard }) => outcome === "submitted" && PLAN.operators.every((operator) => heard?.post_signatures?.[operator] !== undefined));
    const isMet = votes.length > 0 && whole.length === votes.length;
    if (isMet || from > first + 2 * SLOTS_PER_EPOCH) return net.report.check(claim, isMet, `${whole.length} of ${votes.length} attestations in slots ${from} to ${window.to} have all four signatures`);
  }
}

/**
 * Starts the chain and installs the releases.
 * @param {World} world
 * @param {Network} net
 */
async function setUp(world, net) {
  const { cluster, program } = world;
  const { layout, processes } = net;
  const namespace = await cluster.namespace("local");
  await cluster.certify("etcd", `IP:${HOST}`);
  cluster.startEtcd("group-etcd", 2379, `https://${HOST}:2379`, "--cert-file etcd.crt --key-file etcd.key --trusted-ca-file ca.crt --client-cert-auth");
  await Promise.all([namespace.tlsSecret("etcd-client"), namespace.tlsSecret("signer-tls", "DNS:signer.local.svc"), namespace.tlsSecret("node-tls")]);
  const relay = [path.join(repository, "scripts/netns.d/relay.mjs"), `${RELAY.execution}=${layout.executionPort}`, `${RELAY.beacon}=${layout.beaconPort}`];
  processes.start("relay", { command: process.execPath, args: relay, cwd: layout.dir });

  await startChain({ layout, processes, program, secondsPerSlot: await slotSeconds(undefined, (text) => net.report.note(text), { signaturesPerSlot: LOAD.usual }), genesisDelaySeconds: 25, step: () => {} });
  await startProxies(layout, processes);
  net.startOperator(WITNESS);
  const file = (/** @type {number} */ operator, /** @type {string} */ name) => path.join(layout.operatorDir(operator), name);
  await Promise.all([2, 3, 4].map((operator) => namespace.secret(`operator-${operator}`, { "operator.json": file(operator, "operator.json"), "operator.pass": file(operator, "operator.pass") })));
  const key = (/** @type {number} */ operator) => ({ secrets: { operatorKey: `operator-${operator}` } });
  const network = { files: { "network.toml": readFileSync(layout.networkFile, "utf8") }, config: { network: { name: null, file: "network.toml" } } };
  const local = {
    ...UNEXPOSED,
    env: [{ name: "POD_IP", valueFrom: { fieldRef: { fieldPath: "status.podIP" } } }],
    config: {
      execution: { urls: [`http://${HOST}:${RELAY.execution}`] },
      beacon: { urls: [`http://${HOST}:${RELAY.beacon}`] },
      p2p: { external_address: "$(POD_IP)", bootnodes: JSON.parse(readFileSync(layout.configFile(2), "utf8").split("bootnodes = ")[1].split("\n")[0]) },
      proposals: { builder: false },
    },
  };
  const release = (/** @type {string} */ name, /** @type {Values} */ ...values) => new Release(world, namespace, name, values);
  const remote = { config: { signer: { address: "signer.local.svc:16100" }, operator: { public_key: await publicKeyOf(program, file(4, "operator.json")) } } };
  const releases = {
    node: release("node", ...FORMS.node, network, local, key(2)),
    group: release("group", ...FORMS.node, network, local, key(3)),
    remote: release("remote", ...FORMS.remote, network, local, remote),
    observer: release("observer", ...FORMS.observer, network, local, { config: { observer: { operators: [2] } } }),
    signer: release("signer", ...FORMS.signer, network, key(4)),
  };
  await releases.signer.change();
  await Promise.all([releases.node, releases.group, releases.remote, releases.observer].map((one) => one.change()));
  await awaitGenesis(layout);
  await net.open();
  return releases;
}

/**
 * @param {World} world
 * @param {string} dir
 */
export async function checkDuties(world, dir) {
  const { report, program } = world;
  report.section("duties");
  const net = new Network({ layout: new PodsLayout({ dir, plan: PLAN }), program, report });
  const { node, group, remote, observer, signer } = await setUp(world, net);
  await Promise.all([node, group, remote, observer].map(({ container }) => ready(container)));
  await claimAllSign(net, "two nodes and one with a signer are ready, and attest");

  // Together, as each waits for a new epoch.
  await Promise.all([
    report.attempt("the upgrade", () => claimUpgrade(world, remote, signer)),
    report.attempt("the move", () => claimMove(world, node)),
    report.attempt("the group", () => claimGroup(world, group)),
  ]);
  await claimAllSign(net, "after upgrade, restore and handover all attest again");
  const { submitted } = (await statusOf(observer.container)).duties;
  report.check("the observer has seen their attestations", submitted > 0, `${submitted} submitted`);
  claimNoSlashableVotes(net);
}

/**
 * @param {World} world
 * @param {Release} node
 * @param {Release} signer
 */
async function claimUpgrade({ report }, node, signer) {
  const before = node.container;
  await signer.change(UPGRADE);
  await ready(await node.change(UPGRADE));
  const end = before.log.match(/drained; stopping.*|signal=.*/)?.[0] ?? "no end in its log";
  report.check("an upgrade drains the node, and it is ready again on its volume", before.code === 0 && end.startsWith("drained"), `${end}, exit code ${before.code}`);
}

/**
 * A backup of the running node goes into a new release.
 * @param {World} world
 * @param {Release} node
 */
async function claimMove(world, node) {
  const old = node.container;
  const backup = world.helm.path("backup.tar");
  await old.exec(["capstan", "backup", ...CONFIG, "--out", "/tmp/backup.tar"]);
  copyFileSync(path.join(old.volumes.tmp, "backup.tar"), backup);
  await node.namespace.uninstall(node.name);
  const moved = new Release(world, node.namespace, "moved", node.values);
  const idle = await moved.change(IDLE);
  const hasWaited = old.code === 0;
  // `kubectl cp` writes as the pod's user.
  const copy = path.join(idle.volumes.tmp, "backup.tar");
  copyFileSync(backup, copy);
  chownSync(copy, idle.pod.spec.securityContext.runAsUser, 0);
  const { shares, new_network_key: newKey } = JSON.parse(await idle.exec(["capstan", "restore", "/tmp/backup.tar", "--json", ...CONFIG]));
  await ready(await moved.change());
  const [before, after] = [old, moved.container].map(({ volumes }) => readFileSync(path.join(volumes.data, "network.key"), "utf8"));
  const isRestored = shares === PLAN.clusters[0].last + 1 && before !== after && newKey === "/var/lib/capstan/network.key" && old.volumes.data !== idle.volumes.data;
  world.report.check("a new release waits for the old pod's end, and is restored from its backup", hasWaited && isRestored, `${shares} shares, ${before === after ? "the same" : "another"} network key`);
}

/**
 * The page's way from a node to a group, and a handover.
 * @param {World} world
 * @param {Release} group
 */
async function claimGroup({ machines, report }, group) {
  group.values.push("standby.yaml", { config: { standby: { etcd_urls: [`https://${HOST}:2379`] } } });
  await (await group.change(IDLE)).exec(["capstan", "standby", "init", ...CONFIG]);
  const first = await group.change();
  await group.namespace.install(group.name, [...group.values, { standby: { pods: 2 } }]);
  const second = await machines.started(group.namespace, "group-1");
  await Promise.all([first, second].map(ready));
  const isActive = async (/** @type {Container} */ container) => (await statusOf(container)).standby?.is_active === true;
  const [active, spare] = (await isActive(first)) ? [first, second] : [second, first];
  const hadOne = (await isActive(active)) && !(await isActive(spare));
  const began = Date.now();
  await group.namespace.kubectl("delete", "pod", active.pod.metadata.name, "--wait=false");
  await waitFor("takeover", () => isActive(spare), { deadlineMillis: 60_000, everyMillis: 500 });
  const seconds = (Date.now() - began) / 1000;
  await active.ended;
  report.check("a node becomes a group, whose deleted pod hands over", hadOne && active.code === 0, `${spare.pod.metadata.name} is active after ${seconds.toFixed(0)} s, drain included`);
}
