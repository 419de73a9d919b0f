// Of two beacon nodes one has a relay. While that is slow its better bids win all the same, and when it is dead no block is lost.
import { claimBlocks, claimRecipients, claimVotes, noteRefusals, recipientsOf } from "../../judge/claims.mjs";
import { ratio } from "../../judge/inclusion.mjs";
import { earliest, summary } from "../../judge/latency.mjs";
import { leaderOf } from "../../judge/leaders.mjs";
import { noteLedgers } from "../../judge/ledger-claims.mjs";
import { firstSlotOf } from "../../lib/beacon-api.mjs";
import { post } from "../../lib/http.mjs";
import { countBy, valueAt } from "../../lib/maps.mjs";
import { examples, inPercent, millis, percent, span } from "../../lib/report.mjs";
import { slotsOf } from "../../lib/window.mjs";
import { readRelayLog, setRelayMode } from "../../network/relay-process.mjs";
import { changeConfiguration } from "../../network/setup/operators.mjs";
import { LOCAL_WEI, accountBids, blockRequests, firstToAnswer } from "./judge.mjs";
/** @import { Plan, Window } from "../../lib/types.mjs" */
/** @import { Network } from "../../network/network.mjs" */

export const [WITH_RELAY, SPARE] = ["beacon", "beacon-b"];
const OPERATORS = [1, 2, 3, 4];

/** @satisfies {Plan} */
export const BEST_BLOCK = {
  name: "best-block",
  operators: OPERATORS,
  validators: 16,
  helper: null,
  clusters: [{ account: 5, operators: OPERATORS, first: 0, last: 15 }],
  beacons: [WITH_RELAY, SPARE],
  forks: { fulu: 0, boole: 1 },
  shardCommitteePeriod: 64,
  asksBuilder: true,
};

const TAKEN = 0.95;
/** With fewer slots, 95 % would be all. */
const LEAST_BETTER = 20;
/** A twentieth of an ether. */
const MORE = 50_000_000n * LOCAL_WEI;
/** In turn, each with its delay in a slot of 12 s. There are seven, so that each meets every leader. */
const BIDS = [
  { delay: 300, wei: MORE },
  { delay: 600, wei: MORE },
  { delay: 1_500, wei: MORE },
  { delay: 750, wei: MORE },
  { delay: 450, wei: LOCAL_WEI / 2n },
  { delay: 900, wei: MORE },
  { delay: 950, wei: MORE },
];
const PUBLIC_SLOT_MILLIS = 12_000;
const SLOW = { from: firstSlotOf(1) + 2, to: firstSlotOf(1) + 1 + 5 * BIDS.length };

/** What follows, with a relay that answers no request for a bid. The node with the relay is the only one of those that are `alone`. */
const OUTAGES = [
  { name: "the node gives its relay up", alone: [], hangs: false },
  { name: "the node hangs, and is the only one of operator 4", alone: [4], hangs: true },
  { name: "the node gives its relay up, and is everybody's only one", alone: OPERATORS, hangs: false },
  { name: "the node hangs, and is everybody's only one", alone: OPERATORS, hangs: true },
];
/** Each operator leads twice. */
const OUTAGE_SLOTS = 8;
const SETTLING_SLOTS = 2;

/**
 * @param {Network} net
 * @param {number} operator
 * @param {Window} window
 */
const requestsOf = (net, operator, window) => blockRequests(valueAt(net.evidence.traffic, operator).exchanges, window);

/**
 * @param {Network} net
 * @param {Window} window
 */
function noteTimes(net, window) {
  const { p50, max } = summary([...earliest(net.evidence.items("proposer", window))].map(([slot, micros]) => micros - net.slotStartMicros(slot)));
  net.report.note(`slot start to block: median ${millis(p50)}, max ${millis(max)}`);
}

