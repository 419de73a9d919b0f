// Deposit data of interop validators, made with Lodestar's types.
import { SecretKey } from "@chainsafe/blst";
import { DOMAIN_DEPOSIT } from "@lodestar/params";
import { computeDomain, computeSigningRoot } from "@lodestar/state-transition";
import { ssz } from "@lodestar/types";
import { bytesOf, hex } from "../../lib/hex.mjs";
import { interopSecret } from "../../lib/interop.mjs";
import { FORK_VERSION } from "./ceremony.mjs";

const GWEI_PER_ETHER = 1_000_000_000;

/**
 * An entry of `deposit_data.json`. `prefix` is the kind of the credentials: 0x02 are those of compounding validators.
 * @param {number} index
 * @param {{ withdrawal: string, forkVersion: string, ether?: number, prefix?: "01" | "02" }} terms
 */
export function depositOf(index, { withdrawal, forkVersion, ether = 32, prefix = "01" }) {
  const key = SecretKey.fromBytes(interopSecret(index));
  const withdrawalCredentials = Buffer.from(`${prefix}${withdrawal.slice(2).padStart(62, "0")}`, "hex");
  const message = { pubkey: key.toPublicKey().toBytes(), withdrawalCredentials, amount: ether * GWEI_PER_ETHER };
  const domain = computeDomain(DOMAIN_DEPOSIT, bytesOf(forkVersion), new Uint8Array(32));
  const signature = key.sign(computeSigningRoot(ssz.phase0.DepositMessage, message, domain)).toBytes();
  return {
    pubkey: hex(message.pubkey),
    withdrawal_credentials: hex(withdrawalCredentials),
    amount: message.amount,
    signature: hex(signature),
    deposit_message_root: hex(ssz.phase0.DepositMessage.hashTreeRoot(message)),
    deposit_data_root: hex(ssz.phase0.DepositData.hashTreeRoot({ ...message, signature })),
    fork_version: forkVersion.slice(2),
    network_name: "local",
    deposit_cli_version: "2.7.0",
  };
}

/**
 * Deposit data with 0x02 credentials.
 * @param {number[]} indices
 * @param {{ withdrawal: string, etherOf: (validator: number) => number }} terms
 */
export const compoundingDeposits = (indices, { withdrawal, etherOf }) => indices.map((index) => depositOf(index, { withdrawal, forkVersion: FORK_VERSION, ether: etherOf(index), prefix: "02" }));
