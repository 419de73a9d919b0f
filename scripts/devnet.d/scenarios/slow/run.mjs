// One run in slots of twelve seconds with the round timeouts of the public networks. Slow: outside of what runs on every
// change. The ledgers are summed up in words.
import { claimBlocks, claimFinality, claimSync, claimVotes, noteRefusals } from "../../judge/claims.mjs";
import { percentile } from "../../judge/latency.mjs";
import { claimLedgers, claimSelected, selectedIn, noteLedgers } from "../../judge/ledger-claims.mjs";
import { claimBalances } from "../../judge/totals.mjs";
import { SLOTS_PER_EPOCH } from "../../lib/layout.mjs";
import { millis } from "../../lib/report.mjs";
import { windowOf } from "../../lib/window.mjs";
/** @import { Window } from "../../lib/types.mjs" */
/** @import { Network } from "../../network/network.mjs" */

const EPOCHS = { first: 2, last: 6, settling: 2 };
const STATIONS = ["start", "pre_quorum", "data", "proposal", "decided", "post_quorum", "submit_start", "submitted", "included"];

/** @param {Network} net */
export async function runSlow(net) {
  const { report } = net;
  report.section("slots of twelve seconds, round timeouts of the public networks");
  const window = windowOf(EPOCHS.first, EPOCHS.last);
  await net.reachEndOf(EPOCHS.last + EPOCHS.settling);
  await net.readLedgers(window);
  claimFinality(net, { from: EPOCHS.first, to: EPOCHS.last, slotsPerEpoch: SLOTS_PER_EPOCH });
  claimBlocks(net, window);
  claimVotes(net, window);
  claimSync(net, window);
  const selection = await selectedIn(net, window);
  claimSelected(net, window, selection);
  claimLedgers(net, window, selection);
  await claimBalances(net);
  report.section("what the ledgers say");
  noteLedgers(net, window);
  noteStations(net, window);
  noteRefusals(net);
}

/**
 * Median and slowest time of every station since the start of the slot, by role, over all operators.
 * @param {Network} net
 * @param {Window} window
 */
function noteStations(net, window) {
  const rows = net.plan.operators.flatMap((operator) => net.rows(operator, window));
  for (const role of [...new Set(rows.map((row) => row.role))].sort()) {
    const mine = rows.filter((row) => row.role === role && row.outcome === "submitted");
    const told = STATIONS.map((station) => ({ station, times: mine.map((row) => row.micros?.[station]).filter((micros) => micros != null) }));
    const shown = told.filter(({ times }) => times.length > 0).map(({ station, times }) => `${station} ${millis(percentile(times, 0.5))} / ${millis(percentile(times, 1))}`);
    net.report.note(`${role}, ${mine.length} submitted, median / slowest: ${shown.join(", ")}`);
  }
}
