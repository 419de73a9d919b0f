// Go nodes with the folders and keys of operators: their configuration, their start, and what they tell.
import { readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { metricsAt } from "../../lib/metrics.mjs";
import { Tail } from "../../lib/tail.mjs";
import { operatorName } from "../../network/setup/operators.mjs";
import { goProgram, graffitiOf } from "./plan.mjs";
/** @import { Layout } from "../../lib/layout.mjs" */
/** @import { Identities } from "../../network/identities.mjs" */
/** @import { Network } from "../../network/network.mjs" */
/** @import { GoLine } from "./judge.mjs" */

const HOST = "127.0.0.1";

/**
 * @param {Layout} layout
 * @param {number} operator
 */
const filesOf = (layout, operator) => {
  const inFolder = (/** @type {string} */ name) => path.join(layout.operatorDir(operator), name);
  return { config: inFolder("config.yaml"), database: inFolder("db"), key: inFolder("operator.json"), password: inFolder("operator.pass"), networkKey: inFolder("network.key") };
};

/**
 * It has every line, whatever the level of the log.
 * @param {Layout} layout
 * @param {number} operator
 */
const debugLogOf = (layout, operator) => layout.log(`${operatorName(operator)}-debug`);

/**
 * It holds no ceremonies, so their port is free.
 * @param {Layout} layout
 * @param {number} operator
 */
const metricsPortOf = (layout, operator) => layout.ports(operator).dkg;

/**
 * Only the network, addresses, files, the graffiti and the gas limit differ from ssv 2.3's defaults.
 * @param {Network} net
 * @param {number} operator
 * @param {Identities} identities
 * @param {boolean} hasBootnode if not, its discovery stays idle
 */
export function writeConfiguration({ layout, plan, state: { contract } }, operator, identities, hasBootnode) {
  const files = filesOf(layout, operator);
  const { tcp, udp, api } = layout.ports(operator);
  const others = [...identities].filter(([other]) => other !== operator);
  const network = readFileSync(layout.networkFile, "utf8");
  const inNetwork = (/** @type {string} */ key) => new RegExp(`^${key} = "(.*)"$`, "m").exec(network)?.[1];
  const config = {
    global: { LogLevel: "info", LogFormat: "json", LogLevelFormat: "lowercase", LogFilePath: debugLogOf(layout, operator) },
    db: { Path: files.database },
    ssv: {
      CustomNetwork: {
        Name: inNetwork("name"),
        DomainType: inNetwork("alan"),
        RegistrySyncOffset: contract.block,
        RegistryContractAddr: contract.address,
        // A node ignores its own record.
        Bootnodes: [hasBootnode ? others[0][1].enr : identities.get(operator)?.enr],
        DiscoveryProtocolID: inNetwork("discovery_protocol_id"),
        TotalEthereumValidators: 1_000_000,
        Forks: { Alan: 0, GasLimit36: 0 },
      },
      ValidatorOptions: { ExperimentalGasLimit: plan.gasLimits?.[operator] },
    },
    eth2: { BeaconNodeAddr: layout.beaconUrlsOf(operator)[0] },
    eth1: { ETH1Addr: `ws://${HOST}:${layout.executionPort}` },
    // By discovery alone two Go nodes on one address may never meet.
    p2p: { HostAddress: HOST, TcpPort: tcp, UdpPort: udp, TrustedPeers: others.map(([other, { peer_id: id }]) => `/ip4/${HOST}/tcp/${layout.ports(other).tcp}/p2p/${id}`) },
    KeyStore: { PrivateKeyFile: files.key, PasswordFile: files.password },
    NetworkPrivateKey: readFileSync(files.networkKey, "utf8").trim(),
    Graffiti: graffitiOf(operator),
    MetricsAPIPort: metricsPortOf(layout, operator),
    SSVAPIPort: api,
  };
  writeFileSync(files.config, JSON.stringify(config, null, 2), { mode: 0o600 });
  // It takes the end of the line for a part of the password.
  writeFileSync(files.password, readFileSync(files.password, "utf8").trim());
}

/**
 * @param {Network} net
 * @param {number} operator
 */
export function startGoNode({ layout, processes }, operator) {
  processes.start(operatorName(operator), { command: goProgram(), args: ["start-node", "--config", filesOf(layout, operator).config], cwd: layout.operatorDir(operator) });
}

/**
 * @param {Layout} layout
 * @param {number} operator
 * @returns {Tail<GoLine>}
 */
export const logOf = (layout, operator) => new Tail(debugLogOf(layout, operator));

/**
 * @param {Layout} layout
 * @param {number} operator
 */
export const metricsOf = (layout, operator) => metricsAt(`http://${HOST}:${metricsPortOf(layout, operator)}`);
