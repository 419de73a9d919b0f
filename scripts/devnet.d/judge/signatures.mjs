// Every vote and every block that any operator gave to a beacon node, whole and as often as it was given, whatever was answered.
/** @import { Evidence } from "../network/evidence/evidence.mjs" */
/** @import { Vote } from "../network/evidence/votes.mjs" */

/**
 * A vote or a block, the time at which it was sent, and the operator that gave it.
 * @typedef {{ slot: number, validator: number, micros: number, operator: number }} Given
 */

/** @typedef {{ votes: (Vote & Given)[], blocks: ({ identity: string } & Given)[] }} Signed */

/**
 * @param {Pick<Evidence, "traffic">} evidence
 * @returns {Signed}
 */
export function signaturesSeen({ traffic }) {
  const all = [...traffic];
  const proposals = all.flatMap(([operator, { requests }]) => requests.filter(({ role }) => role === "proposer").map((request) => ({ ...request, operator })));
  return {
    votes: all.flatMap(([operator, sent]) => sent.votes("attester").map((vote) => ({ ...vote, operator }))),
    blocks: proposals.flatMap(({ operator, micros, items }) => items.map(({ slot, validator, detail: { identity = "" } }) => ({ slot, validator, identity, micros, operator }))),
  };
}
