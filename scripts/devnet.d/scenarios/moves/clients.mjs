// Ordinary validator clients: further helpers, behind a proxy that writes down what they submit, as those of the operators do.
import { Tail } from "../../lib/tail.mjs";
import { waitFor } from "../../lib/wait.mjs";
import { Traffic } from "../../network/evidence/traffic.mjs";
import { accepts, startHelper, startScript } from "../../network/setup/consensus.mjs";
/** @import { ProxyLine, Range } from "../../lib/types.mjs" */
/** @import { Network } from "../../network/network.mjs" */

/** They take the proxy port and the number of an operator that the plan does not have. */
export const CLIENTS = 8;

/** @param {Range} validators */
const nameOf = ({ first }) => `client-${first}`;

/** @param {Network} net */
export async function openClients({ layout, processes }) {
  const port = layout.ports(CLIENTS).beacon;
  startScript(processes, "client-proxy", ["network/proxy/proxy.mjs", "--dir", layout.logDir, "--proxy", `${CLIENTS}-beacon=${port}:${layout.beaconPort}`]);
  await waitFor("proxy of the validator clients", () => accepts(port), { deadlineMillis: 20_000 });
  return {
    /** @param {Range} validators */
    start: (validators) => startHelper(layout, processes, validators, { name: nameOf(validators), beaconUrl: `http://127.0.0.1:${port}` }),
    /** @param {Range} validators */
    stop: (validators) => processes.stop(nameOf(validators)),
    /** All that they have sent so far. */
    traffic() {
      const traffic = new Traffic();
      /** @type {Tail<ProxyLine>} */
      const log = new Tail(layout.proxyLog(CLIENTS, "beacon"));
      for (const entry of log.read()) traffic.add(entry, "beacon");
      return traffic;
    },
  };
}

/** @typedef {Awaited<ReturnType<typeof openClients>>} Clients */
