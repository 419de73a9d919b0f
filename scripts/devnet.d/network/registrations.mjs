// Builder registrations and their signatures: the application builder domain of the genesis fork version, with no genesis
// validators root, as every relay checks them.
import { PublicKey, Signature, verify } from "@chainsafe/blst";
import { DOMAIN_APPLICATION_BUILDER } from "@lodestar/params";
import { computeDomain, computeSigningRoot } from "@lodestar/state-transition";
import { ArrayOf, ssz } from "@lodestar/types";
import { bytesOf } from "../lib/hex.mjs";
/** @import { bellatrix } from "@lodestar/types" */

const NO_ROOT = new Uint8Array(32);
const List = ArrayOf(ssz.bellatrix.SignedValidatorRegistrationV1);

/** @typedef {{ pubkey: string, fee_recipient: string, gas_limit: string }} ToldRegistration */
/** @typedef {bellatrix.SignedValidatorRegistrationV1} SignedRegistration */

/**
 * Whether the registration was signed by the validator that it names. `forkVersion` is 0x-hex.
 * @param {SignedRegistration} signed
 * @param {string} forkVersion
 */
function isSigned({ message, signature }, forkVersion) {
  const domain = computeDomain(DOMAIN_APPLICATION_BUILDER, bytesOf(forkVersion), NO_ROOT);
  const root = computeSigningRoot(ssz.bellatrix.ValidatorRegistrationV1, message, domain);
  try {
    return verify(root, PublicKey.fromBytes(message.pubkey, true), Signature.fromBytes(signature, true));
  } catch {
    return false; // not on the curve: no signature at all
  }
}

/** @param {SignedRegistration} signed */
const told = ({ message }) => /** @type {ToldRegistration} */ (ssz.bellatrix.ValidatorRegistrationV1.toJson(message));

/**
 * The registrations of a request's body, by whether their signatures verify.
 * @param {Buffer} body
 * @param {string | undefined} contentType
 * @param {string} forkVersion
 * @returns {{ good: ToldRegistration[], bad: ToldRegistration[] }}
 */
export function readRegistrations(body, contentType, forkVersion) {
  const isSsz = contentType?.startsWith("application/octet-stream");
  const registrations = isSsz ? List.deserialize(body) : List.fromJson(JSON.parse(body.toString("utf8")));
  /** @type {ReturnType<typeof readRegistrations>} */
  const result = { good: [], bad: [] };
  for (const registration of registrations) (isSigned(registration, forkVersion) ? result.good : result.bad).push(told(registration));
  return result;
}
