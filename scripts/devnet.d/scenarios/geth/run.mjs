// The main job on a real geth: through Fulu, Gloas and Amsterdam the chain finalizes on Capstan's votes, and its blocks carry transactions and blobs.
import { claimVotes, noteRefusals } from "../../judge/claims.mjs";
import { ratio } from "../../judge/inclusion.mjs";
import { noteLedgers } from "../../judge/ledger-claims.mjs";
import { readProposals } from "../../judge/proposals.mjs";
import { claimPairs, signaturesSeen } from "../../judge/signatures.mjs";
import { epochOf, firstSlotOf } from "../../lib/beacon-api.mjs";
import { request } from "../../lib/http.mjs";
import { examples, inPercent, span } from "../../lib/report.mjs";
import { Tail } from "../../lib/tail.mjs";
import { windowOf } from "../../lib/window.mjs";
import { blockAt } from "../../network/geth/payloads.mjs";
import { startScript } from "../../network/setup/consensus.mjs";
/** @import { Layout } from "../../lib/layout.mjs" */
/** @import { Plan, Window } from "../../lib/types.mjs" */
/** @import { Network } from "../../network/network.mjs" */
/** @import { Bid } from "../../judge/proposals.mjs" */

/** The first checkpoint is final when epoch 4 begins: that is the last epoch of Fulu. */
const GLOAS = 5;
const BEFORE = windowOf(2, GLOAS - 1);
const AFTER = windowOf(GLOAS, GLOAS + 2);
/** A checkpoint of Gloas need not include the payload of its own block, so that of the fork's epoch may cover none of Amsterdam. */
const FINAL_AFTER = GLOAS + 1;
const SPARE_EPOCHS = 1;
/** A window has about 20 proposals and 72 votes: two and one may be lost. On a busy machine the pool or the relay may be late for a slot. */
const LIMITS = { blocks: 0.9, laden: 0.75, bids: 0.75, votes: 0.98 };
/** Of each kind of payload, so that a share is never one of nothing. */
const AT_LEAST = 3;

/**
 * Capstan has three quarters of the stake. The helper's blocks get the chain going again if the operators' registry is stale at genesis, but
 * its votes justify nothing.
 * @satisfies {Plan}
 */
export const GETH = {
  name: "geth",
  execution: "geth",
  operators: [1, 2, 3, 4],
  validators: 32,
  helper: { first: 24, last: 31 },
  clusters: [{ account: 5, operators: [1, 2, 3, 4], first: 0, last: 23 }],
  beacons: ["beacon"],
  forks: { fulu: 0, gloas: GLOAS, boole: 1 },
  shardCommitteePeriod: 64,
  asksBuilder: true,
};

/** @param {Layout} layout */
const relayLog = (layout) => layout.path("logs", "relay.jsonl");

/**
 * Starts the relay early: it needs seconds to prove its blob, and the first registrations come at genesis.
 * @param {Network} net
 */
export async function beforeGeth({ layout, processes }) {
  startScript(processes, "relay", ["network/geth/relay.mjs", "--beacon", layout.beaconUrl, "--execution", layout.executionUrl, "--port", String(layout.relayPort), "--out", relayLog(layout)]);
}

/**
 * @param {Network} net
 * @param {string} when
 * @param {{ epoch: number, isAmsterdam: boolean }} wanted
 */
async function claimFinal(net, when, { epoch, isAmsterdam }) {
  const { finalized } = await net.beacon.finality();
  net.report.check(`${when}: the beacon chain has finalized epoch ${epoch}`, finalized >= epoch, `epoch ${finalized} in slot ${net.slot}`);
  const claim = `${when}: geth has finalized the payload of that checkpoint, one of ${isAmsterdam ? "Amsterdam" : "Osaka"}`;
  await net.report.attempt(claim, async () => {
    const { number, timestamp, slotNumber } = await blockAt(net.layout.executionUrl, "finalized");
    const slot = net.slotAt(Number(timestamp) * 1000);
    // the checkpoint's own slot may be empty
    net.report.check(claim, slot > firstSlotOf(epoch - 1) && (slotNumber !== undefined) === isAmsterdam, `block ${Number(number)} of slot ${slot}`);
  });
}

