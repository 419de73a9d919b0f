// Has a validator slashed, by two blocks that its public interop key signs behind the operators' backs.
import { DOMAIN_BEACON_PROPOSER } from "@lodestar/params";
import { ssz } from "@lodestar/types";
import { connect, valueOf } from "../../network/helper/client.mjs";
import { Signer } from "../../network/helper/signer.mjs";
/** @import { Network } from "../../network/network.mjs" */

/**
 * @param {Network} net
 * @param {number} proposerIndex
 */
export async function slash({ layout, slot }, proposerIndex) {
  const { api, config } = await connect(layout.beaconUrl);
  const signer = new Signer(config, [proposerIndex]);
  const [signedHeader1, signedHeader2] = [1, 2].map((byte) => {
    const message = { ...ssz.phase0.BeaconBlockHeaderBigint.defaultValue(), slot: BigInt(slot), proposerIndex, stateRoot: Buffer.alloc(32, byte) };
    return { message, signature: signer.sign(proposerIndex, signer.signingRoot(ssz.phase0.BeaconBlockHeaderBigint, message, DOMAIN_BEACON_PROPOSER, slot)) };
  });
  valueOf(await api.beacon.submitPoolProposerSlashings({ proposerSlashing: { signedHeader1, signedHeader2 } }));
}
