// Blinded blocks of the beacon nodes' own payloads, before and after Fulu.
// Then a relay in the way: it has nothing, is late, talks nonsense, and in each case the local block wins in time.
import { claimBlocks, claimVotes, noteRefusals, recipientsOf } from "../../judge/claims.mjs";
import { earliest } from "../../judge/latency.mjs";
import { noteLedgers } from "../../judge/ledger-claims.mjs";
import { epochOf, firstSlotOf } from "../../lib/beacon-api.mjs";
import { SLOTS_PER_EPOCH } from "../../lib/layout.mjs";
import { clusterValidators } from "../../lib/plans.mjs";
import { inWindow, windowOf } from "../../lib/window.mjs";
import { readRelayLog, setRelayMode } from "../../network/relay-process.mjs";
import { publicKeyHex } from "../../network/setup/validators.mjs";
import { inTime, judgeRegistrations } from "./judge.mjs";
/** @import { Window } from "../../lib/types.mjs" */
/** @import { Network } from "../../network/network.mjs" */
/** @import { RelayLine } from "../../network/relay-process.mjs" */

/** Fulu begins among these epochs. */
const BLINDED = { first: 1, last: 4 };
export const FORKS = { fulu: 3, boole: 1 };
export const blindedBefore = () => firstSlotOf(BLINDED.last + 1);

const PHASES = /** @type {const} */ ([
  { mode: "none", epochs: [5, 6], claim: "the relay has nothing (204)" },
  { mode: "late", epochs: [7, 8], claim: "the relay is late beyond its budget" },
  { mode: "garbage", epochs: [9, 10], claim: "the relay answers garbage" },
]);
const SETTLING_EPOCHS = 1;

/** @param {Network} net */
export async function runRelay(net) {
  const { report, layout } = net;
  const windows = [];
  for (const { mode, epochs, claim } of PHASES) {
    const window = windowOf(epochs[0], epochs[1]);
    await net.reach(window.from - 1, 0.95);
    await setRelayMode(layout, { mode });
    windows.push({ mode, claim, window });
    await net.reach(window.to);
  }
  await net.reachEndOf(epochOf(net.slot) + SETTLING_EPOCHS);
  const all = { from: windows[0].window.from, to: windows[windows.length - 1].window.to };
  await claimBlinded(net);

  report.section("a relay in the way");
  await net.readLedgers(all);
  const lines = readRelayLog(layout);
  claimRegistrations(net, lines);
  for (const { mode, claim, window } of windows) {
    const asked = claimAsked(net, { lines, mode, claim, window });
    /**
     * @param {number | undefined} _proposer
     * @param {number} slot
     */
    const isCounted = (_proposer, slot) => asked.has(slot);
    claimBlocks(net, window, { isCounted, claim: `${claim}: the local block wins, 98 % of the slots for which it was asked have one` });
    claimInTime(net, { claim, window });
  }
  claimVotes(net, all);
  noteLedgers(net, all);
  noteRefusals(net);
}

/** @param {Network} net */
async function claimBlinded(net) {
  net.report.section("blinded blocks of the beacon nodes' own payloads");
  const window = windowOf(BLINDED.first, BLINDED.last);
  await net.readLedgers(window);
  claimBlocks(net, window, { claim: "98 % of the slots have a block although all are blinded" });
  const proposals = net.evidence.items("proposer", window);
  const blinded = proposals.filter((item) => item.detail.isBlinded).length;
  net.report.check("every proposal was published blinded", proposals.length > 0 && blinded === proposals.length, `${blinded} of ${proposals.length} proposals, by operator and slot`);
  claimVotes(net, window);
  noteLedgers(net, window);
}

/**
 * The relay was really asked in this mode, or the local block would have had nothing to win against: the slots for which it was.
 * @param {Network} net
 * @param {{ lines: RelayLine[], mode: string, claim: string, window: Window }} input
 */
function claimAsked(net, { lines, mode, claim, window }) {
  const askedIn = lines.flatMap((line) => (line.type === "header" && line.mode === mode ? [line.slot] : []));
  const asked = new Set(askedIn.filter((slot) => inWindow(window, slot)));
  const slots = window.to - window.from + 1;
  net.report.check(`${claim}: it was asked`, asked.size >= slots / 2, `for ${asked.size} of ${slots} slots`);
  return asked;
}

/**
 * @param {Network} net
 * @param {{ claim: string, window: Window }} input
 */
function claimInTime(net, { claim, window }) {
  const seen = earliest([...net.evidence.traffic.values()].flatMap((traffic) => traffic.heads));
  const { due, timely, late } = inTime({ window, seen, blocks: net.evidence.blocks, slotStart: (slot) => net.slotStartMicros(slot), slotMicros: net.slotMillis * 1000 });
  net.report.check(
    `${claim}: each block is the head before two thirds of its slot are over`,
    due > 0 && late.length === 0,
    `${timely} of ${due}${late.length > 0 ? `; late ${late.map(({ slot, micros }) => `${slot} after ${Math.round(micros / 1000)} ms`).join(" ")}` : ""}`,
  );
}

/**
 * @param {Network} net
 * @param {RelayLine[]} lines
 */
function claimRegistrations(net, lines) {
  const validators = clusterValidators(net.plan);
  const recipientOf = recipientsOf(net);
  const expected = new Map(validators.map((index) => [publicKeyHex(index), { index, recipient: recipientOf(index) }]));
  const slots = net.slot + 1;
  const { registered, bad, foreign, wrong, missing } = judgeRegistrations({ lines, expected, slots, slotsPerRound: 10 * SLOTS_PER_EPOCH });
  net.report.check(
    "registrations carry signatures that verify under the builder domain of the genesis fork, and the owners' recipients",
    registered > 0 && bad === 0 && foreign === 0 && wrong.length === 0,
    `${registered} validators registered, ${bad} bad signatures, ${foreign} of strangers, ${wrong.length} with another recipient`,
  );
  net.report.check("every validator whose turn came is registered", missing.length === 0, `in ${slots} slots; missing ${missing.slice(0, 8).join(" ") || "none"}`);
}
