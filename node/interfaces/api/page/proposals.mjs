// Past proposals, in words. Everything here is pure.
import { payloadWords } from "./results.mjs";
import { eth } from "./trends.mjs";
import { plain } from "./words.mjs";
/** @import { BlockRow, Duty, RewardedBlock } from "./types.d.ts" */

/** @param {string | null | undefined} wei */
const ofWei = (wei) => (wei == null ? "not known" : eth(Number(wei) / 1e9));

/** @param {string | null | undefined} origin */
const builtBy = (origin) => (origin === "builder" ? ", by a builder" : origin === "local" ? ", built locally" : "");

/** @param {string | undefined} state */
const doubt = (state) => (state === "unchecked" ? ", unchecked" : "");

/** An offer must not read as a payment. @param {string | null | undefined} wei */
const offered = (wei) => (wei == null ? "not known" : `${ofWei(wei)} offered`);

/** The amounts of a missed block were not earned, and must not read as if they were. @param {RewardedBlock} block @returns {BlockRow} */
export function rewardedRow({ slot, validator_index: validator, missed_because: why, reward_gwei: gwei, value_wei: wei, promised_wei: promised, origin, reward_state, received_wei, received_state, payload_loss, missed_payload_wei }) {
  const reward = gwei == null ? "not known" : eth(gwei);
  if (why) return { slot, validator, level: "bad", outcome: `missed: ${plain(why)}`, value: wei == null ? "lost" : `${ofWei(wei)} lost`, reward: gwei == null ? "lost" : `${reward} lost` };
  const value = received_wei == null ? `${offered(wei)}${Number(promised) ? ` + ${ofWei(promised)} promised` : ""}` : `${ofWei(received_wei)}${doubt(received_state)}`;
  const row = { slot, validator, reward: `${reward}${doubt(reward_state)}` };
  if (!payload_loss) return { ...row, level: "none", outcome: `in the chain${builtBy(origin)}`, value };
  const lost = missed_payload_wei == null ? "lost" : `${ofWei(missed_payload_wei)} lost`;
  // a builder pays its bid all the same
  const bid = received_wei == null ? offered(wei) : value;
  return { ...row, level: "bad", isWithoutPayload: true, outcome: payloadWords(payload_loss), value: origin === "builder" ? `${bid}, ${lost}` : lost };
}

// Another operator may have published a block that failed here.
/** A block whose epoch has no rewards yet, by this node's own record. @param {Duty} duty @returns {BlockRow} */
export function recordedRow({ slot, validator_index: validator, outcome, reason, block, included, warnings = [] }) {
  const row = { slot, validator, value: "", reward: "" };
  if (warnings.includes("not_canonical")) return { ...row, level: "bad", outcome: "submitted, but not in the chain" };
  if (block?.payload?.state === "lost") return { ...row, level: "bad", isWithoutPayload: true, outcome: payloadWords(block.payload), reward: "not read yet" };
  if (outcome === "failed" && !included) return { ...row, level: "bad", outcome: `missed: ${plain(reason ?? "not known")}` };
  if (outcome === "running") return { ...row, level: "none", outcome };
  const awaited = block?.payload?.state === "awaited" ? "; its payload is not known yet" : "";
  return { ...row, level: "none", outcome: `${included ? "in the chain" : "submitted"}${builtBy(block?.origin)}${awaited}`, value: offered(block?.value_wei), reward: "not read yet" };
}
