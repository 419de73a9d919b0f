// `capstan run` without an operator key, beside the operators of a local network.
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { request } from "../lib/http.mjs";
import { range } from "../lib/plans.mjs";
/** @import { DutyRow, Range } from "../lib/types.mjs" */
/** @import { Network } from "./network.mjs" */

/** It takes the folder and the ports of an operator that no plan has. */
export const OBSERVER = 9;
const ROLES = ["attester", "sync_committee", "proposer"];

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

/**
 * Holds the observer's ledger of a cluster against that of one of its operators.
 * @param {Network} net
 * @param {{ operator: number, cluster: Range, slots: Range, outcome: string }} input
 */
export async function claimSameLedger({ layout, report }, { operator, cluster, slots, outcome }) {
  const [seen, done] = await Promise.all(
    [OBSERVER, operator].map(async (node) => {
      /** @type {{ duties: DutyRow[] }} */
      const { duties } = await request(`${layout.apiUrl(node)}/v1/duties?from_slot=${slots.first}&to_slot=${slots.last}&outcome=${outcome}`);
      const rows = duties.filter((row) => ROLES.includes(row.role) && range(cluster).includes(row.validator_index));
      return rows.map((row) => `${row.slot} ${row.role} ${row.validator_index}`);
    }),
  );
  const differing = [...seen.filter((row) => !done.includes(row)), ...done.filter((row) => !seen.includes(row))];
  const measured = [`${seen.length} and ${done.length} in slots ${slots.first} to ${slots.last}`, ...differing.slice(0, 5)].join("; ");
  report.check(`the observer knows the same ${outcome} duties as operator ${operator}`, done.length > 0 && differing.length === 0, measured);
}
