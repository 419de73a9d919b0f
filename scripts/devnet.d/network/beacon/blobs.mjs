// The blobs that go to a proposer beside its payload, and come back with its signature. Lodestar publishes those of its own memory, so
// a proposer that lost or changed them would not be noticed, though any other beacon node would refuse its block.
import { prefixedHex } from "../../lib/hex.mjs";
import { ApiError } from "../../node_modules/@lodestar/beacon-node/lib/api/impl/errors.js";
/** @import { BeaconChain } from "../../node_modules/@lodestar/beacon-node/lib/chain/index.js" */
/** @import { BeaconApiMethods } from "@lodestar/api/beacon/server" */

/** @typedef {{ kzgProofs: Uint8Array[], blobs: Uint8Array[] }} Blobs */

/**
 * Those of a block that this node has built; none for another one.
 * @param {BeaconChain} chain
 * @param {Uint8Array} root
 * @returns {Blobs}
 */
export function builtBlobs(chain, root) {
  const built = chain.blockProductionCache.get(prefixedHex(root));
  return built && "blobsBundle" in built ? { kzgProofs: built.blobsBundle.proofs, blobs: built.blobsBundle.blobs } : { kzgProofs: [], blobs: [] };
}

/**
 * @param {Blobs} given
 * @param {Blobs} built
 */
export function checkBlobs(given, built) {
  for (const name of /** @type {const} */ (["blobs", "kzgProofs"])) {
    if (!Buffer.concat(given[name]).equals(Buffer.concat(built[name]))) throw new ApiError(400, `the ${name} are not those that this node built the payload with`);
  }
}

/**
 * Before Gloas they come back with the block. Those of a relay's block are new to the node, and Lodestar takes them as they come.
 * @param {BeaconApiMethods} api
 * @param {BeaconChain} chain
 */
export function checkBlobsOfBlocks(api, chain) {
  const { publishBlockV2 } = api.beacon;
  api.beacon.publishBlockV2 = async (request, ...rest) => {
    const contents = request.signedBlockContents;
    const { message } = contents.signedBlock;
    if ("blobs" in contents && chain.config.getForkName(message.slot) !== "gloas") {
      const built = builtBlobs(chain, chain.config.getForkTypes(message.slot).BeaconBlock.hashTreeRoot(message));
      if (built.blobs.length > 0) checkBlobs(contents, built);
    }
    return publishBlockV2(request, ...rest);
  };
}
