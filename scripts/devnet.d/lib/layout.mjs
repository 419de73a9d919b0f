// Where everything of one local network is: folders, ports, who holds which validator.
import path from "node:path";
import { fileURLToPath } from "node:url";
import { CLUSTER, range, sideOf } from "./plans.mjs";
/** @import { Plan, Ports } from "./types.mjs" */

const HOST = "127.0.0.1";
export const repository = fileURLToPath(new URL("../../../", import.meta.url));
export const packageDir = fileURLToPath(new URL("../", import.meta.url));

export { range };
/** The operators and the validators of the network that `up` starts. */
export const OPERATORS = CLUSTER.operators;
/** Blocks of the execution chain, in seconds. */
export const EXECUTION_BLOCK_SECONDS = 2;
export const CHAIN_ID = 31337;
/** Of geth's blocks: its own default. */
export const GAS_LIMIT = 60_000_000;
/** Lodestar's libraries read the preset when they load, so it is one for a whole program and for those that it starts: see `scenarios/apart.mjs`. */
export const PRESET = process.env.CAPSTAN_DEVNET_PRESET === "mainnet" ? "mainnet" : "minimal";
export const SLOTS_PER_EPOCH = { minimal: 8, mainnet: 32 }[PRESET];

/**
 * Interop validators by index. The cluster's keys are split and deleted; nobody signs for the joiner until it is
 * registered, and the probe's votes are made by the check alone.
 */
export const VALIDATORS = {
  total: CLUSTER.validators,
  cluster: { first: 0, last: 95 },
  leaver: 95,
  joiner: 96,
  probe: 97,
  helper: CLUSTER.helper,
};

/** Owners of the clusters, each with its share of the cluster's validators; three owners are three clusters. */
export const OWNERS = CLUSTER.clusters;
/** The owner that adds the joiner and removes the leaver while the network runs. */
export const CHANGING_OWNER = OWNERS[2];

export const clusterIndices = () => range(VALIDATORS.cluster);

export class Layout {
  /** @param {{ dir?: string, basePort?: number, plan?: Plan }} [options] */
  constructor({ dir = path.join(repository, ".devnet"), basePort = 19600, plan = CLUSTER } = {}) {
    this.plan = plan;
    this.dir = path.resolve(dir);
    this.basePort = basePort;
    this.executionPort = basePort;
    this.beaconPort = basePort + 1;
    this.executionUrl = `http://${HOST}:${this.executionPort}`;
    /** One per beacon node of the plan. The scripts ask the last one, because faults strike the first. */
    this.beacons = plan.beacons.map((name, at) => ({ name, port: this.beaconPort + at, url: `http://${HOST}:${this.beaconPort + at}` }));
    this.beaconUrl = this.beacons[this.beacons.length - 1].url;
    this.enginePort = basePort + 7;
    this.relayPort = basePort + 8;
    this.relayUrl = `http://${HOST}:${this.relayPort}`;
    this.proxyControlPort = basePort + 9;
    this.networkFile = this.path("network.toml");
    this.logDir = this.path("logs");
    this.runDir = this.path("run");
  }

  /** @param {...string} parts */
  path(...parts) {
    return path.join(this.dir, ...parts);
  }

  /**
   * @param {number} operator
   * @returns {Ports}
   */
  ports(operator) {
    /** @param {number} group */
    const port = (group) => this.basePort + 10 * group + operator;
    const beacons = Object.fromEntries(this.beacons.map(({ name }, at) => [name, at === 0 ? port(2) : port(5 + at)]));
    return { execution: port(1), tcp: port(3), udp: port(4), api: port(5), dkg: port(7), ...beacons };
  }

  /**
   * Where `operator` listens: to its peers, and to whoever asks it.
   * @param {number} _operator
   */
  addresses(_operator) {
    return { p2p: this.plan.p2pAddress ?? HOST, api: HOST };
  }

  /**
   * Where `operator` finds its execution client.
   * @param {number} operator
   */
  executionUrlOf(operator) {
    return `http://${HOST}:${this.ports(operator).execution}`;
  }

  /**
   * Where `operator` finds its beacon nodes, in order.
   * @param {number} operator
   */
  beaconUrlsOf(operator) {
    const { beacons: asked = this.plan.beacons } = sideOf(this.plan, operator) ?? {};
    return asked.map((name) => `http://${HOST}:${this.ports(operator)[name]}`);
  }

  /** @param {number} operator */
  apiUrl(operator) {
    return `http://${this.addresses(operator).api}:${this.ports(operator).api}`;
  }

  /** @param {number} operator */
  operatorDir(operator) {
    return this.path("operators", String(operator));
  }

  /** @param {number} operator */
  configFile(operator) {
    return path.join(this.operatorDir(operator), "capstan.toml");
  }

  /** @param {number} operator */
  dataDir(operator) {
    return path.join(this.operatorDir(operator), "data");
  }

  /** @param {string} name */
  log(name) {
    return path.join(this.logDir, `${name}.log`);
  }

  /**
   * @param {number} operator
   * @param {string} node
   */
  proxyLog(operator, node) {
    return path.join(this.logDir, `proxy-${operator}-${node}.jsonl`);
  }

  get recorderLog() {
    return path.join(this.logDir, "recorder.jsonl");
  }

  /** @param {number} account */
  accountFile(account) {
    return this.path("accounts", `${account}.key`);
  }

  /**
   * What a command needs to send a transaction from a development account.
   * @param {number} account
   */
  sender(account) {
    return { networkFile: this.networkFile, executionUrl: this.executionUrl, signerKeyFile: this.accountFile(account) };
  }
}
