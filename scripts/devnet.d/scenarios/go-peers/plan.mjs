// Who is connected to whom in the scenario go-peers, and what happens when.
import { range } from "../../lib/plans.mjs";
/** @import { Plan } from "../../lib/types.mjs" */

/** @typedef {"ssv" | "newest"} Version of go-libp2p-pubsub */
/** @typedef {{ name: string, role: "core" | "gateway" | "forwarder" | "odd", version: Version }} GoPeer */
/** @typedef {{ from: string, to: string, delayMillis: number }} Link `from` dials */

/**
 * In `slot`, Go peers `cut` their connections to operators unseen by themselves, or nodes are stopped by `signal` and started a slot later.
 * @typedef {{ slot: number, cut?: string[], restart?: string[], signal?: NodeJS.Signals }} Mishap
 */

/**
 * Epochs 1 to `epochs` are judged; the odd peer goes through all its oddities `passes` times in them.
 * @typedef {{ plan: Plan, epochs: number, passes: number, mishaps: Mishap[] }} Form
 */

const OPERATORS = [1, 2, 3, 4];
/** @type {Version[]} */
export const VERSIONS = ["ssv", "newest"];
export const SHORT_KEY = { operator: 4, bits: 2047 };
/** Connections between any two operators. */
export const DISTANCE = 4;
/** Of TCP segments, in each direction. */
export const LOSS = 0.01;
const DELAY_MILLIS = { least: 5, most: 40 };
export const ODD = "odd";

/**
 * The first committee with strangers that has the subnets of operators 1 to 4 under both forks. Its validators are not on the beacon chain, so it has no
 * duties; with four of them it may speak in every slot.
 */
export const STRANGERS = { account: 6, operators: [3, 8, 11, 18], signer: 8, validators: range({ first: 100, last: 103 }) };

const CORES = 4;
/** With its forwarders operator 1 has more neighbours than a mesh holds, so some are pruned and must ask for messages. */
const gatewaysOf = (/** @type {number} */ operator) => (operator === 1 ? 11 : 3);

function topology() {
  /** @type {GoPeer[]} */
  const peers = [{ name: ODD, role: "odd", version: "ssv" }];
  /** @type {Link[]} */
  const links = [];
  const { least, most } = DELAY_MILLIS;
  /** @type {(from: string, to: string) => unknown} */
  const link = (from, to) => links.push({ from, to, delayMillis: least + ((links.length * 11) % (most - least + 1)) });
  const core = (/** @type {number} */ number) => `core-${1 + (number % CORES)}`;
  for (let number = 0; number < CORES; number++) {
    peers.push({ name: core(number), role: "core", version: VERSIONS[number % 2] });
    link(core(number), core(number + 1));
    if (number < VERSIONS.length) link(ODD, core(number));
  }
  for (const operator of OPERATORS) {
    const own = `operator-${operator}`;
    link(ODD, own);
    for (const version of VERSIONS) {
      const name = `forwarder-${operator}-${version}`;
      peers.push({ name, role: "forwarder", version });
      link(own, name);
      link(ODD, name);
    }
    for (let number = 1; number <= gatewaysOf(operator); number++) {
      const name = `gateway-${operator}-${number}`;
      peers.push({ name, role: "gateway", version: VERSIONS[(number + 1) % 2] });
      link(name, core(operator + number));
      // A pruned mesh keeps two peers that the node has dialled: these are to be the forwarders.
      if (operator === 1) link(name, own);
      else {
        link(own, name);
        link(name, core(operator + number + 1));
      }
    }
  }
  return { peers, links };
}

export const { peers: GO_PEERS, links: LINKS } = topology();

/**
 * Glamsterdam comes without Gloas, whose roles the Go peers do not know.
 * @param {{ glamsterdam: number, boole: number }} forks
 * @returns {Plan}
 */
const planWith = (forks) => ({
  name: "go-peers",
  operators: OPERATORS,
  validators: 16,
  helper: null,
  clusters: [{ account: 5, operators: OPERATORS, first: 0, last: 15 }],
  beacons: ["beacon"],
  forks: { fulu: 0, ...forks },
  shardCommitteePeriod: 64,
  keyBits: { [SHORT_KEY.operator]: SHORT_KEY.bits },
  // Before Boole each member's contribution is a consensus of its own, which every Go peer would have to carry.
  syncCommittee: [0],
});

/** @type {Form} */
export const FULL = {
  plan: planWith({ glamsterdam: 3, boole: 6 }),
  epochs: 10,
  passes: 5,
  mishaps: [
    { slot: 12, cut: ["gateway-2-1", "gateway-3-2"] },
    // in the epoch of Glamsterdam
    { slot: 26, restart: ["core-3", "gateway-1-2", "gateway-4-1"] },
    { slot: 33, restart: ["operator-1"] },
    // while it is on the topics of both forks
    { slot: 42, restart: ["operator-2"], signal: "SIGTERM" },
    { slot: 54, restart: ["core-2", "gateway-1-1", "gateway-3-2"] },
    { slot: 62, cut: ["gateway-2-2", "gateway-4-3"] },
    { slot: 78, restart: ["operator-1"] },
  ],
};
