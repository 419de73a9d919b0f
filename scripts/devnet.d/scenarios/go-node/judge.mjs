// What ssv 2.3 says of its peers, in its log and its metrics, and what Capstan says of its blocks: pure judgements.
import { totalOf } from "../../lib/metrics.mjs";
/** @import { Sample } from "../../lib/metrics.mjs" */
/** @import { BlockFault, DutyRow } from "../../lib/types.mjs" */

/**
 * A line of its log; `M` is the message. The other fields are those of "peer scores".
 * @typedef {{ M: string, peer_id?: string, peer_score?: string, connected?: boolean, p4_invalid_message_deliveries?: number, p7_behavior_penalty?: number }} GoLine
 */

/**
 * How many messages were accepted, and how many were ignored and rejected for each reason.
 * @param {Sample[]} samples
 */
export function verdictsIn(samples) {
  const nameOf = (/** @type {string} */ verdict) => `ssv_p2p_message_validations_${verdict}_total`;
  /** @param {string} verdict */
  const byReason = (verdict) => {
    /** @type {Map<string, number>} */
    const counts = new Map();
    for (const { labels, value } of samples.filter(({ name }) => name === nameOf(verdict))) {
      const reason = /discard_reason="([^"]*)"/.exec(labels)?.[1] ?? "no reason";
      counts.set(reason, (counts.get(reason) ?? 0) + value);
    }
    return [...counts].filter(([, count]) => count > 0).map(([reason, count]) => `[${count} ${reason}]`);
  };
  return { accepted: totalOf(samples, nameOf("accepted")), ignored: byReason("ignored"), rejected: byReason("rejected") };
}

/**
 * A peer is good if it never had a penalty or a score below 0, and is connected and has earned a score at the last look. Of one that was never looked
 * at, that is not known.
 * @param {GoLine[]} lines
 * @param {string} peer its id
 */
export function judgePeer(lines, peer) {
  const looks = lines.filter((line) => line.M === "peer scores" && line.peer_id === peer);
  const scores = looks.map((look) => Number(look.peer_score));
  const penalized = looks.filter((look) => look.p4_invalid_message_deliveries !== 0 || look.p7_behavior_penalty !== 0).length;
  const [least, last, isConnected] = [Math.min(...scores), scores.at(-1) ?? Number.NaN, looks.at(-1)?.connected === true];
  return { looks: looks.length, least, last, penalized, isConnected, isGood: isConnected && last > 0 && least >= 0 && penalized === 0 };
}

/**
 * A peer has lost nothing if it is good, was looked at since, and has no lower score than before.
 * @param {GoLine[]} before
 * @param {GoLine[]} since
 * @param {string} peer its id
 */
export function judgeScoreSince(before, since, peer) {
  const [earlier, later] = [judgePeer(before, peer), judgePeer(since, peer)];
  return { ...later, earlier: earlier.last, isKept: later.isGood && later.least >= earlier.last };
}

/**
 * One ledger against the slots in which `leader` proposed a block that pays `stranger`: those whose record does not name it as refused, those
 * that were not signed in round 2, and those with an accusation that nobody has earned.
 * @param {{ rows: DutyRow[], struck: number[], leader: number, stranger: string }} input
 */
export function judgeRefusals({ rows, struck, leader, stranger }) {
  const proposals = rows.filter(({ role }) => role === "proposer");
  /**
   * @param {number} slot
   * @param {BlockFault} fault
   */
  const isEarned = (slot, fault) => struck.includes(slot) && fault.leader === leader && fault.flaw === "fee_recipient" && fault.fee_recipient?.toLowerCase() === stranger;
  /** @param {(row: DutyRow) => boolean | undefined} isRight */
  const lacking = (isRight) => struck.filter((slot) => !proposals.some((row) => row.slot === slot && isRight(row)));
  return {
    unnamed: lacking(({ slot, block }) => block?.faults?.some((fault) => isEarned(slot, fault) && !fault.was_signed)),
    notInSecondRound: lacking(({ outcome, round }) => outcome === "submitted" && round === 2),
    unearned: proposals.filter(({ slot, block }) => block?.faults?.some((fault) => !isEarned(slot, fault))).map(({ slot }) => slot),
  };
}
