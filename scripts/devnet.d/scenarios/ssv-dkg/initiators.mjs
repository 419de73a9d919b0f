// The same requests on the command lines of both programs. Each function throws what the program printed when it fails.
import { readFileSync, readdirSync } from "node:fs";
import path from "node:path";
import { capture, outputOf } from "../../lib/command.mjs";
import { rpc } from "../../lib/http.mjs";
import { ssvDkg } from "./networks.mjs";
import { AUTHORITIES } from "./servers.mjs";
/** @import { Network } from "../../network/network.mjs" */
/** @import { PlayedNetwork } from "./networks.mjs" */
/** @import { Program } from "./servers.mjs" */

/**
 * A ceremony that is asked for. Files are named from the folder `ceremonies` on, as ssv-dkg 3.1 takes none outside its working folder.
 * @typedef {object} Request
 * @property {"init" | "resign" | "reshare"} verb
 * @property {PlayedNetwork} network
 * @property {string} operatorsFile
 * @property {number[]} operators
 * @property {number[]} [newOperators]
 * @property {number} validators
 * @property {string} [proofs]
 * @property {string} owner the development account `OWNER`
 * @property {string} withdrawal
 * @property {number} gwei more than 32 ether are compounding
 * @property {number} nonce
 * @property {string} out
 */

/**
 * `ping` returns how many operators are ready and connected to their execution client.
 * @typedef {{ ping: (net: Network, request: Request) => Promise<number>, hold: (net: Network, request: Request) => Promise<void> }} Initiator
 */

export const OWNER = 9;
const TIMEOUT_MILLIS = 150_000;

/** @param {Request} request */
export const isCompounding = ({ gwei }) => gwei > 32e9;

/** @param {Network} net */
const inFolder = ({ layout }) => ({ cwd: layout.path("ceremonies"), timeoutMillis: TIMEOUT_MILLIS });

/**
 * @param {Program} program
 * @param {Request} request
 */
const sharedArgs = (program, request) => ["--network", request.network[program], "--owner", request.owner, "--amount", String(request.gwei), ...(isCompounding(request) ? ["--compounding"] : [])];

/** @type {Initiator} */
const capstan = {
  async ping(net, { network, operatorsFile }) {
    const printed = await outputOf(net.program, ["dkg", "ping", "--network", network.Capstan, "--operators-file", operatorsFile, "--ca-file", AUTHORITIES, "--json"], inFolder(net));
    /** @type {{ operators: { is_chain_connected: boolean }[] }} */
    const { operators } = JSON.parse(printed);
    return operators.filter((operator) => operator.is_chain_connected).length;
  },

  async hold(net, request) {
    const { verb, operatorsFile, operators, newOperators, validators, proofs, withdrawal, nonce, out } = request;
    const args = [
      ...["dkg", verb, ...sharedArgs("Capstan", request), "--operators", operators.join(), "--operators-file", operatorsFile, "--ca-file", AUTHORITIES],
      ...["--withdrawal", withdrawal, "--first-nonce", String(nonce), "--out", out],
      // No contract runs here that could confirm the keys.
      ...(verb === "resign" ? [] : ["--trust-operators-file"]),
      ...(newOperators ? ["--new-operators", newOperators.join()] : []),
      ...(proofs ? ["--proofs", proofs, "--signer-key-file", net.layout.accountFile(OWNER)] : ["--validators", String(validators)]),
    ];
    const { code, stderr } = await capture(net.program, args, inFolder(net));
    // It only warns of an operator that does not take the finished files.
    if (code !== 0 || stderr.includes("warning:")) throw new Error(`capstan dkg ${verb} ended with ${code}: ${stderr.trim()}`);
  },
};

/** @type {Initiator} */
const reference = {
  async ping(net, { operatorsFile }) {
    const { code, stderr } = await capture(ssvDkg(), ["ping", "--operatorsInfoPath", operatorsFile], inFolder(net));
    if (code !== 0) throw new Error(`ssv-dkg ping ended with ${code}: ${stderr.trim()}`);
    return stderr.split("\n").filter((line) => /healthy.* and connected/.test(line)).length;
  },

  async hold(net, request) {
    const { verb, operatorsFile, operators, newOperators, validators, proofs, owner, withdrawal, nonce, out } = request;
    const args = [
      ...[...sharedArgs("ssv-dkg", request), "--operatorIDs", operators.join(), "--operatorsInfoPath", operatorsFile, "--withdrawAddress", withdrawal, "--nonce", String(nonce)],
      ...["--outputPath", out, "--logFilePath", `${out}.log`, "--logLevel", "info"],
      ...(newOperators ? ["--newOperatorIDs", newOperators.join()] : []),
      ...(proofs ? ["--proofsFilePath", proofs] : ["--validators", String(validators)]),
    ];
    if (proofs) {
      await outputOf(ssvDkg(), [`generate-${verb}-msg`, ...args], inFolder(net));
      const text = readFileSync(net.layout.path("ceremonies", out, `${verb}.txt`));
      /** @type {string} */
      const signature = await rpc(net.layout.executionUrl, "personal_sign", [`0x${text.toString("hex")}`, owner]);
      args.push("--signatures", signature.slice(2));
    }
    await outputOf(ssvDkg(), [verb, ...args, "--clientCACertPath", AUTHORITIES], inFolder(net));
  },
};

/** @type {Record<Program, Initiator>} */
export const INITIATORS = { Capstan: capstan, "ssv-dkg": reference };

/**
 * The folder that a request has left, if `ssv-dkg verify` accepts it.
 * @param {Network} net
 * @param {Request} request
 */
export async function verified(net, { out, validators, owner, nonce, withdrawal, gwei }) {
  const name = readdirSync(net.layout.path("ceremonies", out)).find((entry) => entry.startsWith("ceremony-"));
  if (name === undefined) throw new Error(`no ceremony is in ${out}`);
  const folder = path.join(out, name);
  const terms = ["--validators", String(validators), "--owner", owner, "--nonce", String(nonce), "--withdrawAddress", withdrawal, "--amount", String(gwei)];
  await outputOf(ssvDkg(), ["verify", "--ceremonyDir", folder, ...terms], inFolder(net));
  return folder;
}
