// What a relay does with payloads of Fulu, whoever built them: it bids with their headers, and publishes the block that comes back signed.
import { WireFormat } from "@lodestar/api";
import { ForkName, ForkSeq } from "@lodestar/params";
import { executionPayloadToPayloadHeader } from "@lodestar/state-transition";
import { ssz } from "@lodestar/types";
import { prefixedHex } from "../lib/hex.mjs";
import { valueOrNew } from "../lib/maps.mjs";
import { valueOf } from "./helper/client.mjs";
/** @import { ApiClient } from "@lodestar/api" */
/** @import { electra, fulu } from "@lodestar/types" */

/** @typedef {{ executionPayload: electra.ExecutionPayload, blobsBundle: fulu.BlobsBundle, executionRequests: electra.ExecutionRequests }} Built */
/** @typedef {{ status: number, body?: unknown }} Answer */

export class Bids {
  /**
   * What was offered, and its publication, which every operator asks for: by the payload's hash.
   * @type {Map<string, Built>}
   */
  #offered = new Map();
  /** @type {Map<string, Promise<unknown>>} */
  #publishing = new Map();

  /**
   * The answer to a request for a header.
   * @param {Built} built
   * @param {bigint} value wei
   * @returns {Answer}
   */
  offer(built, value) {
    const { executionPayload, blobsBundle, executionRequests } = built;
    this.#offered.set(prefixedHex(executionPayload.blockHash), built);
    // Not signed: the beacon node leaves that check to mev-boost.
    const { message: unsigned, signature } = ssz.electra.SignedBuilderBid.defaultValue();
    const header = /** @type {electra.ExecutionPayloadHeader} */ (executionPayloadToPayloadHeader(ForkSeq.fulu, executionPayload));
    const message = { ...unsigned, header, blobKzgCommitments: blobsBundle.commitments, executionRequests, value };
    return { status: 200, body: { version: ForkName.fulu, data: ssz.electra.SignedBuilderBid.toJson({ message, signature }) } };
  }

  /**
   * The answer to a signed blinded block.
   * @param {Buffer} body
   * @param {{ beacon: Pick<ApiClient["beacon"], "publishBlockV2"> }} api
   * @returns {Promise<Answer>}
   */
  async publish(body, api) {
    const { message, signature } = ssz.electra.SignedBlindedBeaconBlock.fromJson(JSON.parse(body.toString("utf8")));
    const hash = prefixedHex(message.body.executionPayloadHeader.blockHash);
    const built = this.#offered.get(hash);
    if (!built) return { status: 400, body: { code: 400, message: "no such payload was offered" } };
    const { executionPayload, blobsBundle } = built;
    const signedBlock = { message: { ...message, body: { ...message.body, executionPayload } }, signature };
    const signedBlockContents = { signedBlock, kzgProofs: blobsBundle.proofs, blobs: blobsBundle.blobs };
    await valueOrNew(this.#publishing, hash, () => api.beacon.publishBlockV2({ signedBlockContents }, { requestWireFormat: WireFormat.ssz }).then(valueOf));
    return { status: 202 };
  }
}
