// A chain with as many validators as the main network, whose blocks are made here, one when it is asked for. All but the first validators share
// one key, and an aggregate is one signature by the sum of its keys.
import { SecretKey } from "@chainsafe/blst";
import { BitArray } from "@chainsafe/ssz";
import * as params from "@lodestar/params";
import * as transition from "@lodestar/state-transition";
import { ssz } from "@lodestar/types";
import { epochOf, firstSlotOf } from "../../lib/beacon-api.mjs";
import { bytesOf, hex, prefixedHex } from "../../lib/hex.mjs";
import { rpc } from "../../lib/http.mjs";
import { CURVE_ORDER, interopSecret } from "../../lib/interop.mjs";
import { parseExecutionPayload, serializePayloadAttributes } from "../../node_modules/@lodestar/beacon-node/lib/execution/engine/types.js";
/** @import { Type } from "@chainsafe/ssz" */
/** @import { BeaconStateAllForks, CachedBeaconStateElectra } from "@lodestar/state-transition" */
/** @import { electra } from "@lodestar/types" */
/** @import { Genesis } from "../../network/prysm.mjs" */

/** Of the main network's validators, the others have left. */
export const ACTIVE_SHARE = 1 / 2.3;
const STAKE = 32e9;
/** So that every block has withdrawals. */
const SURPLUS = 1e7;
const ADDRESS = "dd".repeat(20);

/** @param {number} validator */
const isOnline = (validator) => validator % 100 !== 99;

/**
 * Adds validators to a state, up to `count`.
 * @param {Genesis["state"]} state
 * @param {number} count
 */
function enlarge(state, count) {
  const [own, active] = [state.validators.length, Math.round(count * ACTIVE_SHARE)];
  const pubkey = SecretKey.fromBytes(interopSecret(own)).toPublicKey().toBytes();
  const common = { ...ssz.phase0.Validator.defaultValue(), pubkey, withdrawalCredentials: bytesOf(`01${ADDRESS.padStart(62, "0")}`) };
  const [working, gone] = [{ effectiveBalance: STAKE, exitEpoch: Infinity, withdrawableEpoch: Infinity }, {}].map((kind) => ssz.phase0.Validator.toViewDU({ ...common, ...kind }));
  for (let index = own; index < count; index++) state.validators.push(index < active ? working : gone);
  state.balances = ssz.phase0.Balances.toViewDU(Array.from({ length: count }, (_unused, index) => (index < active ? STAKE + SURPLUS : 0)));
  const zeros = Array.from({ length: count }, () => 0);
  state.previousEpochParticipation = ssz.altair.EpochParticipation.toViewDU(zeros);
  state.currentEpochParticipation = ssz.altair.EpochParticipation.toViewDU(zeros);
  state.inactivityScores = ssz.altair.InactivityScores.toViewDU(zeros);
  state.commit();
}

export class LargeChain {
  #executionUrl;
  /** By validator; the last is that of all further ones. */
  #secrets;
  /** @type {CachedBeaconStateElectra} of Fulu, whose changes are not read here */
  state;
  /**
   * By slot.
   * @type {{ root: string, stateRoot: string, proposer: number }[]}
   */
  blocks = [];

  /**
   * @param {Genesis} genesis whose state grows
   * @param {{ validators: number, executionUrl: string }} input
   */
  constructor({ config, state }, { validators, executionUrl }) {
    this.#executionUrl = executionUrl;
    const pubkeyCache = transition.createPubkeyCache();
    transition.syncPubkeys(pubkeyCache, state.validators.getAllReadonlyValues());
    this.#secrets = Array.from({ length: state.validators.length + 1 }, (_unused, index) => BigInt(`0x${hex(interopSecret(index))}`));
    enlarge(state, validators);
    const copy = /** @type {BeaconStateAllForks} */ (state.clone());
    this.state = /** @type {CachedBeaconStateElectra} */ (transition.createCachedBeaconState(copy, { config, pubkeyCache }, { skipSyncPubkeys: true }));
  }