/**
 * Capstan's proposals in the window, as both chains have them.
 * @param {Network} net
 * @param {string} when
 * @param {Window} window
 * @param {Bid[]} bids
 */
async function claimProposals(net, when, window, bids) {
  const { report } = net;
  const { due: slots, landed, local, laden, paid, ofItsFork, offered, won } = await readProposals(net, window, bids);
  /**
   * @param {string} claim
   * @param {number} share
   * @param {number[]} due
   * @param {number[]} good
   */
  const claimShare = (claim, share, due, good) => {
    const missing = due.filter((slot) => !good.includes(slot));
    const count = due.length - missing.length;
    const tooFew = count < AT_LEAST ? `, fewer than ${AT_LEAST}` : "";
    report.check(`${when}: ${share === 1 ? "all" : inPercent(share)} of ${claim}`, count >= AT_LEAST && ratio(count, due.length) >= share, `${span(window)}: ${count} of ${due.length}${tooFew}${examples(missing)}`);
  };
  const isGloas = epochOf(window.from) >= GLOAS;
  claimShare("Capstan's proposals are in the beacon chain, with their payload in geth's", LIMITS.blocks, slots, landed);
  claimShare(`these payloads are of ${isGloas ? "Amsterdam" : "Osaka"}`, 1, landed, ofItsFork);
  claimShare("these payloads pay the cluster's owner, by its balance", 1, landed, paid);
  claimShare("the local payloads carry transactions, and the blobs that their block names", LIMITS.laden, local, laden);
  if (isGloas) return;
  claimShare("the relay's bids are in the chain", LIMITS.bids, offered, won);
  claimShare("the relay's payloads carry transactions, and the blobs that their block names", 1, won, laden);
}

/**
 * Slots in which the beacon node did not say that geth has verified its head; the list grows while the network runs.
 * @param {Network} net
 */
function watchSync(net) {
  /** @type {{ looks: number, unverified: number[] }} */
  const seen = { looks: 0, unverified: [] };
  net.onSlot = async (slot) => {
    /** @type {{ data: { is_syncing: boolean, is_optimistic: boolean, el_offline: boolean } }} */
    const { data } = await request(`${net.layout.beaconUrl}/eth/v1/node/syncing`);
    seen.looks += 1;
    if (data.is_syncing || data.is_optimistic || data.el_offline) seen.unverified.push(slot);
  };
  return seen;
}

/** @param {Network} net */
export async function runGeth(net) {
  const { layout, report } = net;
  startScript(net.processes, "load", ["network/geth/load.mjs", "--execution", layout.executionUrl]);
  report.section("on geth, from Fulu and Osaka to Gloas and Amsterdam");
  await net.reach(BEFORE.from - 1);
  const sync = watchSync(net);
  await net.reach(BEFORE.to, 0.5);
  await claimFinal(net, "before Gloas", { epoch: epochOf(BEFORE.from), isAmsterdam: false });

  // Two more blocks take in the last votes, and tell geth what is final.
  await net.reach(AFTER.to + 2);
  while ((await net.beacon.finality()).finalized < FINAL_AFTER && net.slot < AFTER.to + firstSlotOf(SPARE_EPOCHS)) await net.reach(firstSlotOf(net.epoch + 1) + 1);
  await claimFinal(net, "after Gloas", { epoch: FINAL_AFTER, isAmsterdam: true });

  /** @type {Tail<Bid | { type: "registrations" }>} */
  const log = new Tail(relayLog(layout));
  const bids = log.read().filter((line) => line.type === "bid");
  for (const [when, window] of Object.entries({ "before Gloas": BEFORE, "after Gloas": AFTER })) {
    await claimProposals(net, when, window, bids);
    claimVotes(net, window, { share: LIMITS.votes, claim: `${when}: ${inPercent(LIMITS.votes)} of Capstan's attestations are in blocks` });
  }
  report.check("the beacon node was never behind, optimistic or without geth", sync.looks > 0 && sync.unverified.length === 0, `${sync.unverified.length} of ${sync.looks} slots${examples(sync.unverified)}`);
  claimPairs(net, signaturesSeen(net.evidence));
  const all = { from: BEFORE.from, to: AFTER.to };
  await net.readLedgers(all);
  noteLedgers(net, all);
  noteRefusals(net);
}
