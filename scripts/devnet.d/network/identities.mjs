// Who the operators are to their peers.
import path from "node:path";
/** @import { Network } from "./network.mjs" */

/** @typedef {Map<number, { peer_id: string, enr: string }>} Identities by operator */

/**
 * @param {Pick<Network, "layout" | "capstan" | "plan">} net
 * @returns {Promise<Identities>}
 */
export async function identitiesOf({ layout, capstan, plan }) {
  const shown = plan.operators.map(async (operator) => {
    const { tcp: tcpPort, udp: udpPort } = layout.ports(operator);
    const key = path.join(layout.operatorDir(operator), "network.key");
    const identity = await capstan.networkKey({ key, networkFile: layout.networkFile, address: layout.addresses(operator).p2p, tcpPort, udpPort });
    return /** @type {const} */ ([operator, identity]);
  });
  return new Map(await Promise.all(shown));
}
