// The product's own command line, as an operator and a staker use it.
import { capture } from "./command.mjs";
/** @import { Ceremony, RegisteredOperator, Transaction } from "./types.mjs" */

/**
 * What every request for a key ceremony says; `operatorUrls` are `ID=URL`.
 * @typedef {object} CeremonyTerms
 * @property {string} networkFile
 * @property {string} executionUrl
 * @property {string} forkVersion
 * @property {string} authorities file with the certificates to believe
 * @property {string[]} operatorUrls
 * @property {string} owner who also gets the stake back
 * @property {string} out
 */

/** @param {CeremonyTerms} terms */
const termsArgs = ({ networkFile, executionUrl, forkVersion, authorities, operatorUrls, owner, out }) => [
  ...["--network", networkFile, "--fork-version", forkVersion, "--execution-url", executionUrl, "--ca-file", authorities],
  ...operatorUrls.flatMap((url) => ["--operator-url", url]),
  ...["--owner", owner, "--withdrawal", owner, "--out", out],
];

/** @typedef {{ networkFile: string, executionUrl: string, signerKeyFile: string }} Sender */

/** @param {Sender} sender */
export const senderArgs = ({ networkFile, executionUrl, signerKeyFile }) => ["--network", networkFile, "--execution-url", executionUrl, "--signer-key-file", signerKeyFile];

export class Capstan {
  /** @param {string} binary */
  constructor(binary) {
    this.binary = binary;
  }

  /**
   * Runs `capstan ... --json` and returns its answer, null if it is empty; throws what it printed when it fails.
   * @template T
   * @param {...string} args
   * @returns {Promise<T>}
   */
  async json(...args) {
    const { code, stdout, stderr } = await capture(this.binary, [...args, "--json"]);
    if (code !== 0) throw new Error(`capstan ${args.slice(0, 2).join(" ")} ended with ${code}: ${(stderr || stdout).trim()}`);
    return JSON.parse(stdout.trim() || "null");
  }

  /**
   * @param {{ out: string, passwordFile: string }} input
   * @returns {Promise<unknown>}
   */
  newOperatorKey({ out, passwordFile }) {
    return this.json("operator", "key", "new", "--out", out, "--password-file", passwordFile);
  }

  /**
   * @param {{ out: string }} input
   * @returns {Promise<unknown>}
   */
  newNetworkKey({ out }) {
    return this.json("network", "key", "new", "--out", out);
  }

  /**
   * @param {{ key: string, networkFile: string, address: string, tcpPort: number, udpPort: number }} input
   * @returns {Promise<{ peer_id: string, enr: string }>}
   */
  networkKey({ key, networkFile, address, tcpPort, udpPort }) {
    return this.json(
      ...["network", "key", "show", "--key", key, "--network", networkFile],
      ...["--address", address, "--tcp-port", String(tcpPort), "--udp-port", String(udpPort)],
    );
  }

  /**
   * @param {Sender & { key: string, passwordFile?: string }} input
   * @returns {Promise<RegisteredOperator>}
   */
  registerOperator({ key, passwordFile, ...sender }) {
    return this.json("operator", "register", "--fee", "0", "--key", key, ...(passwordFile ? ["--password-file", passwordFile] : []), ...senderArgs(sender));
  }

  /**
   * @param {object} input
   * @param {string} input.networkFile
   * @param {string} input.executionUrl
   * @param {string} input.owner
   * @param {number[]} input.operators
   * @param {string} input.keystores
   * @param {string} input.passwordFile
   * @param {string} input.out
   * @param {boolean} [input.isMoving] the keys are registered already
   * @returns {Promise<unknown>}
   */
  splitValidators({ networkFile, executionUrl, owner, operators, keystores, passwordFile, out, isMoving = false }) {
    return this.json(
      ...["validator", "split", "--network", networkFile, "--execution-url", executionUrl, "--owner", owner],
      ...["--operators", operators.join(","), "--keystore", keystores, "--password-file", passwordFile, "--out", out],
      ...(isMoving ? ["--moving"] : []),
    );
  }

  /**
   * As few transactions as they fit into. It pays nothing, and waives the checks of liveness and runway: a network is set up before its beacon
   * nodes run, and scenarios test the nodes' own guards with owners who do not wait.
   * @param {Sender & { keyshares: string }} input
   * @returns {Promise<{ transactions: (Transaction & { validators: unknown[] })[] }>}
   */
  registerValidators({ keyshares, ...sender }) {
    return this.json("validator", "register", "--keyshares", keyshares, "--allow-live", "--allow-short-runway", ...senderArgs(sender));
  }

  /**
   * Whether or not it has exited.
   * @param {Sender & { publicKey: string, operators: number[] }} input
   * @returns {Promise<Transaction>}
   */
  removeValidator({ publicKey, operators, ...sender }) {
    return this.json("validator", "remove", "--public-key", publicKey, "--operators", operators.join(","), "--allow-live", ...senderArgs(sender));
  }

  /**
   * @param {CeremonyTerms & { operators: number[], validators: number }} input
   * @returns {Promise<Ceremony>}
   */
  makeKeys({ operators, validators, ...terms }) {
    return this.json("dkg", "init", "--operators", operators.join(","), "--validators", String(validators), ...termsArgs(terms));
  }

  /**
   * @param {CeremonyTerms & { operators: number[], newOperators: number[], proofs: string, signerKeyFile: string }} input
   * @returns {Promise<Ceremony>}
   */
  reshareKeys({ operators, newOperators, proofs, signerKeyFile, ...terms }) {
    return this.json(
      ...["dkg", "reshare", "--operators", operators.join(","), "--new-operators", newOperators.join(",")],
      ...["--proofs", proofs, "--signer-key-file", signerKeyFile, ...termsArgs(terms)],
    );
  }

  /**
   * The signing history of a stopped node.
   * @param {{ dataDir: string }} input
   * @returns {Promise<{ shares: { votes: number, slashable_pairs: number }[], slashable_pairs: number }>}
   */
  showHistory({ dataDir }) {
    return this.json("history", "show", "--data-dir", dataDir);
  }
}

/**
 * The value of a metric without labels; null if there is none.
 * @param {string} text
 * @param {string} name
 */
export function metricIn(text, name) {
  const line = text.split("\n").find((one) => one.startsWith(`${name} `));
  return line === undefined ? null : Number(line.slice(name.length + 1));
}
