// A committee without a bootnode, over trusted peers alone; then one whose quorum needs an operator that has only IPv6.
// The negative control comes first: without bootnodes and trusted peers nobody finds anybody.
import { rmSync } from "node:fs";
import path from "node:path";
import { claimBlocks, claimSync, claimVotes } from "../../judge/claims.mjs";
import { claimNoSlashableVotes } from "../../judge/safety.mjs";
import { firstSlotOf } from "../../lib/beacon-api.mjs";
import { request } from "../../lib/http.mjs";
import { valueAt } from "../../lib/maps.mjs";
import { ONE_COMMITTEE } from "../../lib/plans.mjs";
import { waitFor } from "../../lib/wait.mjs";
import { changeConfiguration } from "../../network/setup/operators.mjs";
/** @import { Plan } from "../../lib/types.mjs" */
/** @import { Network } from "../../network/network.mjs" */

/** @typedef {{ connected: number, addresses: string[], enr: string | null, trusted: { is_connected: boolean }[] }} Reach */

/** @satisfies {Plan} */
export const PEERS = { ...ONE_COMMITTEE, name: "peers" };

/** It lists nobody, so that only the others' dialling brings it back. Later it has only IPv6. */
const LAST = 4;
/** It is down while the quorum is to need `LAST`. */
const ABSENT = 3;
const CONTROL_SLOTS = 2;
/** A start costs its slot and the next. */
const STARTING_SLOTS = 3;
const JUDGED_SLOTS = 8;
const SETTLING_SLOTS = 2;
const IPV4 = { listen: "127.0.0.1", external_address: "127.0.0.1" };
const BOTH = { ...IPV4, listen_ipv6: "::1" };
const IPV6 = { listen: "::1", external_address: "::1" };

/**
 * @param {Network} net
 * @param {number} operator
 */
async function reachOf(net, operator) {
  /** @type {{ peers: Reach }} */
  const { peers } = await request(`${net.layout.apiUrl(operator)}/v1/status`);
  return peers;
}

/**
 * Starts an operator with these settings beside its key and ports, and without the peers of its earlier runs.
 * @param {Network} net
 * @param {number} operator
 * @param {Record<string, string | string[]>} settings
 */
function startWith(net, operator, settings) {
  const { tcp, udp } = net.layout.ports(operator);
  const lines = Object.entries({ key_file: "network.key", tcp_port: tcp, udp_port: udp, ...settings }).map(([key, value]) => `${key} = ${JSON.stringify(value)}\n`);
  changeConfiguration(net.layout, operator, (text) => text.replace(/\[p2p\]\n(.+\n)+/, `[p2p]\n${lines.join("")}`));
  rmSync(path.join(net.layout.dataDir(operator), "peers.txt"), { force: true });
  net.startOperator(operator);
  return waitFor(`record of operator ${operator}`, async () => (await reachOf(net, operator)).enr);
}

/** @param {Network} net */
const stopAll = (net) => Promise.all(PEERS.operators.map((operator) => net.stopOperator(operator)));

/**
 * @param {Network} net
 * @param {number[]} operators
 */
async function claimAllDuties(net, operators) {
  await Promise.all(operators.map((operator) => net.ready(operator)));
  const from = Math.max(net.slot + STARTING_SLOTS, firstSlotOf(2));
  const window = { from, to: from + JUDGED_SLOTS - 1 };
  await net.reach(window.to + SETTLING_SLOTS);
  claimBlocks(net, window, { share: 1, claim: "every slot has a block that an operator published" });
  claimVotes(net, window, { share: 1, claim: "every attestation is in a block" });
  claimSync(net, window, { share: 1, claim: "every sync message is in a block" });
}

/**
 * Gives each operator's address.
 * @param {Network} net
 */
async function control(net) {
  net.report.section("negative control: no bootnode and no trusted peer");
  await stopAll(net);
  await Promise.all(PEERS.operators.map((operator) => startWith(net, operator, IPV4)));
  await net.reach(net.slot + CONTROL_SLOTS);
  const all = await Promise.all(PEERS.operators.map((operator) => reachOf(net, operator)));
  net.report.check("nobody has a peer", all.every(({ connected }) => connected === 0), all.map(({ connected }) => connected).join(", "));
  return new Map(PEERS.operators.map((operator, at) => [operator, all[at].addresses[0]]));
}

/**
 * @param {Network} net
 * @param {Map<number, string>} addresses
 */
async function trustedAlone(net, addresses) {
  const { report } = net;
  report.section("trusted peers alone, all started at once");
  const list = PEERS.operators.map((operator) => valueAt(addresses, operator).replace("/ip4/127.0.0.1/", operator === LAST ? "/dns4/localhost/" : "$&"));
  const listing = PEERS.operators.filter((operator) => operator !== LAST);
  await stopAll(net);
  await Promise.all(PEERS.operators.map((operator) => startWith(net, operator, { ...IPV4, trusted_peers: operator === LAST ? [] : list })));
  await Promise.all(PEERS.operators.map((operator) => net.ready(operator)));

  await net.stopOperator(LAST, "SIGKILL");
  const note = await waitFor("note on the missing peer", async () => (await net.status(1))?.notes.find((text) => text.includes("trusted peers not connected")));
  report.check(`the status names operator ${LAST} when it is killed`, note.includes(valueAt(addresses, LAST).split("/p2p/")[1]), note);
  await net.restart(LAST);
  await claimAllDuties(net, PEERS.operators);
  const counts = await Promise.all(listing.map(async (operator) => (await reachOf(net, operator)).trusted.filter((peer) => peer.is_connected).length));
  report.check(`the others have all three trusted peers again, operator ${LAST} by its name`, counts.every((count) => count === listing.length), counts.join(", "));
}

/** @param {Network} net */
async function ipv6Only(net) {
  net.report.section(`operator ${LAST} on IPv6 only, two with both families, operator ${ABSENT} down; by discovery`);
  await stopAll(net);
  const bootnodes = [await startWith(net, 1, BOTH)];
  await Promise.all([startWith(net, 2, { ...BOTH, bootnodes }), startWith(net, LAST, { ...IPV6, bootnodes })]);
  await claimAllDuties(net, PEERS.operators.filter((operator) => operator !== ABSENT));
  /** @type {{ peers: { address: string, state: string }[] }} */
  const { peers } = await request(`${net.layout.apiUrl(LAST)}/v1/peers`);
  const lines = peers.filter(({ state }) => state === "connected").map(({ address }) => address.split("/p2p/")[0]);
  net.report.check(`operator ${LAST} has both others as peers, over IPv6`, lines.length === 2 && lines.every((line) => line.startsWith("/ip6/")), lines.join(", "));
}

/** @param {Network} net */
export async function runPeers(net) {
  await trustedAlone(net, await control(net));
  await ipv6Only(net);
  claimNoSlashableVotes(net);
}
