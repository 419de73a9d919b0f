// `capstan run` without an operator key, beside the operators of a local network.
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
/** @import { Network } from "./network.mjs" */

/** It takes the folder and the ports of an operator that no plan has. */
export const OBSERVER = 9;

/**
 * Starts it; returns the URL of its metrics, which have a port of their own.
 * @param {Network} net
 * @param {string[]} owners
 */
export function startObserverNode(net, owners) {
  const { layout, plan } = net;
  const { tcp, udp, api, dkg: metrics } = layout.ports(OBSERVER);
  const bootnodes = /^bootnodes = .*$/m.exec(readFileSync(layout.configFile(plan.operators[1]), "utf8"));
  const config = `network.file = "../../network.toml"
execution.urls = ["${layout.executionUrl}"]
beacon.urls = ["${layout.beaconUrl}"]
observer.owners = ${JSON.stringify(owners)}
api.port = ${api}
metrics.port = ${metrics}
p2p = { listen = "127.0.0.1", external_address = "127.0.0.1", tcp_port = ${tcp}, udp_port = ${udp}, ${bootnodes?.[0]} }
`;
  mkdirSync(layout.operatorDir(OBSERVER), { recursive: true });
  writeFileSync(layout.configFile(OBSERVER), config);
  net.startOperator(OBSERVER);
  return `http://127.0.0.1:${metrics}`;
}
