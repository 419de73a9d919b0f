// The funded accounts of geth's chain, by number. Their keys are no secret.
import { createHash } from "node:crypto";
import { keccak256 } from "ethereum-cryptography/keccak.js";
import { secp256k1 } from "ethereum-cryptography/secp256k1.js";
import { prefixedHex } from "../../lib/hex.mjs";

/** 0 to 9 are used as those of anvil are. geth's pool takes from one account either transactions with blobs or others. */
export const ACCOUNTS = { deployer: 0, transfers: 10, calldata: 11, blobs: 12, builder: 13, receiver: 14 };
export const ACCOUNT_COUNT = 15;

/** @param {number} account */
export const secretOf = (account) => createHash("sha256").update(`development account ${account}`).digest();

/** @param {number} account */
export const addressOf = (account) => prefixedHex(keccak256(secp256k1.getPublicKey(secretOf(account), false).subarray(1)).subarray(-20));
