// Slots that stay empty whoever proposes.
import { SLOTS_PER_EPOCH } from "@lodestar/params";
/** @import { BeaconApiMethods } from "@lodestar/api/beacon/server" */

/**
 * Blocks at these places of every epoch, and of these slots, are taken and then lost, like one that reaches nobody in time. A refusal would make the
 * proposer think that its beacon node is ill.
 * @param {BeaconApiMethods} api
 * @param {{ places: number[], slots: number[] }} lost
 */
export function loseBlocks(api, { places, slots }) {
  /** @param {{ message: { slot: number } }} block */
  const isLost = ({ message }) => places.includes(message.slot % SLOTS_PER_EPOCH) || slots.includes(message.slot);
  const { publishBlockV2, publishBlindedBlockV2 } = api.beacon;
  api.beacon.publishBlockV2 = async (request, ...rest) => (isLost(request.signedBlockContents.signedBlock) ? undefined : publishBlockV2(request, ...rest));
  api.beacon.publishBlindedBlockV2 = async (request, ...rest) => (isLost(request.signedBlindedBlock) ? undefined : publishBlindedBlockV2(request, ...rest));
}
