// Deposit data of interop validators, made with Lodestar's types.
import { SecretKey } from "@chainsafe/blst";
import { DOMAIN_DEPOSIT } from "@lodestar/params";
import { computeDomain, computeSigningRoot } from "@lodestar/state-transition";
import { ssz } from "@lodestar/types";
import { bytesOf, hex } from "../../lib/hex.mjs";
import { interopSecret } from "../../lib/interop.mjs";

const STAKE_GWEI = 32_000_000_000;

/**
 * An entry of `deposit_data.json`.
 * @param {number} index
 * @param {{ withdrawal: string, forkVersion: string }} terms
 */
export function depositOf(index, { withdrawal, forkVersion }) {
  const key = SecretKey.fromBytes(interopSecret(index));
  const withdrawalCredentials = Buffer.from(`01${withdrawal.slice(2).padStart(62, "0")}`, "hex");
  const message = { pubkey: key.toPublicKey().toBytes(), withdrawalCredentials, amount: STAKE_GWEI };
  const domain = computeDomain(DOMAIN_DEPOSIT, bytesOf(forkVersion), new Uint8Array(32));
  const signature = key.sign(computeSigningRoot(ssz.phase0.DepositMessage, message, domain)).toBytes();
  return {
    pubkey: hex(message.pubkey),
    withdrawal_credentials: hex(withdrawalCredentials),
    amount: STAKE_GWEI,
    signature: hex(signature),
    deposit_message_root: hex(ssz.phase0.DepositMessage.hashTreeRoot(message)),
    deposit_data_root: hex(ssz.phase0.DepositData.hashTreeRoot({ ...message, signature })),
    fork_version: forkVersion.slice(2),
    network_name: "local",
    deposit_cli_version: "2.7.0",
  };
}
