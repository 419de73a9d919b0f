// What one operator's shares signed, by the partial signatures on the wire, and how long they signed nothing: pure judgements.
import { WIRE_ROLE } from "../../judge/listening.mjs";
/** @import { Signed } from "../../judge/signatures.mjs" */
/** @import { SlotDuty } from "../../lib/types.mjs" */

/**
 * A line of the listener's log. One that it could not read has none of these.
 * @typedef {{ slot: number, role: number, kind: string, step: string, operators: number[], validators: number[], roots: string[] }} Line
 */

/**
 * The attestations and blocks that `operator` gave its partial signature to, each known by its signing root. A bundle does not say which of its
 * roots is whose, so each counts for all its validators: the committee must have no member in the sync committee. A root that `epochsOf` lacks
 * could surround any other, and its slot is `unexplained`.
 * @param {Line[]} lines
 * @param {number} operator
 * @param {Map<string, { source: number, target: number }>} epochsOf by signing root
 */
export function signedBy(lines, operator, epochsOf) {
  /** @type {Signed & { unexplained: number[] }} */
  const signed = { votes: [], blocks: [], unexplained: [] };
  for (const { slot, role, kind, step, operators, validators, roots } of lines) {
    if (kind !== "partial_signatures" || step !== "PostConsensus" || !operators.includes(operator)) continue;
    for (const identity of roots) {
      const each = validators.map((validator) => ({ slot, validator, identity, operator, micros: 0 }));
      const epochs = epochsOf.get(identity);
      if (role === WIRE_ROLE.proposer) signed.blocks.push(...each);
      else if (role !== WIRE_ROLE.committee) continue;
      else if (epochs) signed.votes.push(...each.map((vote) => ({ ...vote, ...epochs })));
      else signed.unexplained.push(slot);
    }
  }
  return signed;
}

/**
 * The slots between the last attestation of a program that was stopped in slot `stopped` and the first of the next one, and the duties in them.
 * Null if either has signed none.
 * @param {{ votes: SlotDuty[], duties: SlotDuty[], stopped: number }} input
 */
export function absenceAround({ votes, duties, stopped }) {
  const slots = votes.map(({ slot }) => slot);
  const [last, first] = [Math.max(...slots.filter((slot) => slot <= stopped)), Math.min(...slots.filter((slot) => slot > stopped))];
  if (!Number.isFinite(last) || !Number.isFinite(first)) return null;
  return { from: last + 1, to: first - 1, slots: first - last - 1, missed: duties.filter(({ slot }) => slot > last && slot < first).length };
}
