// Validators whose keys their operators make together, all by the product's own commands: nobody has such a key, and neither has this program.
import { readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { outputOf } from "../../lib/command.mjs";
import { waitFor } from "../../lib/wait.mjs";
import { accepts } from "./consensus.mjs";
/** @import { Capstan } from "../../lib/capstan.mjs" */
/** @import { Layout } from "../../lib/layout.mjs" */
/** @import { Processes } from "../../lib/processes.mjs" */
/** @import { Cluster, Plan } from "../../lib/types.mjs" */

/** In an operator's folder: what its server for ceremonies shows. */
export const CERTIFICATE = { certificate: "tls.crt", secret: "tls.key" };
/** The genesis fork version of every local network. */
export const FORK_VERSION = "0x00000001";

/**
 * Whether operators of this plan take part in ceremonies.
 * @param {Plan} plan
 */
export const hasCeremonies = ({ clusters }) => clusters.some(({ isFromCeremony }) => isFromCeremony);

/** @param {Layout} layout */
export const authoritiesFile = (layout) => layout.path("certificates.pem");

/**
 * A certificate for each operator, made as the handbook says, and a file with all of them for whoever asks for a ceremony.
 * @param {Layout} layout
 */
export async function createCertificates(layout) {
  const all = [];
  for (const operator of layout.plan.operators) {
    const cwd = layout.operatorDir(operator);
    const { certificate, secret } = CERTIFICATE;
    const name = ["-subj", `/CN=operator-${operator}`, "-addext", "subjectAltName=IP:127.0.0.1"];
    await outputOf("openssl", ["req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-days", "3650", "-keyout", secret, "-out", certificate, ...name], { cwd });
    all.push(readFileSync(path.join(cwd, certificate), "utf8"));
  }
  writeFileSync(authoritiesFile(layout), all.join(""));
}

/**
 * What every request has in common; the operators' keys and the owner's next nonce are read from the chain.
 * @param {Layout} layout
 * @param {{ owner: string, operators: number[] }} input
 */
const terms = (layout, { owner, operators }) => ({
  networkFile: layout.networkFile,
  executionUrl: layout.executionUrl,
  forkVersion: FORK_VERSION,
  authorities: authoritiesFile(layout),
  operatorUrls: operators.map((operator) => `${operator}=https://127.0.0.1:${layout.ports(operator).dkg}`),
  owner,
  out: layout.path("ceremonies"),
});

/** @param {number} operator */
const serverName = (operator) => `ceremony-${operator}`;

/**
 * Lets an operator take part in ceremonies without its node, and waits until it listens.
 * @param {{ layout: Layout, processes: Processes, capstan: Capstan }} input
 * @param {number} operator
 */
export async function startCeremonyServer({ layout, processes, capstan }, operator) {
  const port = layout.ports(operator).dkg;
  processes.start(serverName(operator), {
    command: capstan.binary,
    args: [
      ...["dkg", "operator", "--id", String(operator), "--key", "operator.json", "--password-file", "operator.pass"],
      ...["--tls-cert", CERTIFICATE.certificate, "--tls-key", CERTIFICATE.secret, "--listen", "127.0.0.1", "--port", String(port)],
      ...["--execution-url", layout.executionUrl],
    ],
    cwd: layout.operatorDir(operator),
  });
  await waitFor(`server of operator ${operator} for ceremonies`, () => accepts(port), { deadlineMillis: 20_000 });
}

/**
 * Operators whose nodes do not run yet make the keys of a cluster, and its owner registers them. Returns the transactions and the ceremony's folder.
 * @param {object} input
 * @param {Layout} input.layout
 * @param {Processes} input.processes
 * @param {Capstan} input.capstan
 * @param {Cluster} input.cluster
 * @param {string} input.owner
 */
export async function makeValidators({ layout, processes, capstan, cluster, owner }) {
  const { account, operators, first, last } = cluster;
  await Promise.all(operators.map((operator) => startCeremonyServer({ layout, processes, capstan }, operator)));
  const made = await capstan.makeKeys({ ...terms(layout, { owner, operators }), operators, validators: last - first + 1 });
  await Promise.all(operators.map((operator) => processes.stop(serverName(operator))));
  const answer = await capstan.registerValidators({ ...layout.sender(account), keyshares: made.keyshares });
  const transactions = answer.transactions.map(({ transaction_hash, block, validators }) => ({ transaction_hash, block, count: validators.length }));
  return { transactions, folder: made.folder };
}

/**
 * Operators at work give the keys of a ceremony to others. Returns what the new ceremony made.
 * @param {object} input
 * @param {Layout} input.layout
 * @param {Capstan} input.capstan
 * @param {Cluster & { address: string, folder?: string }} input.cluster
 * @param {number[]} input.to
 */
export function reshareValidators({ layout, capstan, cluster, to }) {
  const { account, operators, address: owner, folder } = cluster;
  if (folder === undefined) throw new Error("these validators are from no ceremony");
  const everybody = [...new Set([...operators, ...to])];
  return capstan.reshareKeys({
    ...terms(layout, { owner, operators: everybody }),
    operators,
    newOperators: to,
    proofs: path.join(folder, "proofs.json"),
    signerKeyFile: layout.accountFile(account),
  });
}
