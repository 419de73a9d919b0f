// What real beacon nodes of any client need: a genesis, keys for their peers, and a restart.
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { bytesOf } from "../lib/hex.mjs";
import { request } from "../lib/http.mjs";
import { waitFor } from "../lib/wait.mjs";
import { slotsOf, windowOf } from "../lib/window.mjs";
/** @import { BeaconConfig } from "@lodestar/config" */
/** @import { BeaconStateFulu } from "@lodestar/state-transition" */
/** @import { DepositEntry, Plan } from "../lib/types.mjs" */
/** @import { Network } from "./network.mjs" */

export const HOST = "127.0.0.1";
/** Prysm refuses a configuration that shares a fork version with a network that it knows. */
export const FORK_VERSIONS = Object.fromEntries(["GENESIS", "ALTAIR", "BELLATRIX", "CAPELLA", "DENEB", "ELECTRA", "FULU", "GLOAS"].map((fork, at) => [`${fork}_FORK_VERSION`, `0x${at + 1}0000038`]));

/** @typedef {{ config: BeaconConfig, state: BeaconStateFulu }} Genesis */

/**
 * `firstProposer` has all blocks of epoch 0: a share without a history signs none in the first slots after its start.
 * @param {Plan} plan
 * @param {{ genesisTime: number, secondsPerSlot: number, executionHead: string, firstProposer?: number, versions?: Record<string, string>, deposits?: DepositEntry[] }} chain
 * @returns {Promise<Genesis>}
 */
export async function genesisOf({ validators, shardCommitteePeriod, forks, syncCommittee }, { firstProposer, versions = FORK_VERSIONS, ...chain }) {
  const { createGenesis } = await import("./beacon/genesis.mjs");
  const overrides = Object.fromEntries(Object.entries(versions).map(([key, version]) => [key, bytesOf(version)]));
  const genesis = createGenesis({ ...chain, validators, shardCommitteePeriod, syncMembers: syncCommittee, fuluEpoch: forks.fulu, gloasEpoch: forks.gloas ?? Infinity, overrides });
  const state = /** @type {BeaconStateFulu} */ (genesis.state);
  // There is no deposit contract whose blocks a proposer could vote on.
  state.depositRequestsStartIndex = BigInt(state.eth1DepositIndex);
  if (firstProposer !== undefined) for (const slot of slotsOf(windowOf(0))) state.proposerLookahead.set(slot, firstProposer);
  return { config: genesis.config, state };
}

/**
 * Without discovery a node does not tell its address, so its key is made here: it is of the same kind as an operator's.
 * @param {Network} net
 * @param {string} name
 * @param {number} p2pPort
 */
export async function createIdentity({ layout, capstan }, name, p2pPort) {
  mkdirSync(layout.path(name), { recursive: true, mode: 0o700 });
  const key = layout.path(name, "key");
  await capstan.newNetworkKey({ out: key });
  const { peer_id: id } = await capstan.networkKey({ key, networkFile: layout.networkFile, address: HOST, tcpPort: p2pPort, udpPort: p2pPort });
  // Prysm takes the end of the line for a part of the key.
  writeFileSync(key, readFileSync(key, "utf8").trim());
  return { key, p2pPort, id, address: `/ip4/${HOST}/tcp/${p2pPort}/p2p/${id}` };
}

/**
 * What a beacon node says of itself.
 * @param {string} url
 */
async function standingOf(url) {
  /** @type {[{ data: { is_syncing: boolean, is_optimistic: boolean } }, { data: { root: string } }]} */
  const [{ data: sync }, { data: head }] = await Promise.all([request(`${url}/eth/v1/node/syncing`), request(`${url}/eth/v1/beacon/blocks/head/root`)]);
  return { isSynced: !sync.is_syncing && !sync.is_optimistic, head: head.root };
}

/**
 * Whether all beacon nodes are synced, and on one head.
 * @param {Network} net
 */
export async function areInStep({ layout }) {
  const standings = await Promise.all(layout.beacons.map(({ url }) => standingOf(url)));
  return standings.every(({ isSynced, head }) => isSynced && head === standings[0].head);
}

/**
 * Stops the beacon node that the operators list first in the slot `stop`, and starts it in the slot `start`. It must be in step by the slot `latest`.
 * @param {Network} net
 * @param {{ stop: number, start: number, latest: number }} slots
 * @param {(net: Network, node: { name: string, url: string }) => Promise<void>} startNode
 */
export async function restartBeacon(net, { stop, start, latest }, startNode) {
  const [node] = net.layout.beacons;
  await net.reach(stop, 0.5);
  await net.processes.stop(node.name);
  await net.reach(start, 0.5);
  await startNode(net, node);
  await waitFor("sync of the restarted beacon node", () => areInStep(net), { deadlineMillis: (latest - start) * net.slotMillis, everyMillis: 1_000 });
  net.report.note(`${node.name} was stopped in slot ${stop}, started in slot ${start} and in step in slot ${net.slot}`);
}
