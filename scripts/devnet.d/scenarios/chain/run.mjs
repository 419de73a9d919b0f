// The chain that lives on Capstan alone: fourteen epochs over both forks, with an exit requested on the contract.
import { claimAnnounced, claimBlocks, claimFinality, claimForkMessages, claimForks, claimFull, claimRecipients, claimSync, claimVotes, noteRefusals, recipientsOf } from "../../judge/claims.mjs";
import { claimExit, requestExit } from "../../judge/exit.mjs";
import { claimLedgers, claimSelected, selectedIn, noteLedgers } from "../../judge/ledger-claims.mjs";
import { judgeWithheld, signedShare } from "../../judge/listening.mjs";
import { claimBalances } from "../../judge/totals.mjs";
import { epochOf, firstSlotOf } from "../../lib/beacon-api.mjs";
import { SLOTS_PER_EPOCH } from "../../lib/layout.mjs";
import { valueAt } from "../../lib/maps.mjs";
import { validatorsOf } from "../../lib/plans.mjs";
import { percent, span } from "../../lib/report.mjs";
import { Tail } from "../../lib/tail.mjs";
import { inWindow, windowOf } from "../../lib/window.mjs";
import { listenerLog, startListener } from "../../network/setup/testkit.mjs";
/** @import { ListenerLine } from "../../judge/listening.mjs" */
/** @import { Window } from "../../lib/types.mjs" */
/** @import { Network } from "../../network/network.mjs" */

/** The epochs that are judged, and those after which their votes and their ledgers are settled. */
export const EPOCHS = { first: 2, last: 13, settling: 2 };
/** The exit is requested when both forks are behind, early enough to end within the run. */
const EXIT = { epoch: 6, validator: 23 };

/**
 * Reads the ledgers of an epoch when two more have passed: its duties have ended and the chain has their blocks.
 * @param {Network} net
 */
function readSettledLedgers(net) {
  net.onSlot = async (slot) => {
    const epoch = epochOf(slot);
    if (slot !== firstSlotOf(epoch) + 1 || epoch < EPOCHS.settling) return;
    await net.readLedgers(windowOf(epoch - EPOCHS.settling));
  };
}

/**
 * Asks these operators in every slot from now on whether they are ready.
 * @param {Network} net
 * @param {number[]} operators
 */
function watchReadiness(net, operators) {
  /** @type {{ operator: number, slot: number, reasons: string[] }[]} */
  const samples = [];
  const before = net.onSlot;
  net.onSlot = async (slot) => {
    await before?.(slot);
    for (const operator of operators) samples.push({ operator, slot, reasons: (await net.status(operator))?.not_ready_because ?? ["no answer"] });
  };
  return samples;
}

/** @param {Network} net */
export async function runChain(net) {
  const { report } = net;
  report.section("the chain that lives on its operators alone");
  const window = windowOf(EPOCHS.first, EPOCHS.last);
  await startListener(net);
  readSettledLedgers(net);
  await net.reach(firstSlotOf(EXIT.epoch), 0.1);
  const exit = await requestExit(net, EXIT.validator);
  const samples = watchReadiness(net, exit.operators);
  await net.reachEndOf(EPOCHS.last);
  exit.stop();
  await net.reachEndOf(EPOCHS.last + EPOCHS.settling);
  await net.readLedgers({ from: firstSlotOf(EPOCHS.last - 1), to: window.to });

  claimFinality(net, { from: EPOCHS.first, to: EPOCHS.last, slotsPerEpoch: SLOTS_PER_EPOCH });
  claimBlocks(net, window);
  claimFull(net, window);
  claimForks(net, window);
  /** @type {Tail<ListenerLine>} */
  const log = new Tail(listenerLog(net.layout));
  const lines = log.read();
  claimForkMessages(net, window, lines);
  claimRecipients(net, window, recipientsOf(net));
  claimAnnounced(net, window, recipientsOf(net));
  claimVotes(net, window);
  claimSync(net, window);
  const selection = await selectedIn(net, window);
  claimSelected(net, window, selection);

  report.section("the ledgers");
  claimLedgers(net, window, selection);
  await claimBalances(net);
  claimDoppelganger(net, window, lines);
  noteLedgers(net, window);
  noteRefusals(net);

  report.section("the exit that was requested on the contract");
  claimExit(net, exit);
  const notReady = samples.filter(({ reasons }) => reasons.length > 0).map(({ operator, slot, reasons }) => `; operator ${operator} in slot ${slot}: ${reasons.join(", ")}`);
  report.check("its operators stay ready", samples.length > 0 && notReady.length === 0, `${notReady.length} of ${samples.length} samples not ready${notReady.slice(0, 4).join("")}`);
}

/** Of the duties that are said to be withheld, those that the listener must have heard others sign; it joins when the first slots pass. */
const HEARD_SHARE = 0.5;
/** Of the later votes, those that the operator must have signed. */
const SIGNED_SHARE = 0.95;

/**
 * The operator that observes withholds its own signatures first and says so: they are missing on the wire. Its clusters do without
 * it. The first quorum that it sees of a validator's cluster ends the observation of that validator.
 * @param {Network} net
 * @param {Window} window
 * @param {ListenerLine[]} lines
 */
function claimDoppelganger(net, window, lines) {
  const { report, plan } = net;
  const { boole = Number.POSITIVE_INFINITY } = plan.forks;
  for (const operator of plan.doppelganger ?? []) {
    const rows = [...valueAt(net.ledgers, operator).values()].filter((row) => row.slot < firstSlotOf(boole));
    const withheld = rows.filter((row) => row.warnings?.includes("under_observation") || row.reason === "doppelganger");
    const { told, heard, sent } = judgeWithheld({ lines, rows: withheld, operator });
    report.check(
      `operator ${operator} observes first: what its ledger calls withheld is not on the wire`,
      told > 0 && heard >= HEARD_SHARE * told && sent.length === 0,
      `${told} duties withheld, up to slot ${Math.max(-1, ...withheld.map((row) => row.slot))}; of ${heard} of them the others' signatures were heard, and its own too in ${sent.length}${sent.length === 0 ? "" : `: ${sent.slice(0, 6).join(" ")}`}`,
    );
    const mine = new Set(validatorsOf(net.plan, operator));
    const duties = net.evidence.duties.filter(({ slot, validator }) => inWindow(window, slot) && mine.has(validator));
    const { due, signed, share } = signedShare({ lines, duties, operator });
    report.check(`and then signs: its signatures of ${percent(SIGNED_SHARE)} of its validators' attestations are heard`, due > 0 && share >= SIGNED_SHARE, `${span(window)}: ${signed} of ${due} (${percent(share)})`);
  }
}
