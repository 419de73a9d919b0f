// Blobs for transactions.
import { randomBytes } from "node:crypto";
import { DasContextJs } from "@crate-crypto/node-eth-kzg";

const BLOB_BYTES = 131_072;
const ELEMENT_BYTES = 32;

/** @typedef {{ blob: Uint8Array, commitment: Uint8Array, proofs: Uint8Array[] }} ProvenBlob */

/**
 * Proving takes seconds, so a program does it once and sends the same blobs again and again.
 * @param {number} count
 * @returns {ProvenBlob[]}
 */
export function randomBlobs(count) {
  const kzg = DasContextJs.create({ usePrecomp: false });
  return Array.from({ length: count }, () => {
    // with a first byte of zero, every element is below the field's modulus
    const blob = randomBytes(BLOB_BYTES).map((byte, at) => (at % ELEMENT_BYTES === 0 ? 0 : byte));
    return { blob, commitment: kzg.blobToKzgCommitment(blob), proofs: kzg.computeCellsAndKzgProofs(blob).proofs };
  });
}
