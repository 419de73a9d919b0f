// The Go peers as processes: their program, the file that they share, their logs.
import { readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { domainsOf } from "../../judge/listening.mjs";
import { firstSlotOf } from "../../lib/beacon-api.mjs";
import { outputOf } from "../../lib/command.mjs";
import { SLOTS_PER_EPOCH, repository } from "../../lib/layout.mjs";
import { valueAt } from "../../lib/maps.mjs";
import { waitFor } from "../../lib/wait.mjs";
import { changeConfiguration, operatorName } from "../../network/setup/operators.mjs";
import { GO_PEERS, LINKS, LOSS, ODD, STRANGERS } from "./plan.mjs";
/** @import { Layout } from "../../lib/layout.mjs" */
/** @import { Window } from "../../lib/types.mjs" */
/** @import { Network } from "../../network/network.mjs" */
/** @import { Line } from "./judge.mjs" */

const HOST = "127.0.0.1";
/** Above the network's own. */
const FIRST_PORT = 100;
const BUILD_MILLIS = 1_800_000;

const PEERS = new Map(GO_PEERS.map((peer, at) => [peer.name, { ...peer, port: FIRST_PORT + at }]));

/** @param {Layout} layout */
const planFile = (layout) => layout.path("go-peers.json");

/** Gives the folder of the programs. */
export const buildGoPeers = async () => (await outputOf("scripts/go-peers", ["build", "peers"], { cwd: repository, timeoutMillis: BUILD_MILLIS })).trim();

/**
 * @param {Network} net
 * @param {string} name
 */
export function startGoPeer({ layout, processes, tools }, name) {
  const command = path.join(tools.goPeers, `peers-${valueAt(PEERS, name).version}`);
  // Idle threads of so many programs would spin on the few processors.
  processes.start(name, { command, args: [planFile(layout), name], cwd: layout.dir, env: { GOMAXPROCS: "1" } });
}

/**
 * What a Go peer has told. The libraries' own lines are left out.
 * @param {Layout} layout
 * @param {string} name
 * @returns {Line[]}
 */
export function linesOf(layout, name) {
  const complete = readFileSync(layout.log(name), "utf8").split("\n").slice(0, -1);
  return complete.filter((line) => line.startsWith('{"')).map((line) => ({ ...JSON.parse(line), by: name }));
}

/**
 * @param {Network} net
 * @param {string} key
 */
async function publicKeyOf(net, key) {
  /** @type {{ public_key: string }} */
  const shown = await net.capstan.json("operator", "key", "show", "--key", key);
  return shown.public_key;
}

/**
 * Starts all Go peers, and leaves the operators no other way to each other. Gives the names of all nodes by their peer ids.
 * @param {Network} net
 * @param {{ keyFile: string, window: Window, passes: number }} odd
 */
export async function startGoPeers(net, { keyFile, window, passes }) {
  const { layout, plan, genesisMillis, slotMillis } = net;
  /** @type {Record<string, { port: number, role: string, id?: string }>} */
  const nodes = Object.fromEntries([...PEERS].map(([name, peer]) => [name, { ...peer, port: layout.basePort + peer.port }]));
  const publicKeys = { [STRANGERS.signer]: await publicKeyOf(net, keyFile) };
  /** @type {Map<string, string>} */
  const ids = new Map();
  for (const operator of plan.operators) {
    const { tcp, udp } = layout.ports(operator);
    const file = (/** @type {string} */ name) => path.join(layout.operatorDir(operator), name);
    const { peer_id: id } = await net.capstan.networkKey({ key: file("network.key"), networkFile: layout.networkFile, address: HOST, tcpPort: tcp, udpPort: udp });
    ids.set(operatorName(operator), id);
    nodes[operatorName(operator)] = { port: tcp, role: "operator", id };
    publicKeys[operator] = await publicKeyOf(net, file("operator.json"));
  }
  const { alan, boole } = domainsOf(readFileSync(layout.networkFile, "utf8"));
  const forks = { glamsterdamSlot: firstSlotOf(Number(plan.forks.glamsterdam)), booleSlot: firstSlotOf(Number(plan.forks.boole)) };
  const chain = { name: "local", genesisMillis, slotMillis, slotsPerEpoch: SLOTS_PER_EPOCH, ...forks, domains: { alan: Number(alan), boole: Number(boole) } };
  const odd = { name: ODD, committee: STRANGERS.operators, signer: STRANGERS.signer, keyFile, passes, ...window };
  writeFileSync(planFile(layout), JSON.stringify({ chain, committee: plan.operators, publicKeys, nodes, links: LINKS, loss: LOSS, odd }));

  for (const name of PEERS.keys()) startGoPeer(net, name);
  for (const name of PEERS.keys()) ids.set(name, (await waitFor(`start of ${name}`, () => linesOf(layout, name).find((line) => line.type === "started"))).id);
  for (const operator of plan.operators) {
    const trusted = LINKS.filter(({ from }) => from === operatorName(operator)).map(({ to }) => `/ip4/${HOST}/tcp/${nodes[to].port}/p2p/${ids.get(to)}`);
    changeConfiguration(layout, operator, (text) => text.replace(/^bootnodes = .*$/m, `trusted_peers = ${JSON.stringify(trusted)}`));
  }
  return new Map([...ids].map(([name, id]) => [id, name]));
}
