// The check that several parts end with: no slashable votes.
import { findSlashable } from "./slashing.mjs";
/** @import { Network } from "../network/network.mjs" */

/**
 * Searches every vote that was seen in events, blocks and the proxies' logs.
 * @param {Network} net
 * @param {string} [claim]
 */
export function claimNoSlashableVotes(net, claim = "no slashable pair") {
  const { pairs, distinct } = findSlashable([...net.evidence.allVotes()]);
  net.report.check(claim, distinct > 0 && pairs.length === 0, `${pairs.length} among ${distinct} votes`);
}
