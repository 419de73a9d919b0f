// Signed transactions: geth has no unlocked accounts.
import { createHash } from "node:crypto";
import { RLP } from "@ethereumjs/rlp";
import { keccak256 } from "ethereum-cryptography/keccak.js";
import { secp256k1 } from "ethereum-cryptography/secp256k1.js";
import { prefixedHex } from "../../lib/hex.mjs";
import { rpc } from "../../lib/http.mjs";
import { CHAIN_ID } from "../../lib/layout.mjs";
import { addressOf, secretOf } from "./accounts.mjs";
/** @import { Input } from "@ethereumjs/rlp" */
/** @import { ProvenBlob } from "./blobs.mjs" */

const GWEI = 10n ** 9n;
/** The tip is odd, so that what a block pays is no whole number of gwei. */
const FEES = { tip: GWEI + 7n, gas: 10n * GWEI, blobGas: GWEI };
const TYPES = { plain: 2, withBlobs: 3 };
/** The form of blobs with a proof for each cell (EIP-7594). */
const WITH_CELL_PROOFS = 1;
const KZG_VERSION = 1;

/** @param {number | bigint} number */
export const quantity = (number) => `0x${number.toString(16)}`;

/**
 * The name by which a transaction knows a blob (EIP-4844).
 * @param {Uint8Array} commitment
 */
export const versionedHash = (commitment) => prefixedHex(createHash("sha256").update(commitment).digest().fill(KZG_VERSION, 0, 1));

/**
 * Without `to` it makes a contract.
 * @typedef {{ gas: number, to?: string, value?: bigint, data?: string | Uint8Array, blobs?: ProvenBlob[] }} Call
 */

/**
 * As `eth_sendRawTransaction` takes it.
 * @param {number} account
 * @param {number} nonce
 * @param {Call} call
 */
export function signTransaction(account, nonce, { gas, to = "0x", value = 0n, data = "0x", blobs }) {
  /** @param {Input} list */
  const encode = (list) => Buffer.concat([Buffer.of(blobs ? TYPES.withBlobs : TYPES.plain), RLP.encode(list)]);
  const ofBlobs = blobs ? [FEES.blobGas, blobs.map(({ commitment }) => versionedHash(commitment))] : [];
  const fields = [CHAIN_ID, nonce, FEES.tip, FEES.gas, gas, to, value, data, [], ...ofBlobs];
  const { recovery, r, s } = secp256k1.sign(keccak256(encode(fields)), secretOf(account));
  const signed = [...fields, recovery, r, s];
  if (!blobs) return prefixedHex(encode(signed));
  return prefixedHex(encode([signed, WITH_CELL_PROOFS, blobs.map(({ blob }) => blob), blobs.map(({ commitment }) => commitment), blobs.flatMap(({ proofs }) => proofs)]));
}

/**
 * The next one by the newest block.
 * @param {string} url
 * @param {number} account
 */
export const nonceOf = async (url, account) => Number(await rpc(url, "eth_getTransactionCount", [addressOf(account), "latest"]));
