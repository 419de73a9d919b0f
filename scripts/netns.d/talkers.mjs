// Ten load peers (`talker` of node/tools/testkit), one in each operator's namespace.
import { rmSync } from "node:fs";
import { valueAt } from "../devnet.d/lib/maps.mjs";
import { waitFor } from "../devnet.d/lib/wait.mjs";
import { writeNetworkFile } from "../devnet.d/network/setup/network-file.mjs";
import { within } from "./namespaces.mjs";
import { OPERATORS, PORTS, SECONDS_PER_SLOT, peerAddress } from "./plan.mjs";
import { tell } from "./switch.mjs";
/** @import { Peer } from "../devnet.d/lib/types.mjs" */
/** @import { Peers } from "./meshes.mjs" */
/** @import { NetnsNetwork } from "./network.mjs" */

/** No contract is asked; the file has to name one. */
const NOWHERE = { address: "0x00000000000000000000000000000000000000c0", block: 1 };
const STARTED_MILLIS = 20_000;
const ANSWER_MILLIS = 5_000;

export class Talkers {
  #net;
  #subnets;
  /**
   * What each said of itself when it last started: identity, address, node record.
   * @type {Map<number, { id: string, address: string, record: string }>}
   */
  #selves = new Map();

  /**
   * @param {NetnsNetwork} net
   * @param {number} subnets
   */
  constructor(net, subnets) {
    this.#net = net;
    this.#subnets = subnets;
    writeNetworkFile(net.layout, { contract: NOWHERE, secondsPerSlot: SECONDS_PER_SLOT });
  }

  /** @param {number} node */
  #socket(node) {
    return this.#net.layout.path(`talker-${node}.sock`);
  }

  /**
   * Not an operator's name: its log is another one.
   * @param {number} node
   */
  name = (node) => `talker-${node}`;

  /**
   * One answer; a talker that stands still gives none.
   * @param {number} node
   * @param {string} line
   */
  async ask(node, line) {
    /** @type {Promise<never>} */
    const late = new Promise((_, reject) => setTimeout(() => reject(new Error(`talker ${node} does not answer`)), ANSWER_MILLIS).unref());
    return Promise.race([tell(this.#socket(node), line), late]);
  }

  /**
   * Starts a talker that knows these others; returns when it answers.
   * @param {number} node
   * @param {number[]} others
   */
  async start(node, others) {
    rmSync(this.#socket(node), { force: true });
    const { layout, processes, namespaces, tools } = this.#net;
    const options = {
      network: layout.networkFile,
      key: String(node).padStart(64, "0"),
      listen: peerAddress(node),
      tcp: PORTS.tcp,
      udp: PORTS.udp,
      subnets: this.#subnets,
      share: OPERATORS.length,
      socket: this.#socket(node),
    };
    const words = Object.entries(options).flatMap(([name, value]) => [`--${name}`, String(value)]);
    const known = others.flatMap((other) => {
      const self = this.#selves.get(other);
      return self ? ["--bootnode", self.record] : [];
    });
    const { command, args } = within(namespaces.of(node), tools.talker, [...words, ...known]);
    processes.start(this.name(node), { command, args, cwd: layout.dir });
    const answer = await waitFor(this.name(node), () => this.ask(node, "self"), { deadlineMillis: STARTED_MILLIS, everyMillis: 10 });
    const [id, address, record] = answer.split(" ");
    this.#selves.set(node, { id, address, record });
  }

  /**
   * Both dial, so close together that neither has heard of the other one's dial.
   * @param {number[]} pair
   */
  async dialEachOther([one, other]) {
    /**
     * @param {number} from
     * @param {number} to
     */
    const dial = (from, to) => {
      const { id, address } = valueAt(this.#selves, to);
      return this.ask(from, `dial ${id} ${address}`);
    };
    await Promise.all([dial(one, other), dial(other, one)]);
  }

  /**
   * @param {number} node
   * @param {NodeJS.Signals} signal
   */
  signal(node, signal) {
    this.#net.processes.signal(this.name(node), signal);
  }

  /**
   * Ends it without a word to its peers.
   * @param {number} node
   */
  async kill(node) {
    await this.#net.processes.stop(this.name(node), { signal: "SIGKILL" });
  }

  /**
   * What these say of their peers; null of one that does not answer.
   * @param {number[]} nodes
   * @returns {Promise<Peers>}
   */
  async peers(nodes) {
    /**
     * @param {number} node
     * @returns {Promise<[number, Peer[] | null]>}
     */
    const of = async (node) => [node, await this.ask(node, "peers").then(JSON.parse, () => null)];
    return new Map(await Promise.all(nodes.map(of)));
  }

  /** Messages that each has heard. */
  async heard() {
    return Promise.all(OPERATORS.map((node) => this.ask(node, "heard").then(Number, () => 0)));
  }
}
