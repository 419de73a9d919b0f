// Signatures of interop validators over consensus objects.
import { SecretKey } from "@chainsafe/blst";
import * as params from "@lodestar/params";
import { computeSigningRoot } from "@lodestar/state-transition";
import { ssz } from "@lodestar/types";
import { epochOf } from "../../lib/beacon-api.mjs";
import { interopSecret } from "../../lib/interop.mjs";
import { valueAt } from "../../lib/maps.mjs";
/** @import { Type } from "@chainsafe/ssz" */
/** @import { BeaconConfig } from "@lodestar/config" */
/** @import { AggregateAndProof, BeaconBlock, altair, gloas, phase0 } from "@lodestar/types" */

export class Signer {
  /** @type {Map<number, SecretKey>} */
  #keys = new Map();

  /**
   * `config` is a beacon config (it knows the fork versions and the genesis validators root).
   * @param {BeaconConfig} config
   * @param {number[]} indices
   */
  constructor(config, indices) {
    this.config = config;
    for (const index of indices) this.#keys.set(index, SecretKey.fromBytes(interopSecret(index)));
  }

  get indices() {
    return [...this.#keys.keys()];
  }

  /** @param {number} index */
  has(index) {
    return this.#keys.has(index);
  }

  /**
   * The root that a validator signs: `object` under the domain of `type` at `slot`.
   * @template T
   * @param {Type<T>} sszType
   * @param {T} object
   * @param {Uint8Array} domainType
   * @param {number} slot
   */
  signingRoot(sszType, object, domainType, slot) {
    return computeSigningRoot(sszType, object, this.config.getDomain(slot, domainType, slot));
  }

  /**
   * @param {number} index
   * @param {Uint8Array} root
   */
  sign(index, root) {
    return valueAt(this.#keys, index).sign(root).toBytes();
  }

  /**
   * @template T
   * @param {number} index
   * @param {Type<T>} sszType
   * @param {T} object
   * @param {Uint8Array} domainType
   * @param {number} slot
   */
  #signObject(index, sszType, object, domainType, slot) {
    return this.sign(index, this.signingRoot(sszType, object, domainType, slot));
  }

  /**
   * One root for all voters of the slot; sign it once per voter with `sign`.
   * @param {phase0.AttestationData} data
   */
  attestationRoot(data) {
    return this.signingRoot(ssz.phase0.AttestationData, data, params.DOMAIN_BEACON_ATTESTER, data.target.epoch * params.SLOTS_PER_EPOCH);
  }

  /**
   * @param {number} slot
   * @param {Uint8Array} blockRoot
   */
  syncMessageRoot(slot, blockRoot) {
    return this.signingRoot(ssz.Root, blockRoot, params.DOMAIN_SYNC_COMMITTEE, slot);
  }

  /**
   * @param {number} index
   * @param {number} slot
   */
  randao(index, slot) {
    return this.#signObject(index, ssz.Epoch, epochOf(slot), params.DOMAIN_RANDAO, slot);
  }

  /**
   * @param {number} index
   * @param {BeaconBlock} block
   */
  block(index, block) {
    return this.#signObject(index, this.config.getForkTypes(block.slot).BeaconBlock, block, params.DOMAIN_BEACON_PROPOSER, block.slot);
  }

  /**
   * @param {number} index
   * @param {gloas.ExecutionPayloadEnvelope} envelope
   */
  envelope(index, envelope) {
    return this.#signObject(index, ssz.gloas.ExecutionPayloadEnvelope, envelope, params.DOMAIN_BEACON_BUILDER, envelope.payload.slotNumber);
  }

  /** @param {gloas.PayloadAttestationData} data */
  payloadAttestationRoot(data) {
    return this.signingRoot(ssz.gloas.PayloadAttestationData, data, params.DOMAIN_PTC_ATTESTER, data.slot);
  }

  /**
   * @param {number} index
   * @param {gloas.ProposerPreferences} message
   */
  preferences(index, message) {
    return this.#signObject(index, ssz.gloas.ProposerPreferences, message, params.DOMAIN_PROPOSER_PREFERENCES, message.proposalSlot);
  }

  /**
   * @param {number} index
   * @param {number} slot
   */
  selectionProof(index, slot) {
    return this.#signObject(index, ssz.Slot, slot, params.DOMAIN_SELECTION_PROOF, slot);
  }

  /**
   * @param {number} index
   * @param {AggregateAndProof} message
   */
  aggregateAndProof(index, message) {
    return this.#signObject(index, this.config.getForkTypes(message.aggregate.data.slot).AggregateAndProof, message, params.DOMAIN_AGGREGATE_AND_PROOF, message.aggregate.data.slot);
  }

  /**
   * @param {number} index
   * @param {number} slot
   * @param {number} subcommitteeIndex
   */
  syncSelectionProof(index, slot, subcommitteeIndex) {
    const data = { slot, subcommitteeIndex };
    return this.#signObject(index, ssz.altair.SyncAggregatorSelectionData, data, params.DOMAIN_SYNC_COMMITTEE_SELECTION_PROOF, slot);
  }

  /**
   * @param {number} index
   * @param {altair.ContributionAndProof} message
   */
  contributionAndProof(index, message) {
    return this.#signObject(index, ssz.altair.ContributionAndProof, message, params.DOMAIN_CONTRIBUTION_AND_PROOF, message.contribution.slot);
  }
}
