// Observers that make the committee's subnet larger than a mesh.
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { connect, createServer } from "node:net";
import path from "node:path";
/** @import { Socket } from "node:net" */
/** @import { Layout } from "../../lib/layout.mjs" */
/** @import { Identities } from "../../network/identities.mjs" */
/** @import { Network } from "../../network/network.mjs" */

const HOST = "127.0.0.1";
/** Beyond the ports of every operator and of Anchor's QUIC. */
const OBSERVER_PORTS = 300;

/**
 * @param {Layout} layout
 * @param {number} number from 1
 */
function portsOf(layout, number) {
  const first = layout.basePort + OBSERVER_PORTS + 3 * number;
  return { tcp: first, udp: first + 1, api: first + 2 };
}

/**
 * @param {Layout} layout
 * @param {number} number
 */
export const observerUrl = (layout, number) => `http://${HOST}:${portsOf(layout, number).api}`;

/**
 * @param {Socket} from
 * @param {Socket} to
 */
function passOn(from, to) {
  // The end of the connection follows.
  from.on("error", () => {});
  from.on("close", () => to.destroy());
  from.pipe(to);
}

/**
 * Passes connections on, so that they come from `address`: Anchor 1.5 distrusts more than ten peers on one.
 * @param {string} address
 * @param {number} port on that address, and of the operator on its own
 */
function relayFrom(address, port) {
  const server = createServer({ noDelay: true }, (near) => {
    const far = connect({ host: HOST, port, localAddress: address, noDelay: true });
    passOn(near, far);
    passOn(far, near);
  });
  server.listen(port, address).unref();
}

/**
 * `capstan run` without a key, on the subnet of the committee. It dials the operators, whose meshes have no room for all.
 * @param {Network} net
 * @param {number} number from 1
 * @param {Identities} identities
 */
export function startObserver({ layout, processes, program, state }, number, identities) {
  const dir = layout.path("observers", String(number));
  const address = `127.0.${number}.1`;
  const { tcp, udp, api } = portsOf(layout, number);
  for (const operator of identities.keys()) relayFrom(address, layout.ports(operator).tcp);
  const trusted = [...identities].map(([operator, { peer_id: id }]) => `/ip4/${address}/tcp/${layout.ports(operator).tcp}/p2p/${id}`);
  rmSync(dir, { recursive: true, force: true });
  mkdirSync(dir, { recursive: true });
  writeFileSync(
    path.join(dir, "capstan.toml"),
    `data_dir = "data"
network.file = "../../network.toml"
execution.urls = ["${layout.executionUrl}"]
beacon.urls = ["${layout.beaconUrl}"]
observer.owners = ["${state.clusters[0].address}"]
api.port = ${api}
p2p = { listen = "${address}", tcp_port = ${tcp}, udp_port = ${udp}, trusted_peers = ${JSON.stringify(trusted)} }
`,
  );
  processes.start(`observer-${number}`, { command: program, args: ["run", "--config", "capstan.toml"], cwd: dir });
}
