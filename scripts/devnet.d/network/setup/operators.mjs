// Operators: an empty folder with keys each, a registration on chain, a configuration of folders and addresses only.
import { generateKeyPair, randomBytes } from "node:crypto";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { promisify } from "node:util";
import { blockDelayMillis, sideOf } from "../../lib/plans.mjs";
import { CERTIFICATE, hasCeremonies } from "./ceremony.mjs";
/** @import { Capstan } from "../../lib/capstan.mjs" */
/** @import { Layout } from "../../lib/layout.mjs" */
/** @import { Processes } from "../../lib/processes.mjs" */

/**
 * An operator key as other tools make it: in PEM, without a password.
 * @param {string} file
 * @param {number} bits
 */
export async function writePlainKey(file, bits) {
  const { privateKey } = await promisify(generateKeyPair)("rsa", { modulusLength: bits });
  if (privateKey.asymmetricKeyDetails?.modulusLength !== bits) throw new Error(`Node.js made no key of ${bits} bits`);
  writeFileSync(file, privateKey.export({ type: "pkcs1", format: "pem" }), { mode: 0o600 });
}

/**
 * @param {Layout} layout
 * @param {Capstan} capstan
 */
export async function createKeys(layout, capstan) {
  for (const operator of layout.plan.operators) {
    const dir = layout.operatorDir(operator);
    mkdirSync(dir, { recursive: true, mode: 0o700 });
    const passwordFile = path.join(dir, "operator.pass");
    writeFileSync(passwordFile, `${randomBytes(16).toString("hex")}\n`, { mode: 0o600 });
    const [out, bits] = [path.join(dir, "operator.json"), layout.plan.keyBits?.[operator]];
    await (bits === undefined ? capstan.newOperatorKey({ out, passwordFile }) : writePlainKey(out, bits));
    await capstan.newNetworkKey({ out: path.join(dir, "network.key") });
  }
}

/**
 * One after the other, so that operator n gets id n. Each is owned by the development account of its number.
 * @param {Layout} layout
 * @param {Capstan} capstan
 */
export async function registerOnChain(layout, capstan) {
  const registered = [];
  for (const operator of layout.plan.operators) {
    const dir = layout.operatorDir(operator);
    const answer = await capstan.registerOperator({ ...layout.sender(operator), key: path.join(dir, "operator.json"), passwordFile: path.join(dir, "operator.pass") });
    if (answer.operator_id !== operator) throw new Error(`operator ${operator} was registered as ${answer.operator_id}`);
    registered.push(answer);
  }
  return registered;
}

/** @param {number} port */
const ceremonySection = (port) => `
[dkg]
enabled = true
listen = "127.0.0.1"
port = ${port}
tls_cert_file = "${CERTIFICATE.certificate}"
tls_key_file = "${CERTIFICATE.secret}"
`;

/**
 * Configuration files; all operators but the first learn the first one's record and nobody else's.
 * @param {Layout} layout
 * @param {Capstan} capstan
 */
export async function writeConfigurations(layout, capstan) {
  const [bootstrap] = layout.plan.operators;
  const first = layout.ports(bootstrap);
  const takesPart = hasCeremonies(layout.plan);
  const { enr } = await capstan.networkKey({
    key: path.join(layout.operatorDir(bootstrap), "network.key"),
    networkFile: layout.networkFile,
    address: layout.addresses(bootstrap).p2p,
    tcpPort: first.tcp,
    udpPort: first.udp,
  });
  for (const operator of layout.plan.operators) {
    const { tcp, udp, api, dkg } = layout.ports(operator);
    const addresses = layout.addresses(operator);
    const bootnodes = operator === bootstrap ? [] : [enr];
    const gasLimit = layout.plan.gasLimits?.[operator];
    writeFileSync(
      layout.configFile(operator),
      `data_dir = "data"

[network]
file = "../../network.toml"

[execution]
urls = ["${layout.executionUrlOf(operator)}"]

[beacon]
urls = ${JSON.stringify(layout.beaconUrlsOf(operator))}

[operator]
key_file = "operator.json"
password_file = "operator.pass"

[p2p]
key_file = "network.key"
listen = "${addresses.p2p}"
tcp_port = ${tcp}
udp_port = ${udp}
external_address = "${addresses.p2p}"
bootnodes = ${JSON.stringify(bootnodes)}

[api]
listen = "${addresses.api}"
port = ${api}

[log]
level = "${layout.plan.logLevel ?? "info"}"
format = "text"

[proposals]
builder = ${layout.plan.asksBuilder === true}
delay_ms = ${blockDelayMillis(layout.plan)}
gloas_delay_ms = ${blockDelayMillis(layout.plan)}
${gasLimit === undefined ? "" : `gas_limit = ${gasLimit}\n`}graffiti = "${sideOf(layout.plan, operator)?.name ?? "capstan"}"
${layout.plan.doppelganger?.includes(operator) ? "\n[safety]\ndoppelganger = true\n" : ""}${takesPart ? ceremonySection(dkg) : ""}`,
    );
  }
}

/**
 * @param {Layout} layout
 * @param {number} operator
 * @param {(text: string) => string} change
 */
export function changeConfiguration(layout, operator, change) {
  const file = layout.configFile(operator);
  writeFileSync(file, change(readFileSync(file, "utf8")));
}

/** @param {number} operator */
export const operatorName = (operator) => `operator-${operator}`;

/**
 * `env` is for what lies to a process from outside, such as a wrong clock. `emulator` runs a program of another processor.
 * @param {Layout} layout
 * @param {Processes} processes
 * @param {string} binary
 * @param {number} operator
 * @param {{ env?: Record<string, string>, emulator?: string }} [options]
 */
export function startOperator(layout, processes, binary, operator, { env, emulator } = {}) {
  return processes.start(operatorName(operator), {
    command: emulator ?? binary,
    args: [...(emulator ? [binary] : []), "run", "--config", "capstan.toml"],
    cwd: layout.operatorDir(operator),
    env,
  });
}
