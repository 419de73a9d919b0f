// Votes as three independent witnesses show them: blocks, the beacon node's events, the proxies' logs.
import { bytesOf } from "../../lib/hex.mjs";
import { valueOrNew } from "../../lib/maps.mjs";
/** @import { Attestation, AttestationData, AttesterDuty, Block } from "../../lib/types.mjs" */

/**
 * One validator's vote. `identity` is equal exactly when the signed data are equal; `includedIn` is the slot of a block that holds it.
 * @typedef {{ validator: number, slot: number, source: number, target: number, identity: string, includedIn?: number }} Vote
 */

/** @param {AttestationData} data */
const identityOf = (data) =>
  [data.slot, data.index ?? "0", data.beacon_block_root, data.source.epoch, data.source.root, data.target.epoch, data.target.root].join("/").toLowerCase();

/**
 * The vote of `validator` for attestation `data` in the Beacon API's JSON.
 * @param {string | number} validator
 * @param {AttestationData} data
 */
export function voteOf(validator, data) {
  return {
    validator: Number(validator),
    slot: Number(data.slot),
    source: Number(data.source.epoch),
    target: Number(data.target.epoch),
    identity: identityOf(data),
  };
}

/**
 * What a vote has signed.
 * @param {Vote} vote
 * @returns {AttestationData}
 */
export function dataOf({ identity }) {
  const [slot, index, head, source, sourceRoot, target, targetRoot] = identity.split("/");
  return { slot, index, beacon_block_root: head, source: { epoch: source, root: sourceRoot }, target: { epoch: target, root: targetRoot } };
}

/**
 * Set bits of a 0x-hex SSZ bitvector, lowest bit of the lowest byte first.
 * @param {string} hex
 */
export function bitvector(hex) {
  /** @type {number[]} */
  const set = [];
  bytesOf(hex).forEach((byte, at) => {
    for (let bit = 0; bit < 8; bit++) if (byte & (1 << bit)) set.push(8 * at + bit);
  });
  return set;
}

/**
 * Set bits of a 0x-hex SSZ bitlist; the highest set bit only marks the length.
 * @param {string} hex
 */
export function bitlist(hex) {
  const set = bitvector(hex);
  if (set.length === 0) throw new Error(`a bitlist without its length bit: ${hex}`);
  return { length: set[set.length - 1], set: set.slice(0, -1) };
}

/** Beacon committees from the duties of all validators: slot, then committee, then position gives the validator. */
export class Committees {
  /** @type {Map<number, number[][]>} */
  #slots = new Map();

  /** @param {AttesterDuty[]} duties */
  addDuties(duties) {
    for (const { validator, slot, committee, position } of duties) {
      const committees = valueOrNew(this.#slots, slot, () => []);
      committees[committee] ??= [];
      committees[committee][position] = validator;
    }
  }

  /** @param {number} slot */
  at(slot) {
    const committees = this.#slots.get(slot);
    if (!committees) throw new Error(`the committees of slot ${slot} are not known`);
    return committees;
  }

  /** @param {number} slot */
  has(slot) {
    return this.#slots.has(slot);
  }
}

/**
 * The votes of one attestation in a block (Electra on: one aggregate over several committees).
 * @param {Attestation} attestation
 * @param {Committees} committees
 */
export function votesOfAttestation({ data, aggregation_bits, committee_bits }, committees) {
  const members = bitvector(committee_bits).flatMap((committee) => committees.at(Number(data.slot))[committee]);
  const { length, set } = bitlist(aggregation_bits);
  if (length !== members.length) throw new Error(`slot ${data.slot}: ${length} bits for committees of ${members.length}`);
  return set.map((position) => voteOf(members[position], data));
}

/**
 * All votes of a signed block, with the block's slot as `includedIn`.
 * @param {Block} block
 * @param {Committees} committees
 */
export function votesOfBlock(block, committees) {
  const includedIn = Number(block.message.slot);
  return block.message.body.attestations.flatMap((attestation) => votesOfAttestation(attestation, committees).map((vote) => ({ ...vote, includedIn })));
}
