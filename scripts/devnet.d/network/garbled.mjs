// A registration with a share that one operator cannot decrypt.
// Only before Glamsterdam: after it the share's proof would break too, and every node would skip the registration.
import { readFileSync, writeFileSync } from "node:fs";
import { bytesOf } from "../lib/hex.mjs";
import { clustersOf } from "../lib/plans.mjs";
import { assignValidators } from "./setup/validators.mjs";
/** @import { Network } from "./network.mjs" */

/** `sharesData` of a registration: a signature, the key of each operator's share, each share encrypted to its operator. */
const SIGNATURE_BYTES = 96;
const KEY_BYTES = 48;
const ENCRYPTED_BYTES = 256;

/** The operator that gets the garbled share. */
export const GARBLED = 2;
const GARBLED_OWNER = 8;
export const GARBLED_VALIDATOR = 24;

/**
 * `sharesData` with another last byte in the encrypted share of the operator at this place among `operators`.
 * @param {string} sharesData
 * @param {{ place: number, operators: number }} whose
 */
export function garbleShare(sharesData, { place, operators }) {
  const bytes = bytesOf(sharesData);
  if (bytes.length !== SIGNATURE_BYTES + operators * (KEY_BYTES + ENCRYPTED_BYTES)) throw new Error(`${bytes.length} bytes are no shares of ${operators} operators`);
  const last = SIGNATURE_BYTES + operators * KEY_BYTES + (place + 1) * ENCRYPTED_BYTES - 1;
  bytes[last] ^= 1;
  return `0x${bytes.toString("hex")}`;
}

/**
 * Registers a validator whose encrypted share of one operator was altered before it was sent.
 * @param {Network} net
 * @param {{ operator?: number, account?: number, validator?: number }} [whose] the committee is the first that the operator is in
 */
export async function registerGarbled({ capstan, layout, state, plan }, { operator = GARBLED, account = GARBLED_OWNER, validator = GARBLED_VALIDATOR } = {}) {
  const [{ operators }] = clustersOf(plan, operator);
  /** @param {string} file */
  const alter = (file) => {
    /** @type {{ shares: { payload: { sharesData: string } }[] }} */
    const keyshares = JSON.parse(readFileSync(file, "utf8"));
    for (const { payload } of keyshares.shares) payload.sharesData = garbleShare(payload.sharesData, { place: operators.indexOf(operator), operators: operators.length });
    writeFileSync(file, JSON.stringify(keyshares));
  };
  await assignValidators(layout, capstan, { account, address: state.accounts[account], indices: [validator], operators, alter });
}
