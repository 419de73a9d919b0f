// One Go node of a committee of four is replaced by Capstan, and put back, by the commands of the manual.
import { LIMITS, noteRefusals } from "../../judge/claims.mjs";
import { ratio } from "../../judge/inclusion.mjs";
import { claimPairs, judgePairs, signaturesSeen } from "../../judge/signatures.mjs";
import { epochOf, firstSlotOf } from "../../lib/beacon-api.mjs";
import { prefixedHex } from "../../lib/hex.mjs";
import { dutyKey, keyOf } from "../../lib/keys.mjs";
import { SLOTS_PER_EPOCH } from "../../lib/layout.mjs";
import { valueAt } from "../../lib/maps.mjs";
import { blocks } from "../../lib/pages.mjs";
import { clusterValidators } from "../../lib/plans.mjs";
import { examples, inPercent, span } from "../../lib/report.mjs";
import { Tail } from "../../lib/tail.mjs";
import { inWindow } from "../../lib/window.mjs";
import { dataOf } from "../../network/evidence/votes.mjs";
import { listenerLog, startListener } from "../../network/setup/testkit.mjs";
import { absenceAround, signedBy } from "./judge.mjs";
import { Terminal } from "./terminal.mjs";
/** @import { SlotDuty, Window } from "../../lib/types.mjs" */
/** @import { Network } from "../../network/network.mjs" */
/** @import { Line } from "./judge.mjs" */

const PAGE = "SWITCHING.md";
const MOVER = 4;
/** Each program attests for so many slots, at least. */
const WORKING_SLOTS = 16;
/** From a start until a node has met its peers. */
const MEETING_SLOTS = 6;
const SETTLING_SLOTS = 2;
/** The page's "up to two epochs". */
const LONGEST_WAIT_EPOCHS = 2;
/** Of the attestations that are due while a program works, so many must it have signed, and handed in itself. */
const OWN_SHARE = 0.9;

/**
 * Up to the start of Capstan. Returns the slot in which the Go node was stopped.
 * @param {Network} net
 * @param {Terminal} terminal
 * @param {number} until the Go node works at least up to this slot
 */
async function moveOver(net, terminal, until) {
  const [prepare, check, stop, start] = blocks(PAGE, "Moving from the Go node");
  await terminal.type(prepare);
  const { stdout } = await terminal.type(check, { mayFail: true });
  const failed = stdout.split("\n").filter((line) => line.startsWith("FAILED"));
  const isGood = net.report.check("doctor fails nothing but the ports that the Go node holds", failed.length > 0 && failed.every((line) => /^FAILED +\S+( \S+)? port\b/.test(line)), failed.map((line) => line.split(/ {2,}/)[1]).join(", "));
  const [count, shares] = [clusterValidators(net.plan).length, /^\S+ +shares +.*/m.exec(stdout)?.[0] ?? "no line on shares"];
  net.report.check("it says that all shares would sign", shares.startsWith("ok") && shares.includes(`${count} of ${count} shares would sign`), shares);
  if (!isGood) throw new Error(`the page says not to go on:\n${stdout}`);
  await net.reach(Math.max(until, net.slot));
  await terminal.type(stop);
  const stopped = net.slot;
  await terminal.type(start);
  return stopped;
}

/**
 * Up to the start of the Go node. Returns the slots in which Capstan was stopped and the Go node started.
 * @param {Network} net
 * @param {Terminal} terminal
 */
async function goBack(net, terminal) {
  const [stop, wait, start] = blocks(PAGE, "Going back to the Go node");
  await terminal.type(stop);
  const [stopped, { target }] = [net.slot, terminal.variables];
  net.report.check("the command reads the last epoch that Capstan has attested in", target === String(epochOf(stopped)), `${target}, in epoch ${epochOf(stopped)}`);
  await terminal.type(wait);
  await terminal.type(start);
  return { stopped, started: net.slot };
}

/**
 * Everything that the mover's shares signed: its partial signatures on the wire, and the attestations that it handed in.
 * @param {Network} net
 */
async function readSigned({ evidence, layout }) {
  const [{ ssz }, { connect }, { Signer }] = await Promise.all([import("@lodestar/types"), import("../../network/helper/client.mjs"), import("../../network/helper/signer.mjs")]);
  const signer = new Signer((await connect(layout.beaconUrl)).config, []);
  const known = new Map([...evidence.allVotes()].map((vote) => [vote.identity, vote]));
  const roots = new Map([...known].map(([identity, vote]) => [identity, prefixedHex(signer.attestationRoot(ssz.phase0.AttestationData.fromJson(dataOf(vote))))]));
  /** @type {Tail<Line>} */
  const log = new Tail(listenerLog(layout));
  const heard = signedBy(log.read(), MOVER, new Map([...known].map(([identity, { source, target }]) => [valueAt(roots, identity), { source, target }])));
  const handedIn = valueAt(evidence.traffic, MOVER).votes("attester").map((vote) => ({ ...vote, identity: valueAt(roots, vote.identity), operator: MOVER }));
  return { heard, all: { votes: [...heard.votes, ...handedIn], blocks: heard.blocks } };
}

/**
 * @param {Network} net
 * @param {string} program
 * @param {Window} window
 * @param {{ votes: SlotDuty[], duties: SlotDuty[] }} input
 */
