// What the helper's validators do in one slot: propose, vote, sign the head for the sync committee, aggregate both.
import * as params from "@lodestar/params";
import { isAggregatorFromCommitteeLength, isSyncCommitteeAggregator } from "@lodestar/state-transition";
import { ssz } from "@lodestar/types";
import { epochOf } from "../../lib/beacon-api.mjs";
import { bytesOf } from "../../lib/hex.mjs";
import { valueOf } from "./client.mjs";
/** @import { Signer } from "./signer.mjs" */
/** @import { ApiClient, routes } from "@lodestar/api" */
/** @import { BeaconConfig } from "@lodestar/config" */
/** @import { phase0 } from "@lodestar/types" */

const NO_CONTENT = 204;
export const SUBCOMMITTEE_SIZE = params.SYNC_COMMITTEE_SIZE / params.SYNC_COMMITTEE_SUBNET_COUNT;

/**
 * @param {Pick<BeaconConfig, "getForkSeq">} config
 * @param {number} slot
 */
export const isGloas = (config, slot) => config.getForkSeq(slot) >= params.ForkSeq.gloas;

/**
 * @typedef {object} Duties
 * @property {routes.validator.AttesterDutyList} attesters
 * @property {routes.validator.ProposerDutyList} proposers
 * @property {routes.validator.PtcDutyList} ptc
 */

/**
 * Who votes, who proposes and, from Gloas on, who says whether payloads came in `epoch`.
 * @param {ApiClient} api
 * @param {BeaconConfig} config
 * @param {number[]} indices
 * @param {number} epoch
 * @returns {Promise<Duties>}
 */
export async function fetchDuties(api, config, indices, epoch) {
  const [attesters, proposers] = await Promise.all([api.validator.getAttesterDuties({ epoch, indices }), api.validator.getProposerDuties({ epoch })]);
  const ptc = isGloas(config, epoch * params.SLOTS_PER_EPOCH) ? valueOf(await api.validator.getPtcDuties({ epoch, indices })) : [];
  return { attesters: valueOf(attesters), proposers: valueOf(proposers), ptc };
}

/**
 * Who of `indices` is in the sync committee of `epoch`.
 * @param {ApiClient} api
 * @param {number[]} indices
 * @param {number} epoch
 */
export async function fetchSyncDuties(api, indices, epoch) {
  return valueOf(await api.validator.getSyncCommitteeDuties({ epoch, indices }));
}

/**
 * Announces the proposers, as validator clients do every epoch. Unannounced, the beacon node starts to build a payload
 * only when asked for the block, and waits half a second for it.
 * @param {ApiClient} api
 * @param {number[]} indices
 */
export async function announceProposers(api, indices) {
  const feeRecipient = `0x${"ab".repeat(20)}`;
  valueOf(await api.validator.prepareBeaconProposer({ proposers: indices.map((validatorIndex) => ({ validatorIndex, feeRecipient })) }));
}

/** One slot's work; each step returns how many objects the node accepted. */
export class SlotDuties {
  /** @type {phase0.AttestationData | null} */
  #data = null;
  /** @type {Uint8Array | null} */
  #headRoot = null;

  /**
   * `duties` are those of the slot's epoch, `syncDuties` those of the next slot's: its block takes the messages.
   * @param {{ api: ApiClient, signer: Signer, slot: number, duties: Duties, syncDuties: routes.validator.SyncDutyList }} input
   */
  constructor({ api, signer, slot, duties, syncDuties }) {
    this.api = api;
    this.signer = signer;
    this.slot = slot;
    this.attesters = duties.attesters.filter((duty) => duty.slot === slot);
    this.proposer = duties.proposers.find((duty) => duty.slot === slot && signer.has(duty.validatorIndex));
    this.ptc = duties.ptc;
    this.sync = syncDuties;
  }

