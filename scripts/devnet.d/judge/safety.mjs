// The checks that several scenarios end with: no slashable votes, on the wire or in a signing history.
import { findSlashable } from "./slashing.mjs";
/** @import { Network } from "../network/network.mjs" */

/**
 * Searches every vote that was seen in events, blocks and the proxies' logs.
 * @param {Network} net
 * @param {string} [claim]
 */
export function claimNoSlashableVotes(net, claim = "no slashable pair") {
  const { pairs, distinct } = findSlashable([...net.evidence.allVotes()]);
  net.report.check(claim, distinct > 0 && pairs.length === 0, `${pairs.length} among ${distinct} attestations`);
}

/**
 * Stops the operators, and looks into their signing histories.
 * @param {Network} net
 */
export async function claimHistories(net) {
  const { operators } = net.plan;
  await Promise.all(operators.map((operator) => net.stopOperator(operator)));
  const histories = await Promise.all(operators.map((operator) => net.capstan.showHistory({ dataDir: net.layout.dataDir(operator) })));
  const votes = histories.map(({ shares }) => shares.reduce((sum, share) => sum + share.votes, 0));
  const pairs = histories.reduce((sum, { slashable_pairs: found }) => sum + found, 0);
  net.report.check(
    "no operator's slashing protection database holds a double vote or a surround vote",
    pairs === 0 && votes.every((count) => count > 0),
    `${pairs} pairs; ${operators.map((operator, at) => `operator ${operator}: ${histories[at].shares.length} shares, ${votes[at]} attestations recorded`).join("; ")}`,
  );
}
