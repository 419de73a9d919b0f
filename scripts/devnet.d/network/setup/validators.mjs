// Validators of the clusters: keystores, key shares and registration, all by the product's own commands. The keys are
// gone from the disk afterwards; what remains are the operators' encrypted shares.
import { randomBytes } from "node:crypto";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import { SecretKey } from "@chainsafe/blst";
import { prefixedHex } from "../../lib/hex.mjs";
import { interopSecret } from "../../lib/interop.mjs";
import { encryptKeystore } from "./keystore.mjs";
/** @import { Capstan } from "../../lib/capstan.mjs" */
/** @import { Layout } from "../../lib/layout.mjs" */

/** @param {number} index */
const publicKeyOf = (index) => SecretKey.fromBytes(interopSecret(index)).toPublicKey().toBytes();
/** @param {number} index */
export const publicKeyHex = (index) => prefixedHex(publicKeyOf(index));

/**
 * Writes the keystores of interop validators to the folder `keystores` in `dir`, and the file `password` beside it.
 * @param {string} dir
 * @param {number[]} indices
 */
export function writeKeystores(dir, indices) {
  const keystores = `${dir}/keystores`;
  mkdirSync(keystores, { recursive: true, mode: 0o700 });
  const password = randomBytes(16).toString("hex");
  const passwordFile = `${dir}/password`;
  writeFileSync(passwordFile, `${password}\n`, { mode: 0o600 });
  for (const index of indices) {
    const keystore = encryptKeystore({ secret: interopSecret(index), publicKey: publicKeyOf(index), password });
    writeFileSync(`${keystores}/keystore-${String(index).padStart(3, "0")}.json`, JSON.stringify(keystore), { mode: 0o600 });
  }
  return { keystores, passwordFile };
}

/**
 * The file with the key shares of the validators that begin with `first`, as they were split last for a development account.
 * @param {Layout} layout
 * @param {number} account
 * @param {number} first
 */
export const keysharesFile = (layout, account, first) => layout.path("staking", `${account}-${first}`, "keyshares.json");

/**
 * The interop validators `indices` of the owner `address` (development account number `account`) in the cluster of `operators`.
 * @typedef {{ account: number, address: string, indices: number[], operators: number[], isMoving?: boolean }} Split
 */

/**
 * Returns the file with their key shares.
 * @param {Layout} layout
 * @param {Capstan} capstan
 * @param {Split} input
 */
export async function splitValidators(layout, capstan, { account, address, indices, operators, isMoving }) {
  const out = keysharesFile(layout, account, indices[0]);
  const dir = path.dirname(out);
  rmSync(dir, { recursive: true, force: true });
  try {
    const { networkFile, executionUrl } = layout;
    await capstan.splitValidators({ networkFile, executionUrl, owner: address, operators, ...writeKeystores(`${dir}/keys`, indices), out, isMoving });
    return out;
  } finally {
    rmSync(`${dir}/keys`, { recursive: true, force: true });
  }
}

/**
 * Splits and registers them. Returns the transactions: `{ transaction_hash, block, count }`. `alter` may change the file with the key shares
 * before it is sent.
 * @param {Layout} layout
 * @param {Capstan} capstan
 * @param {Split & { alter?: (keyshares: string) => void }} input
 */
export async function assignValidators(layout, capstan, { alter, ...split }) {
  const keyshares = await splitValidators(layout, capstan, split);
  alter?.(keyshares);
  const answer = await capstan.registerValidators({ ...layout.sender(split.account), keyshares });
  return answer.transactions.map(({ transaction_hash, block, validators }) => ({ transaction_hash, block, count: validators.length }));
}