  async propose() {
    if (!this.proposer || this.slot === 0) return 0;
    const { api, signer, slot } = this;
    const index = this.proposer.validatorIndex;
    if (isGloas(signer.config, slot)) return this.#proposeGloas(index);
    const answer = await api.validator.produceBlockV3({ slot, randaoReveal: signer.randao(index, slot), graffiti: "helper", builderBoostFactor: 0n });
    const contents = valueOf(answer);
    const message = "block" in contents ? contents.block : contents;
    const { kzgProofs, blobs } = "blobs" in contents ? contents : { kzgProofs: [], blobs: [] };
    const signedBlock = { message, signature: signer.block(index, message) };
    valueOf(await api.beacon.publishBlockV2({ signedBlockContents: { signedBlock, kzgProofs, blobs } }));
    return 1;
  }

  /**
   * The block, then its payload in an envelope that the proposer signs as its own builder.
   * @param {number} index
   */
  async #proposeGloas(index) {
    const { api, signer, slot } = this;
    const answer = await api.validator.produceBlockV4({ slot, randaoReveal: signer.randao(index, slot), graffiti: "helper", includePayload: true });
    const contents = valueOf(answer);
    if (!("executionPayloadEnvelope" in contents)) throw new Error("the block came without its payload");
    const { block, executionPayloadEnvelope, kzgProofs, blobs } = contents;
    valueOf(await api.beacon.publishBlockV2({ signedBlockContents: { signedBlock: { message: block, signature: signer.block(index, block) } } }));
    const signedExecutionPayloadEnvelope = { message: executionPayloadEnvelope, signature: signer.envelope(index, executionPayloadEnvelope) };
    valueOf(await api.beacon.publishExecutionPayloadEnvelope({ signedEnvelopeOrContents: { signedExecutionPayloadEnvelope, kzgProofs, blobs } }));
    return 1;
  }

  /** Says of this slot's block whether its payload came in time; the members are those of the payload timeliness committee. */
  async votePayload() {
    const { api, signer, slot } = this;
    const members = this.ptc.filter((duty) => duty.slot === slot).map((duty) => duty.validatorIndex);
    if (members.length === 0) return 0;
    const answer = await api.validator.producePayloadAttestationData({ slot });
    const data = answer.status === NO_CONTENT ? undefined : valueOf(answer);
    if (!data) return 0; // no block, nothing to say
    const root = signer.payloadAttestationRoot(data);
    const payloadAttestationMessages = members.map((validatorIndex) => ({ validatorIndex, data, signature: signer.sign(validatorIndex, root) }));
    valueOf(await api.beacon.submitPayloadAttestationMessages({ payloadAttestationMessages }));
    return members.length;
  }

  /** The preferences for this validator's proposal in the next epoch's same slot, when it has one. */
  async prefer() {
    const { api, signer, slot } = this;
    const epoch = epochOf(slot) + 1;
    if (!isGloas(signer.config, epoch * params.SLOTS_PER_EPOCH)) return 0;
    const answer = await api.validator.getProposerDutiesV2({ epoch });
    const dependentRoot = bytesOf(answer.meta().dependentRoot);
    const own = valueOf(answer).filter((duty) => duty.slot === slot + params.SLOTS_PER_EPOCH && signer.has(duty.validatorIndex));
    const signedProposerPreferences = own.map(({ slot: proposalSlot, validatorIndex }) => {
      const message = { dependentRoot, proposalSlot, validatorIndex, feeRecipient: Buffer.alloc(20, 0xab), targetGasLimit: 60_000_000n };
      return { message, signature: signer.preferences(validatorIndex, message) };
    });
    if (own.length > 0) valueOf(await api.validator.submitProposerPreferences({ signedProposerPreferences }));
    return own.length;
  }

  async vote() {
    if (this.attesters.length === 0) return 0;
    const { api, signer, slot } = this;
    const data = valueOf(await api.validator.produceAttestationData({ slot, committeeIndex: 0 }));
    const root = signer.attestationRoot(data);
    const signedAttestations = this.attesters.map(({ validatorIndex, committeeIndex }) => ({
      committeeIndex,
      attesterIndex: validatorIndex,
      data,
      signature: signer.sign(validatorIndex, root),
    }));
    valueOf(await api.beacon.submitPoolAttestationsV2({ signedAttestations }));
    this.#data = data;
    return signedAttestations.length;
  }

  async signHead() {
    if (this.sync.length === 0) return 0;
    const { api, signer, slot } = this;
    const { root: beaconBlockRoot } = valueOf(await api.beacon.getBlockRoot({ blockId: "head" }));
    const root = signer.syncMessageRoot(slot, beaconBlockRoot);
    const signatures = this.sync.map(({ validatorIndex }) => ({
      slot,
      beaconBlockRoot,
      validatorIndex,
      signature: signer.sign(validatorIndex, root),
    }));
    valueOf(await api.beacon.submitPoolSyncCommitteeSignatures({ signatures }));
    this.#headRoot = beaconBlockRoot;
    return signatures.length;
  }

  /** One aggregate per beacon committee that has a member here. */
  async aggregateVotes() {
    const { api, signer, slot } = this;
    if (!this.#data) return 0;
    const attestationDataRoot = ssz.phase0.AttestationData.hashTreeRoot(this.#data);
    const signedAggregateAndProofs = await Promise.all(
      this.#aggregators().map(async ({ validatorIndex, committeeIndex, selectionProof }) => {
        const answer = await api.validator.getAggregatedAttestationV2({ attestationDataRoot, slot, committeeIndex });
        const message = { aggregatorIndex: validatorIndex, aggregate: valueOf(answer), selectionProof };
        return { message, signature: signer.aggregateAndProof(validatorIndex, message) };
      }),
    );
    if (signedAggregateAndProofs.length > 0) valueOf(await api.validator.publishAggregateAndProofsV2({ signedAggregateAndProofs }));
    return signedAggregateAndProofs.length;
  }

  #aggregators() {
    /** @type {Map<number, { validatorIndex: number, committeeIndex: number, selectionProof: Uint8Array }>} */
    const chosen = new Map();
    for (const { validatorIndex, committeeIndex, committeeLength } of this.attesters) {
      if (chosen.has(committeeIndex)) continue;
      const selectionProof = this.signer.selectionProof(validatorIndex, this.slot);
      if (isAggregatorFromCommitteeLength(committeeLength, selectionProof)) chosen.set(committeeIndex, { validatorIndex, committeeIndex, selectionProof });
    }
    return [...chosen.values()];
  }

  /** One contribution per sync subcommittee that has a member here. */
  async contribute() {
    const { api, signer, slot } = this;
    const beaconBlockRoot = this.#headRoot;
    if (!beaconBlockRoot) return 0;
    const contributionAndProofs = await Promise.all(
      this.#contributors().map(async ({ validatorIndex, subcommitteeIndex, selectionProof }) => {
        const answer = await api.validator.produceSyncCommitteeContribution({ slot, subcommitteeIndex, beaconBlockRoot });
        const message = { aggregatorIndex: validatorIndex, contribution: valueOf(answer), selectionProof };
        return { message, signature: signer.contributionAndProof(validatorIndex, message) };
      }),
    );
    if (contributionAndProofs.length > 0) valueOf(await api.validator.publishContributionAndProofs({ contributionAndProofs }));
    return contributionAndProofs.length;
  }

  #contributors() {
    /** @type {Map<number, { validatorIndex: number, subcommitteeIndex: number, selectionProof: Uint8Array }>} */
    const chosen = new Map();
    for (const { validatorIndex, validatorSyncCommitteeIndices } of this.sync) {
      for (const position of validatorSyncCommitteeIndices) {
        const subcommitteeIndex = Math.floor(position / SUBCOMMITTEE_SIZE);
        if (chosen.has(subcommitteeIndex)) continue;
        const selectionProof = this.signer.syncSelectionProof(validatorIndex, this.slot, subcommitteeIndex);
        if (isSyncCommitteeAggregator(selectionProof)) chosen.set(subcommitteeIndex, { validatorIndex, subcommitteeIndex, selectionProof });
      }
    }
    return [...chosen.values()];
  }
}