  /**
   * @template T
   * @param {Iterable<number>} signers
   * @param {Uint8Array} domain
   * @param {Type<T>} type
   * @param {T} value
   */
  #sign(signers, domain, type, value) {
    let sum = 0n;
    for (const signer of signers) sum += this.#secrets[Math.min(signer, this.#secrets.length - 1)];
    const key = SecretKey.fromBytes(bytesOf((sum % CURVE_ORDER).toString(16).padStart(64, "0")));
    return key.sign(transition.computeSigningRoot(type, value, this.state.config.getDomain(0, domain))).toBytes();
  }

  /**
   * Of all committees of the slot before.
   * @param {CachedBeaconStateElectra} state
   */
  #attestation(state) {
    const slot = state.slot - 1;
    const epoch = epochOf(slot);
    const count = state.epochCtx.getCommitteeCountPerSlot(epoch);
    const members = Array.from({ length: count }, (_unused, index) => [...state.epochCtx.getBeaconCommittee(slot, index)]).flat();
    const source = (epoch === epochOf(state.slot) ? state.currentJustifiedCheckpoint : state.previousJustifiedCheckpoint).toValue();
    const data = { slot, index: 0, beaconBlockRoot: transition.getBlockRootAtSlot(state, slot), source, target: { epoch, root: transition.getBlockRootAtSlot(state, firstSlotOf(epoch)) } };
    return {
      data,
      aggregationBits: BitArray.fromBoolArray(members.map(isOnline)),
      committeeBits: BitArray.fromBoolArray(Array.from({ length: params.MAX_COMMITTEES_PER_SLOT }, (_unused, index) => index < count)),
      signature: this.#sign(members.filter(isOnline), params.DOMAIN_BEACON_ATTESTER, ssz.phase0.AttestationData, data),
    };
  }

  /**
   * geth builds it, without transactions.
   * @param {CachedBeaconStateElectra} state
   * @param {Uint8Array} parentBeaconBlockRoot
   */
  async #payload(state, parentBeaconBlockRoot) {
    const attributes = serializePayloadAttributes({
      timestamp: transition.computeTimeAtSlot(state.config, state.slot, state.genesisTime),
      prevRandao: transition.getRandaoMix(state, epochOf(state.slot)),
      suggestedFeeRecipient: `0x${ADDRESS}`,
      withdrawals: transition.getExpectedWithdrawals(params.ForkSeq.fulu, state).expectedWithdrawals,
      parentBeaconBlockRoot,
    });
    const built = await rpc(this.#executionUrl, "testing_buildBlockV1", [prefixedHex(state.latestExecutionPayloadHeader.blockHash), attributes, [], null]);
    return /** @type {electra.ExecutionPayload} */ (parseExecutionPayload(params.ForkName.fulu, built).executionPayload);
  }

  /** The block of the next slot, and the state that it is applied to. */
  async next() {
    const state = /** @type {CachedBeaconStateElectra} */ (transition.processSlots(this.state, this.state.slot + 1));
    const { slot } = state;
    const [proposerIndex, parentRoot] = [state.epochCtx.getBeaconProposer(slot), transition.getBlockRootAtSlot(state, slot - 1)];
    const seats = [...state.epochCtx.currentSyncCommitteeIndexed.validatorIndices];
    const body = {
      ...ssz.fulu.BeaconBlockBody.defaultValue(),
      randaoReveal: this.#sign([proposerIndex], params.DOMAIN_RANDAO, ssz.Epoch, epochOf(slot)),
      eth1Data: state.eth1Data.toValue(),
      attestations: [this.#attestation(state)],
      syncAggregate: { syncCommitteeBits: BitArray.fromBoolArray(seats.map(isOnline)), syncCommitteeSignature: this.#sign(seats.filter(isOnline), params.DOMAIN_SYNC_COMMITTEE, ssz.Root, parentRoot) },
      executionPayload: await this.#payload(state, parentRoot),
    };
    const block = { ...ssz.fulu.SignedBeaconBlock.defaultValue(), message: { slot, proposerIndex, parentRoot, stateRoot: ssz.Root.defaultValue(), body } };
    const trust = { verifyStateRoot: false, verifyProposer: false, verifySignatures: false };
    const given = { executionPayloadStatus: transition.ExecutionPayloadStatus.valid, dataAvailabilityStatus: transition.DataAvailabilityStatus.Available };
    this.state = /** @type {CachedBeaconStateElectra} */ (transition.stateTransition(state, block, { ...trust, ...given }));
    block.message.stateRoot = this.state.hashTreeRoot();
    block.signature = this.#sign([proposerIndex], params.DOMAIN_BEACON_PROPOSER, ssz.fulu.BeaconBlock, block.message);
    this.blocks[slot] = { root: prefixedHex(ssz.fulu.BeaconBlock.hashTreeRoot(block.message)), stateRoot: prefixedHex(block.message.stateRoot), proposer: proposerIndex };
    return { block, before: state };
  }
}
