// A peer that is cut off, frozen, killed, or dialled while it dials must be back in every mesh within a minute, without a penalty.
import { existsSync, readFileSync } from "node:fs";
import { sleep, waitFor } from "../devnet.d/lib/wait.mjs";
import { MESH_LOW } from "./meshes.mjs";
import { OPERATORS, USUAL } from "./plan.mjs";
import { Talkers } from "./talkers.mjs";
/** @import { Peers } from "./meshes.mjs" */
/** @import { NetnsNetwork } from "./network.mjs" */

const KINDS = /** @type {const} */ (["cut", "frozen", "killed", "dialling"]);
/** How long a line is cut and a process stands still: peers give up after 30 s. */
const AWAY_MILLIS = 40_000;
/** Everybody has to be back in this time. */
const BACK_MILLIS = 60_000;
/** Endings that are a judgement of the peer. */
const JUDGEMENTS = /left: (BadScore|Trimmed|Flooding|Silent|HandshakeFailed|NoSharedSubnet|OtherNetwork)/g;

/**
 * Who suffers what.
 * @typedef {Record<typeof KINDS[number], number[]>} Round
 */

/**
 * Ten rounds; in each, two nodes suffer each kind, and two are left alone. Over all rounds each node suffers each kind twice.
 * @returns {Round[]}
 */
export const rounds = () =>
  OPERATORS.map((_, round) => {
    /** @param {number} place */
    const node = (place) => OPERATORS[(round + place) % OPERATORS.length];
    return { cut: [node(0), node(1)], frozen: [node(2), node(3)], killed: [node(4), node(5)], dialling: [node(6), node(7)] };
  });

/**
 * What is wrong between these nodes, by what they say of their peers: nothing if each meshes with the others on every subnet, and all scores are good.
 * @param {Peers} all
 * @param {number[]} nodes
 * @param {number} subnets
 */
export function faults(all, nodes, subnets) {
  const wanted = Math.min(nodes.length - 1, MESH_LOW);
  return nodes.flatMap((node) => {
    const peers = all.get(node);
    if (!peers) return [`${node} does not answer`];
    const here = peers.filter(({ state }) => state === "connected");
    const thin = Array.from({ length: subnets }, (_, subnet) => here.filter(({ mesh }) => mesh.includes(subnet)).length).filter((size) => size < wanted);
    const below = here.filter(({ score }) => (score ?? 0) < 0);
    return [
      ...(thin.length > 0 ? [`${node}: ${thin.length} meshes with fewer than ${wanted} (${Math.min(...thin)})`] : []),
      ...below.map(({ id, score }) => `${node}: score ${score} of ${id}`),
    ];
  });
}

/**
 * Judgements of peers in the talkers' logs.
 * @param {string} text
 */
export const judgementsIn = (text) => [...text.matchAll(JUDGEMENTS)].map(([, reason]) => reason);

class Returns {
  /**
   * @param {NetnsNetwork} net
   * @param {number} subnets
   */
  constructor(net, subnets) {
    this.net = net;
    this.subnets = subnets;
    this.talkers = new Talkers(net, subnets);
  }

  /**
   * Seconds until all is well between these nodes; null after the deadline, with what is wrong in `left`.
   * @param {number[]} nodes
   * @param {number} since
   * @param {number} [deadlineMillis]
   */
  async whole(nodes, since, deadlineMillis = BACK_MILLIS) {
    /** @type {string[]} */
    let left = [];
    const isWhole = async () => {
      left = faults(await this.talkers.peers(nodes), nodes, this.subnets);
      return left.length === 0;
    };
    const remaining = since + deadlineMillis - Date.now();
    const there = await waitFor("meshes", isWhole, { deadlineMillis: remaining, everyMillis: 500 }).catch(() => false);
    return { seconds: there ? (Date.now() - since) / 1000 : null, left };
  }

  /**
   * @param {number[]} nodes
   * @param {number[]} others
   */
  async restart(nodes, others) {
    await Promise.all(nodes.map((node) => this.talkers.kill(node)));
    await Promise.all(nodes.map((node) => this.talkers.start(node, others)));
  }

  /**
   * Disturbs eight nodes at once; returns how long the reachable ones and then all took to be whole.
   * @param {Round} round
   */
  async round({ cut, frozen, killed, dialling }) {
    const { talkers, net } = this;
    const reachable = OPERATORS.filter((node) => !cut.includes(node) && !frozen.includes(node));
    const since = Date.now();
    await net.change(`partition ${cut.join("/")}`);
    for (const node of frozen) talkers.signal(node, "SIGSTOP");
    await Promise.all([
      this.restart(killed, OPERATORS.filter((node) => !killed.includes(node))),
      // They know nobody, so that nothing is between them yet.
      this.restart(dialling, []).then(() => talkers.dialEachOther(dialling)),
    ]);
    const restarted = await this.whole(reachable, since);
    await sleep(since + AWAY_MILLIS - Date.now());
    for (const node of frozen) talkers.signal(node, "SIGCONT");
    await net.change("heal");
    return { restarted, all: await this.whole(OPERATORS, Date.now()) };
  }

  judgements() {
    const logs = OPERATORS.map((node) => this.net.layout.log(this.talkers.name(node))).filter((file) => existsSync(file));
    return logs.flatMap((file) => judgementsIn(readFileSync(file, "utf8")));
  }
}

/** @param {{ seconds: number | null, left: string[] }} wholeness */
const describe = ({ seconds, left }) => (seconds === null ? `not whole: ${left.slice(0, 5).join("; ")}` : `${seconds.toFixed(1)} s`);

/**
 * The whole part.
 * @param {NetnsNetwork} net
 * @param {number} subnets
 */
export async function runReturns(net, subnets) {
  const { report } = net;
  report.section("who was away is back within a minute, under the main network's messages");
  const returns = new Returns(net, subnets);
  const { talkers } = returns;
  await net.change(USUAL);
  const since = Date.now();
  for (const node of OPERATORS) await talkers.start(node, OPERATORS);
  const first = await returns.whole(OPERATORS, since);
  report.check("ten peers are in every mesh within a minute", first.seconds !== null, describe(first));
  const [heard, at] = [await talkers.heard(), Date.now()];
  const all = rounds();
  for (const [number, round] of all.entries()) {
    const { restarted, all: back } = await returns.round(round);
    const who = KINDS.map((kind) => `${kind} ${round[kind].join(" ")}`).join(", ");
    report.check(`round ${number + 1} of ${all.length} (${who}): the killed and the dialling are back`, restarted.seconds !== null, describe(restarted));
    report.check("... and so are the cut off and the frozen: every mesh is whole, no score below 0", back.seconds !== null, describe(back));
    if (number === 0) {
      const disturbed = Object.values(round).flat();
      const left = [...OPERATORS.keys()].filter((index) => !disturbed.includes(OPERATORS[index]));
      const later = await talkers.heard();
      const rate = Math.min(...left.map((index) => later[index] - heard[index])) / ((Date.now() - at) / 1000);
      net.note(`${subnets} subnets, ${rate.toFixed(0)} messages a second heard by those who were left alone`);
    }
  }
  const judged = returns.judgements();
  report.check("no peer was disconnected for misconduct", judged.length === 0, judged.length === 0 ? "no judgement" : judged.join(" "));
  await Promise.all(OPERATORS.map((node) => talkers.kill(node)));
}
