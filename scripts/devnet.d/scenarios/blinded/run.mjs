// Blinded blocks: the beacon nodes answer with blinded blocks of their own payloads, and take them back signed.
import { claimBlocks, claimVotes, noteRefusals } from "../../judge/claims.mjs";
import { noteLedgers } from "../../judge/ledger-claims.mjs";
import { windowOf } from "../../lib/window.mjs";
/** @import { Network } from "../../network/network.mjs" */

const EPOCHS = { first: 1, last: 4, settling: 1 };

/** @param {Network} net */
export async function runBlinded(net) {
  const { report } = net;
  report.section("blinded blocks of the beacon nodes' own payloads");
  const window = windowOf(EPOCHS.first, EPOCHS.last);
  await net.reachEndOf(EPOCHS.last + EPOCHS.settling);
  await net.readLedgers(window);
  claimBlocks(net, window, { claim: "98 % of the slots have a block although all are blinded" });
  const proposals = net.evidence.items("proposer", window);
  const blinded = proposals.filter((item) => item.detail.isBlinded).length;
  report.check("every proposal was published blinded", proposals.length > 0 && blinded === proposals.length, `${blinded} of ${proposals.length} proposals, by operator and slot`);
  claimVotes(net, window);
  noteLedgers(net, window);
  noteRefusals(net);
}
