// What the beacon node answers to a block or a payload that it has already, and to a payload that comes before its block: the same as
// Lighthouse 9.0.0. Lodestar would wait for the block, and so hide an operator that sends the two in the wrong order.
import { messageOf } from "../../lib/errors.mjs";
import { prefixedHex } from "../../lib/hex.mjs";
import { ApiError } from "../../node_modules/@lodestar/beacon-node/lib/api/impl/errors.js";
/** @import { BeaconChain } from "../../node_modules/@lodestar/beacon-node/lib/chain/index.js" */
/** @import { BeaconApiMethods } from "@lodestar/api/beacon/server" */

/** Thrown like an error, since only an error gives this route's answer a body. */
const ACCEPTED = /** @type {ApiError["statusCode"]} */ (/** @type {number} */ (202));
const BAD_REQUEST = 400;

/**
 * A second copy is no fault, also while the first is being imported.
 * @param {unknown} error
 */
function unlessKnown(error) {
  if (!/ALREADY_KNOWN|envelope already set/.test(messageOf(error))) throw error;
}

/**
 * @param {BeaconApiMethods} api
 * @param {BeaconChain} chain
 * @param {() => boolean} isRelayed whether the present request is a peer's gossip, which Lighthouse too keeps until its block comes
 */
export function publishAsLighthouse(api, chain, isRelayed) {
  const { publishBlockV2, publishExecutionPayloadEnvelope } = api.beacon;
  api.beacon.publishBlockV2 = async (request, ...rest) => {
    const { message } = request.signedBlockContents.signedBlock;
    const root = chain.config.getForkTypes(message.slot).BeaconBlock.hashTreeRoot(message);
    if (!isRelayed() && chain.forkChoice.hasBlock(root)) throw new ApiError(ACCEPTED, "duplicate block");
    await publishBlockV2(request, ...rest).catch(unlessKnown);
  };
  api.beacon.publishExecutionPayloadEnvelope = async (request, ...rest) => {
    const given = request.signedEnvelopeOrContents;
    const { beaconBlockRoot } = ("signedExecutionPayloadEnvelope" in given ? given.signedExecutionPayloadEnvelope : given).message;
    if (!isRelayed() && !chain.forkChoice.hasBlock(beaconBlockRoot)) {
      throw new ApiError(BAD_REQUEST, `BAD_REQUEST: envelope failed gossip verification: BlockRootUnknown { block_root: ${prefixedHex(beaconBlockRoot)} }`);
    }
    await publishExecutionPayloadEnvelope(request, ...rest).catch(unlessKnown);
  };
}
