// ssv-dkg knows only public networks, and each major version others. The execution client plays as much of one as ceremonies ask about.
import { readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { outputOf } from "../../lib/command.mjs";
import { givenProgram } from "../../lib/given.mjs";
import { rpc } from "../../lib/http.mjs";
import { CHAIN_ID, PRESET } from "../../lib/layout.mjs";
/** @import { Layout } from "../../lib/layout.mjs" */

/**
 * A network as each program names it, and the version of its keyshares files.
 * @typedef {{ Capstan: string, "ssv-dkg": string, fileVersion: string }} PlayedNetwork
 */

export const ssvDkg = () => givenProgram("CAPSTAN_SSV_DKG", "ssv-dkg 3.1 or 4");

const HOODI = { chainId: 560_048, contract: "0x80b1D93D1b27d0C2f6Bf11F8A29337537De575d2" };
/** @type {PlayedNetwork} */
const FORKED = { Capstan: "hoodi", "ssv-dkg": "hoodi", fileVersion: "v2.0.0" };
/**
 * Holesky has ended, and so will never fork.
 * @type {PlayedNetwork}
 */
const NEVER_FORKED = { Capstan: "holesky.toml", "ssv-dkg": "holesky", fileVersion: "v1.2.0" };
const HOLESKY_FILE = `name = "holesky"
preset = "${PRESET}"
chain_id = ${CHAIN_ID}
contract = "0x${"00".repeat(19)}01"
deploy_block = 0
follow_distance = 0
seconds_per_slot = 12

[domains]
alan = "0x00000402"
`;

export const ssvDkgVersion = async () => (await outputOf(ssvDkg(), ["version"])).trim();

/** The network that the given ssv-dkg serves. */
export const playedNetwork = async () => (/\bv?3\.\d+\.\d/.test(await ssvDkgVersion()) ? NEVER_FORKED : FORKED);

/**
 * An operator's public key as it is registered.
 * @param {Layout} layout
 * @param {number} operator
 * @returns {string}
 */
export const publicKeyOf = (layout, operator) => JSON.parse(readFileSync(path.join(layout.operatorDir(operator), "operator.json"), "utf8")).pubkey;

/** @param {number | bigint} number */
const word = (number) => number.toString(16).padStart(64, "0");

/**
 * Where the contract keeps the id of an operator's key (`id_slot` in contracts-abi/src/operator_key.rs).
 * @param {string} url
 * @param {string} publicKey
 */
async function idSlot(url, publicKey) {
  /** @type {(hex: string) => Promise<string>} */
  const keccak = (hex) => rpc(url, "web3_sha3", [`0x${hex}`]);
  const mapping = BigInt(await keccak(Buffer.from("ssv.network.storage.main").toString("hex"))) + 1n;
  const padded = Buffer.from(publicKey).toString("hex").padEnd(Math.ceil(publicKey.length / 32) * 64, "0");
  const key = await keccak(word(32) + word(publicKey.length) + padded);
  return keccak(key.slice(2) + word(mapping));
}

/**
 * Under version 4 operators compare a request's chain with their client's, and Capstan's then look up new operators in Hoodi's contract.
 * @param {Layout} layout
 */
export async function playNetwork(layout) {
  if ((await playedNetwork()) === NEVER_FORKED) {
    writeFileSync(layout.path("ceremonies", NEVER_FORKED.Capstan), HOLESKY_FILE);
    return;
  }
  const url = layout.executionUrl;
  await rpc(url, "anvil_setChainId", [HOODI.chainId]);
  for (const operator of layout.plan.operators) {
    await rpc(url, "anvil_setStorageAt", [HOODI.contract, await idSlot(url, publicKeyOf(layout, operator)), `0x${word(operator)}`]);
  }
}
