// What became of a duty in the end, by its record: the chain is the judge. Everything here is pure.
import { count, plain } from "./words.mjs";
/** @import { Duty, Level, PayloadLoss } from "./types.d.ts" */

/** @type {Record<string, string>} */
const ROLES = {
  attester: "attestation",
  aggregator: "aggregate",
  proposer: "block",
  sync_committee: "sync committee message",
  sync_committee_contribution: "sync committee contribution",
  validator_registration: "builder registration",
  voluntary_exit: "voluntary exit",
  payload_attester: "payload attestation",
  proposer_preferences: "proposer preferences",
};

/** The other roles cannot be seen in blocks. */
const SEEN_IN_BLOCKS = ["attester", "proposer", "sync_committee", "voluntary_exit"];

/** Why no block has a duty, where that is not the duty's fault. @type {Record<string, string>} */
const EXCUSES = { no_next_block: "the next slot has no block", not_checked: "not every block was checked", reassigned: "a reorg changed the duty" };

const FLAWS = ["included_late", "wrong_head", "wrong_target"];

/** @type {Record<string, string>} */
const PAYLOAD_CAUSES = {
  payload_refused: "this node's beacon nodes did not take it",
  payload_unconfirmed: "no beacon node confirmed it",
  payload_not_signed: "too few operators signed it",
  payload_passed_over: "published, but the next block passed it over",
  payload_withheld: "the builder withheld it or was late",
};

/** Why the chain has the duty's block without its payload, if it does. @param {Duty} duty */
export const payloadLoss = ({ block }) => (block?.payload?.state === "lost" ? block.payload : undefined);

/** @param {PayloadLoss} loss */
export function payloadWords({ cause, leader }) {
  const ofLeader = `it was ${leader == null ? "the leader" : `operator ${leader}`}'s to publish`;
  return `in the chain without its payload: ${cause === "payload_of_leader" ? ofLeader : (PAYLOAD_CAUSES[cause] ?? plain(cause))}`;
}

/** @param {string} role */
export const roleWords = (role) => ROLES[role] ?? plain(role);

/** Whether a beacon node accepted it, and the chain lacks it all the same. @param {Duty} duty */
export const reachedNoBlock = ({ outcome, warnings = [] }) => outcome === "submitted" && (warnings.includes("not_included") || warnings.includes("not_canonical"));

/** @param {Duty} duty @returns {{ level: Level, words: string }} */
export function resultOf(duty) {
  const { outcome, role, reason, included, warnings = [] } = duty;
  if (reachedNoBlock(duty)) return { level: "bad", words: role === "proposer" ? "submitted, but not in the chain" : "submitted, but in no block" };
  const loss = payloadLoss(duty);
  if (loss) return { level: "bad", words: payloadWords(loss) };
  if (duty.block?.payload?.state === "awaited") return { level: "none", words: "in the chain; its payload is not known yet" };
  if (included) {
    const where = role === "proposer" ? "in the chain" : `in the block of slot ${included.slot}`;
    // another operator may have submitted what failed here
    const remarks = [...warnings.filter((name) => FLAWS.includes(name)).map(plain), ...(outcome === "failed" ? [`although it failed here: ${plain(reason ?? "not known")}`] : [])];
    return { level: remarks.length ? "watch" : "good", words: [where, ...remarks].join(", ") };
  }
  if (outcome === "failed") return { level: "bad", words: `failed: ${plain(reason ?? "not known")}` };
  if (outcome !== "submitted" || !SEEN_IN_BLOCKS.includes(role)) return { level: "none", words: plain(outcome) };
  return { level: "none", words: `submitted; ${warnings.map((name) => EXCUSES[name]).find(Boolean) ?? "not seen in a block yet"}` };
}

/** A validator that was not selected to aggregate had nothing to do. @param {Duty} duty */
export const isReal = ({ outcome }) => outcome !== "not_selected";

/** @param {Duty} duty */
const fate = (duty) => (reachedNoBlock(duty) ? "in no block" : payloadLoss(duty) ? "without payload" : duty.included ? "in the chain" : duty.outcome);

/** Every duty is counted once. @param {Duty[]} duties */
export function tally(duties) {
  const fates = duties.map(fate);
  const parts = ["failed", "in no block", "without payload", "running", "in the chain", "submitted"].map((name) => ({ name, number: fates.filter((one) => one === name).length }));
  return parts.flatMap(({ name, number }) => (number ? `${count(number)} ${name}` : [])).join(", ");
}
