// Who was to aggregate, computed from the validators' secrets: selection proofs are signatures, and everybody knows the
// interop keys.
import { isAggregatorFromCommitteeLength, isSyncCommitteeAggregator } from "@lodestar/state-transition";
import { keyOf } from "../lib/keys.mjs";
import { SUBCOMMITTEE_SIZE } from "../network/helper/duties.mjs";
/** @import { AttesterDuty, SyncDuty } from "../lib/types.mjs" */
/** @import { Signer } from "../network/helper/signer.mjs" */

/** Signs with the keys of interop validators: `network/helper/signer.mjs` of the network's configuration. */
export class Selection {
  #signer;
  #isAggregator;
  #isContributor;
  #subcommitteeSize;

  /**
   * @param {Pick<Signer, "selectionProof" | "syncSelectionProof">} signer
   * @param {object} [options]
   * @param {(committeeLength: number, proof: Uint8Array) => boolean} [options.isAggregator]
   * @param {(proof: Uint8Array) => boolean} [options.isContributor]
   * @param {number} [options.subcommitteeSize]
   */
  constructor(signer, { isAggregator = isAggregatorFromCommitteeLength, isContributor = isSyncCommitteeAggregator, subcommitteeSize = SUBCOMMITTEE_SIZE } = {}) {
    this.#signer = signer;
    this.#isAggregator = isAggregator;
    this.#isContributor = isContributor;
    this.#subcommitteeSize = subcommitteeSize;
  }

  /**
   * Keys of the aggregates that `duties` (of attesters) call for.
   * @param {AttesterDuty[]} duties
   */
  aggregators(duties) {
    const selected = duties.filter(({ validator, slot, length }) => this.#isAggregator(length, this.#signer.selectionProof(validator, slot)));
    return new Set(selected.map(({ validator, slot }) => keyOf("aggregator", slot, validator)));
  }

  /**
   * The subcommittees of these positions: in each a validator may be selected.
   * @param {number[]} positions
   */
  subcommittees(positions) {
    return new Set(positions.map((position) => Math.floor(position / this.#subcommitteeSize)));
  }

  /**
   * Keys of the contributions that the sync committee's `members` owe in `slot`: one per validator and subcommittee.
   * @param {number} slot
   * @param {SyncDuty[]} members
   */
  contributors(slot, members) {
    const selected = new Set();
    for (const { validator, positions } of members) {
      for (const part of this.subcommittees(positions)) {
        if (this.#isContributor(this.#signer.syncSelectionProof(validator, slot, part))) selected.add(keyOf("sync_committee_contribution", slot, validator, part));
      }
    }
    return selected;
  }
}