/** @param {Network} net */
function claimBids(net) {
  const { evidence, layout, plan, report } = net;
  const { better, late, worse } = accountBids({ window: SLOW, lines: readRelayLog(layout), blocks: evidence.blocks, slotMicros: net.slotMillis * 1000 });
  const share = ratio(better.taken.length, better.slots.length);
  report.check(
    `the builder's block is taken in ${inPercent(TAKEN)} of the slots in which it came in time and paid more`,
    better.slots.length >= LEAST_BETTER && share >= TAKEN,
    `${better.taken.length} of ${better.slots.length} (${percent(share)})${examples(better.slots.filter((slot) => !better.taken.includes(slot)))}`,
  );
  const overtaken = better.slots.filter((slot) => firstToAnswer(requestsOf(net, leaderOf(plan, slot), SLOW), slot) === SPARE);
  report.check("in most of them the leader had a local block first", ratio(overtaken.length, better.slots.length) > 0.5, `${overtaken.length} of ${better.slots.length}`);
  report.check("no bid is taken that pays less", worse.slots.length > 0 && worse.taken.length === 0, `${worse.taken.length} of ${worse.slots.length}${examples(worse.taken)}`);
  report.note(`${late.taken.length} of ${late.slots.length} late bids were taken`);
  const asked = countBy(plan.operators.flatMap((operator) => requestsOf(net, operator, SLOW).map(({ slot, node }) => `${slot}/${operator}/${node}`)), String);
  const again = [...asked.keys()].filter((key) => valueAt(asked, key) > 1);
  report.check("no operator asks a node twice for a block", asked.size > 0 && again.length === 0, `${again.length} of ${asked.size}${examples(again)}`);
  claimBlocks(net, SLOW, { share: 1, claim: "no block is lost to the slow relay" });
  noteTimes(net, SLOW);
}

/**
 * @param {Network} net
 * @param {number} operator
 */
async function dropSpare({ capstan, layout }, operator) {
  changeConfiguration(layout, operator, (text) => text.replace(`,"${layout.beaconUrlsOf(operator)[1]}"`, ""));
  await capstan.json("reload", "--config", layout.configFile(operator));
}

/**
 * @param {Network} net
 * @param {(typeof OUTAGES)[number]} outage
 * @param {Window} window
 */
async function suffer(net, { name, alone, hangs }, window) {
  const { layout, plan, report } = net;
  report.section(`a dead relay: ${name}`);
  await Promise.all([post(`${layout.beacons[0].url}/devnet/builder`, { hangs }), ...alone.map((operator) => dropSpare(net, operator))]);
  // Early enough for the next change.
  await net.reach(window.to, 0.8);
  const asked = new Set(readRelayLog(layout).flatMap((line) => (line.type === "header" && line.mode === "silent" ? [line.slot] : [])));
  const waited = [...slotsOf(window)].filter((slot) => asked.has(slot));
  const withSpare = plan.operators.filter((operator) => requestsOf(net, operator, window).some(({ node }) => node === SPARE));
  const isAsPlanned = waited.length >= OUTAGE_SLOTS / 2 && alone.every((operator) => !withSpare.includes(operator));
  report.check("the fault is in effect", isAsPlanned, `the relay was asked for ${waited.length} of ${OUTAGE_SLOTS} slots, the spare node by ${withSpare.join(" ") || "nobody"}`);
  claimBlocks(net, window, { share: 1, claim: "no block is lost" });
  noteTimes(net, window);
}

/** @param {Network} net */
export async function runBestBlock(net) {
  const { layout, report } = net;
  report.section(`two beacon nodes, one with a slow relay, ${span(SLOW)}`);
  const owner = recipientsOf(net)(BEST_BLOCK.clusters[0].first);
  for (const slot of slotsOf(SLOW)) {
    await net.reach(slot - 1);
    const { delay, wei } = BIDS[slot % BIDS.length];
    await setRelayMode(layout, { mode: "bid", millis: (delay * net.slotMillis) / PUBLIC_SLOT_MILLIS, wei: String(wei), recipient: owner });
  }
  await net.reach(SLOW.to, 0.8);
  claimBids(net);

  await setRelayMode(layout, { mode: "silent" });
  const all = { ...SLOW };
  for (const outage of OUTAGES) {
    await suffer(net, outage, { from: all.to + 1, to: all.to + OUTAGE_SLOTS });
    all.to += OUTAGE_SLOTS;
  }

  report.section("all along");
  await post(`${layout.beacons[0].url}/devnet/builder`, { hangs: false });
  await net.reach(all.to + SETTLING_SLOTS);
  claimRecipients(net, all, recipientsOf(net));
  claimVotes(net, all);
  await net.readLedgers(all);
  noteLedgers(net, all);
  noteRefusals(net);
}