function claimAtWork({ evidence, report }, program, window, { votes, duties }) {
  const due = duties.filter(({ slot }) => inWindow(window, slot));
  const heard = new Set(votes.map(dutyKey));
  const [signed, handedIn] = [due.filter((duty) => heard.has(dutyKey(duty))).length, valueAt(evidence.traffic, MOVER).accepted("attester", window).size];
  const isEnough = due.length > 0 && ratio(Math.min(signed, handedIn), due.length) >= OWN_SHARE;
  report.check(`${program} signs ${inPercent(OWN_SHARE)} of the attestations, and hands them in`, isEnough, `${span(window)}: ${signed} and ${handedIn} of ${due.length}`);
}

/**
 * @param {Network} net
 * @param {string} claim
 * @param {ReturnType<typeof absenceAround>} absence
 * @param {number} latest the slot by which it must be over
 */
function claimAbsence({ report }, claim, absence, latest) {
  const measured = absence && `it missed ${(absence.slots / SLOTS_PER_EPOCH).toFixed(2)} epochs (${span(absence)}), with ${absence.missed} attestations`;
  report.check(claim, absence !== null && absence.to < latest, measured ?? "one of the programs has signed nothing");
}

/**
 * ssv 2.3's first round lasts 2 s however short the slot is. Where the absent operator would have led, attestations so come too late to be aggregated.
 * @param {Network} net
 * @param {SlotDuty[]} duties
 * @param {Window} whole
 * @param {Window[]} working when all four operators work
 */
function claimCommittee({ evidence, report }, duties, whole, working) {
  /** @type {(claim: string, windows: Window[], isDone: (duty: SlotDuty) => boolean) => void} */
  const claimShare = (claim, windows, isDone) => {
    const due = duties.filter(({ slot }) => windows.some((window) => inWindow(window, slot)));
    const missing = due.filter((duty) => !isDone(duty));
    const done = due.length - missing.length;
    report.check(`${inPercent(LIMITS.votes)} of the committee's attestations ${claim}`, due.length > 0 && ratio(done, due.length) >= LIMITS.votes, `${done} of ${due.length}${examples(missing, dutyKey)}`);
  };
  const accepted = evidence.accepted("attester", whole);
  claimShare("reach the beacon node, through both changes", [whole], ({ slot, validator }) => accepted.has(keyOf("attester", slot, validator)));
  claimShare("are in blocks, while all four work", working, (duty) => evidence.included.has(dutyKey(duty)));
}

/**
 * @param {Network} net
 * @param {(net: Network, operator: number) => void} startGoNode
 */
export async function runGoAndBack(net, startGoNode) {
  const { evidence, report } = net;
  const terminal = new Terminal(net, MOVER, () => startGoNode(net, MOVER));
  await startListener(net);
  const from = Math.max(firstSlotOf(net.epoch + 1), net.slot + MEETING_SLOTS);
  report.section(`operator ${MOVER} of four Go nodes moves to Capstan`);
  await net.reach(from);
  const left = await moveOver(net, terminal, from + WORKING_SLOTS);
  const first = firstSlotOf(epochOf(left + MEETING_SLOTS) + 1);
  await net.reach(first + WORKING_SLOTS);

  report.section("and goes back");
  const { stopped, started } = await goBack(net, terminal);
  const last = started + MEETING_SLOTS + WORKING_SLOTS;
  await net.reach(last + SETTLING_SLOTS);

  report.section("what it missed, and what it signed");
  const ours = new Set(clusterValidators(net.plan));
  const { heard, all } = await readSigned(net);
  const seen = { votes: heard.votes, duties: evidence.duties.filter(({ validator }) => ours.has(validator)) };
  const working = { "the Go node": { from, to: left - 1 }, "then Capstan": { from: first, to: stopped - 1 }, "then the Go node again": { from: started + MEETING_SLOTS, to: last } };
  for (const [program, window] of Object.entries(working)) claimAtWork(net, program, window, seen);
  // A slot may have no attester of the committee.
  claimAbsence(net, "on the way there it is absent for the rest of the epoch", absenceAround({ ...seen, stopped: left }), first + MEETING_SLOTS);
  claimAbsence(net, "on the way back for up to two epochs", absenceAround({ ...seen, stopped }), stopped + firstSlotOf(LONGEST_WAIT_EPOCHS));
  claimCommittee(net, seen.duties, { from, to: last }, Object.values(working));

  const { votes, blocks: proposals, findsPlanted } = judgePairs(all);
  const pairs = [...votes.pairs, ...proposals.pairs];
  report.check("the data of every attestation that it signed is known", heard.unexplained.length === 0, `${heard.unexplained.length} unknown roots${examples(heard.unexplained)}`);
  report.check(
    "no slashable pair among all that its shares signed, by both programs; planted ones are found",
    pairs.length === 0 && findsPlanted,
    `${pairs.length} pairs among ${votes.distinct} attestations and ${proposals.distinct} blocks${examples(pairs, ({ second }) => dutyKey(second))}${findsPlanted ? "" : "; a planted one is not found"}`,
  );
  claimPairs(net, signaturesSeen(evidence));
  noteRefusals(net);
}
