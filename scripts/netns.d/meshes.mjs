// What the operators say of their peers.
import { request } from "../devnet.d/lib/http.mjs";
import { countBy } from "../devnet.d/lib/maps.mjs";
import { clustersOf } from "../devnet.d/lib/plans.mjs";
import { OPERATORS, PLAN } from "./plan.mjs";
/** @import { Layout } from "../devnet.d/lib/layout.mjs" */
/** @import { Peer } from "../devnet.d/lib/types.mjs" */

/** Peers that a mesh has at least where the topic has so many (D_low). */
export const MESH_LOW = 6;

/**
 * @param {Layout} layout
 * @param {number} operator
 */
async function peersOf(layout, operator) {
  /** @type {{ peers: Peer[] }} */
  const { peers } = await request(`${layout.apiUrl(operator)}/v1/peers`, { timeoutMillis: 5_000 });
  return peers;
}

/**
 * Peers by operator; null for one that does not answer.
 * @typedef {Map<number, Peer[] | null>} Peers
 */

/**
 * What every operator says of its peers.
 * @param {Layout} layout
 * @returns {Promise<Peers>}
 */
export async function allPeers(layout) {
  const answers = await Promise.all(OPERATORS.map((operator) => peersOf(layout, operator).catch(() => null)));
  return new Map(OPERATORS.map((operator, at) => [operator, answers[at]]));
}

/**
 * Sizes of the meshes of an operator, smallest first.
 * @param {Peer[]} peers
 */
function meshSizes(peers) {
  const sizes = countBy(peers.flatMap(({ mesh }) => mesh), (subnet) => subnet);
  return [...sizes.values()].sort((a, b) => a - b);
}

/**
 * Smallest first, what the meshes of an operator must have: all other members of the committee, or six.
 * @param {number} operator
 */
function wantedSizes(operator) {
  return clustersOf(PLAN, operator)
    .map(({ operators }) => Math.min(operators.length - 1, MESH_LOW))
    .sort((a, b) => a - b);
}

/**
 * Whether all meshes of an operator are there.
 * @param {number} operator
 * @param {Peer[] | null} peers
 */
function isMeshed(operator, peers) {
  const sizes = peers ? meshSizes(peers) : [];
  return wantedSizes(operator).every((wanted, at) => (sizes[at] ?? 0) >= wanted);
}

/**
 * One line: operator and mesh sizes.
 * @param {Peers} all
 */
export const describeMeshes = (all) => [...all].map(([operator, peers]) => `${operator}: ${peers ? meshSizes(peers).join(",") || "none" : "mute"}`).join("; ");

/**
 * Operators of whom all meshes are there, and those who answer and of whom some are not.
 * @param {Peers} all
 */
export function meshing(all) {
  const answering = [...all].filter(([, peers]) => peers !== null);
  /** @param {[number, Peer[] | null]} entry */
  const isWhole = ([operator, peers]) => isMeshed(operator, peers);
  return { whole: answering.filter(isWhole).map(([operator]) => operator), broken: answering.filter((each) => !isWhole(each)).map(([operator]) => operator) };
}

/** @param {Peer} peer */
const isConnected = ({ state }) => state === "connected";
const PARTED = "disconnected: ";

/** @typedef {ReturnType<typeof conduct>} Conduct */

/**
 * What operators hold against their peers: scores, rejected messages, and partings by our side, over all operators. `mute` are
 * operators that do not answer, `alone` those without a connection, `unscored` counts connected peers without a score, `below`
 * are peers with a score below zero, which the library takes out of its meshes.
 * @param {Peers} all
 */
export function conduct(all) {
  const records = [...all].flatMap(([operator, peers]) => (peers ?? []).map((peer) => ({ operator, ...peer })));
  const scores = records.map(({ score }) => score).filter((score) => typeof score === "number");
  const partings = countBy(records.filter(({ state }) => state.startsWith(PARTED)), ({ state }) => state.slice(PARTED.length));
  return {
    mute: [...all].filter(([, peers]) => peers === null).map(([operator]) => operator),
    alone: [...all].filter(([, peers]) => peers !== null && !peers.some(isConnected)).map(([operator]) => operator),
    unscored: records.filter((peer) => isConnected(peer) && typeof peer.score !== "number").length,
    lowest: scores.length === 0 ? null : Math.min(...scores),
    below: scores.filter((score) => score < 0).length,
    rejected: records.reduce((sum, peer) => sum + peer.rejected, 0),
    connected: records.filter(isConnected).length,
    partings,
  };
}

/** Ends of a connection that are nobody's judgement of a peer: the line or the other side, no answer. */
const BLAMELESS = ["remote", "ping_timeout", "handshake_timeout"];

/**
 * Whether everybody answered and nobody was punished; no score may be below `floor`.
 * @param {Conduct} conduct
 * @param {number} [floor]
 */
export const isFair = ({ mute, alone, unscored, lowest, rejected, partings }, floor = 0) =>
  mute.length + alone.length + unscored + rejected === 0 && lowest !== null && lowest >= floor && [...partings.keys()].every((reason) => BLAMELESS.includes(reason));

/** @param {Map<string, number>} map */
const counts = (map) => [...map].map(([name, count]) => `${name} ${count}`).join(", ") || "none";

/**
 * @param {Conduct} conduct
 * @param {Map<string, number>} refused
 */
export function describeConduct({ mute, alone, unscored, lowest, below, rejected, connected, partings }, refused) {
  const absent = [
    ...(mute.length > 0 ? [`no answer of ${mute.join(" ")}`] : []),
    ...(alone.length > 0 ? [`no connection of ${alone.join(" ")}`] : []),
    ...(unscored > 0 ? [`${unscored} peers without a score`] : []),
  ];
  return [
    ...absent,
    `lowest score ${lowest === null ? "unknown" : lowest.toFixed(2)}, ${below} below 0, ${rejected} messages rejected, ${connected} connections`,
    `ignored by rule: ${counts(refused)}`,
    `partings: ${counts(partings)}`,
  ].join("; ");
}
