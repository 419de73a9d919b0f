// What Anchor 1.5 says of messages and peers, in its log and its metrics: pure judgements.
import { countBy } from "../../lib/maps.mjs";
import { totalOf } from "../../lib/metrics.mjs";
/** @import { Sample } from "../../lib/metrics.mjs" */

/**
 * @param {Sample[]} samples
 * @param {string} name as libp2p calls it, without the endings of a counter
 */
function gossipTotal(samples, name) {
  const pattern = new RegExp(`${name}(_per_topic)?(_total)?$`);
  return samples.reduce((sum, sample) => sum + (pattern.test(sample.name) ? sample.value : 0), 0);
}

/**
 * Anchor 1.5 shows no peer's score. Only a rejected message or a penalty takes one below zero.
 * @param {Sample[]} samples
 */
export function verdictsIn(samples) {
  const accepted = gossipTotal(samples, "_accepted_messages");
  const rejected = gossipTotal(samples, "_rejected_messages");
  const blocked = totalOf(samples, "libp2p_peers_blocked");
  const penalties = samples.filter(({ name, value }) => name.includes("scoring_penalties") && value > 0).map(({ labels, value }) => `${value} ${labels}`);
  const isGood = accepted > 0 && rejected + blocked + penalties.length === 0;
  return { accepted, ignored: gossipTotal(samples, "_ignored_messages"), rejected, blocked, penalties, isGood };
}

/**
 * How often it did not accept a message, by reason and forwarder.
 * @param {string} log
 * @param {(peer: string) => string} nameOfPeer
 */
export function refusalsIn(log, nameOfPeer) {
  const lines = log.split("\n").filter((line) => line.includes("Validation failure"));
  return countBy(lines, (line) => `${/failure[=:] ?(\w+)/.exec(line)?.[1]} from ${nameOfPeer(/peer_id[=:] ?(\w+)/.exec(line)?.[1] ?? "")}`);
}
