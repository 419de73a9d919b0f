// The verdicts on a day, and on all days.
import { eventsOf } from "../../judge/events/log.mjs";
import { epochOf } from "../../lib/beacon-api.mjs";
import { dutyKey } from "../../lib/keys.mjs";
import { valueOrNew } from "../../lib/maps.mjs";
import { examples, inPercent, percent, span } from "../../lib/report.mjs";
import { inWindow, slotsOf } from "../../lib/window.mjs";
import { isOfTheDisk } from "../../network/host.mjs";
import { LEAST_SHARE, accountPossible, judgeReadiness } from "./judge.mjs";
import { OWN_VALIDATORS, joinersOf, lostSlots } from "./schedule.mjs";
/** @import { DutyRow, Window } from "../../lib/types.mjs" */
/** @import { Network } from "../../network/network.mjs" */
/** @import { Fault, Kind } from "../../network/stand-in.mjs" */
/** @import { Sample } from "./judge.mjs" */
/** @import { Host } from "../../network/host.mjs" */
/** @import { Day } from "./schedule.mjs" */

/** @typedef {{ net: Network, faults: Fault[], machines: Host[], samples: Sample[] }} Seen */

/** A vote counts if it was handed in by the end of the next slot. */
export const VOTE_SLOTS = 2;
const MOST_FLAWS_SHOWN = 8;
/** Faults that show only in what they spoil, which is counted. @type {Kind[]} */
const COUNTED = ["finality-refused", "spare-optimistic", "optimistic", "forgotten-fallback", "wrong-date", "failed-writes", "full-disk", "post-refused", "validators-refused", "starved"];

/**
 * Keys of the votes that were handed in in time, and that the beacon node itself told of or has in a block.
 * @param {Network} net
 * @param {Window} window
 */
function votesDone(net, window) {
  const { heard, included } = net.evidence;
  const taken = new Set([...heard.map(dutyKey), ...included.keys()]);
  const inTime = net.evidence.items("attester", window).filter(({ slot, micros }) => micros < net.slotStartMicros(slot + VOTE_SLOTS));
  return new Set(inTime.map(dutyKey).filter((key) => taken.has(key)));
}

/**
 * Votes, readiness, invalid blocks and endings.
 * @param {Seen} seen
 * @param {string} name
 * @param {Window} window
 */
export function claimWindow({ net, faults, machines, samples }, name, window) {
  const { report, evidence } = net;
  const { due, possible, missing, share, isEnough } = accountPossible({ faults, window, duties: evidence.duties, done: votesDone(net, window) });
  const inBlocks = possible.filter((duty) => evidence.included.has(dutyKey(duty))).length;
  const lost = [...new Set(missing.map(({ slot }) => slot))].sort((a, b) => a - b);
  report.check(
    `${name}: the beacon node has ${inPercent(LEAST_SHARE)} of the attestations that were possible`,
    isEnough,
    `${possible.length - missing.length} of ${possible.length} (${percent(share)}), ${inBlocks} in blocks so far, ${due} due${lost.length > 0 ? `; missing in ${lost.length} slots${examples(lost)}` : ""}`,
  );

  const { ready, notReady, either, wrong } = judgeReadiness({ faults, window, operators: net.plan.operators, samples });
  report.check(`${name}: every operator's readiness is right in every slot`, wrong.length === 0, `${wrong.length} wrong; ${ready} had to be ready, ${notReady} not ready, ${either} were down or within a delay`);

  const unverified = machines.flatMap(({ operator, unverified: all }) => all.filter(({ slot }) => inWindow(window, slot)).map((request) => ({ ...request, operator })));
  if (unverified.length > 0 || faults.some(({ kind, from }) => kind.endsWith("optimistic") && inWindow(window, from))) {
    report.check(`${name}: nothing is signed for an unverified head`, unverified.length === 0, `${unverified.length} requests name one${examples(unverified, ({ slot, operator }) => `${slot}/${operator}`)}`);
  }

  const endings = machines.flatMap(({ operator, endings: all }) => all.filter(({ slot }) => inWindow(window, slot)).map((ending) => ({ ...ending, operator })));
  if (endings.length > 0) {
    report.check(`${name}: a process that ends by itself does so with code 1`, endings.every(({ code }) => code === 1), `${endings.length} ended${examples(endings, ({ operator, slot, code }) => `${slot}/${operator}:${code}`)}`);
  }
  return wrong;
}

/**
 * Whether a fault came about as planned, in words; null where the other verdicts show that.
 * @param {Seen} seen
 * @param {Day} day
 * @param {Fault} fault
 * @returns {[boolean, string] | null}
 */
function cameAbout({ net: { evidence }, machines }, day, fault) {
  const { kind, operators, from, to, amount = 0 } = fault;
  if (kind === "thin") {
    const blocks = [...slotsOf(fault)].filter((slot) => evidence.blocks.has(slot));
    return [blocks.length > 0 && !lostSlots([fault]).some((slot) => blocks.includes(slot)), `${blocks.length} blocks in ${to - from + 1} slots`];
  }
  if (kind === "unjustified") {
    const justified = Math.max(...evidence.finality.filter(({ slot }) => inWindow({ from: day.proofFrom, to }, slot)).map((look) => look.justified));
    return [justified >= 0 && justified < epochOf(from), `epoch ${justified} justified in epoch ${epochOf(to)}`];
  }
  if (kind === "clock-ahead") {
    const seats = evidence.syncDutiesOf(from).filter(({ validator }) => validator < OWN_VALIDATORS).length;
    return [seats > 0, `${amount} s, with ${seats} validators in the sync committee`];
  }
  if (!COUNTED.includes(kind)) return null;
  const strikes = machines.filter(({ operator }) => operators.includes(operator)).map((machine) => machine.strikesOf(fault));
  return [strikes.every(Boolean), `${kind} struck ${strikes.join(" and ")} times`];
}

/**
 * The process that had the fault of the disk has written an event since.
 * @param {Network} net
 * @param {Day} day
 * @param {Fault} fault
 */
async function claimEvents(net, day, { operators, to }) {
  const after = { from: to + 1, to: day.to };
  const counts = await Promise.all(operators.map(async (operator) => (await eventsOf(net, operator)).filter(({ time }) => inWindow(after, net.slotAt(Date.parse(time)))).length));
  net.report.check(`${day.name}: the event logs go on`, counts.every(Boolean), `${counts.join(" and ")} events in ${span(after)}`);
}

/**
 * @param {Seen} seen
 * @param {Day} day
 */
export async function claimDay(seen, day) {
  const { net, faults, samples } = seen;
  const { report } = net;
  report.section(`${day.name}: ${span(day)}`);
  for (const fault of day.faults) report.note(`${fault.kind}${fault.operators.length > 0 ? ` at ${fault.operators.join(" and ")}` : ""}: ${span(fault)}`);
  const shown = day.faults.map((fault) => cameAbout(seen, day, fault)).filter((each) => each !== null);
  if (shown.length > 0) report.check(`${day.name}: the faults came about`, shown.every(([isTrue]) => isTrue), shown.map(([, text]) => text).join("; "));

  const wrong = claimWindow(seen, day.name, day);
  /** @type {Map<string, typeof wrong>} */
  const alike = new Map();
  for (const one of wrong) valueOrNew(alike, `${one.operator}/${one.flaw.replaceAll(/\d+/g, "")}`, () => []).push(one);
  for (const flaws of [...alike.values()].slice(0, MOST_FLAWS_SHOWN)) report.note(`operator ${flaws[0].operator} in slots ${flaws.map(({ slot }) => slot).join(" ")}: ${flaws[0].flaw}`);

  const date = day.faults.find(({ kind }) => kind === "wrong-date");
  if (date) {
    const all = OWN_VALIDATORS + joinersOf(faults).filter(({ fault }) => fault.from <= day.to).length;
    const armed = date.operators.map((operator) => samples.find((sample) => sample.operator === operator && sample.slot === date.to)?.before?.validators.ready ?? 0);
    report.check(`${day.name}: the new validator's shares can sign while the date is still wrong`, armed.every((count) => count === all), `${armed.join(" and ")} of ${all} shares`);
  }
  const disk = day.faults.filter(isOfTheDisk).sort((a, b) => a.to - b.to).at(-1);
  if (disk?.kind === "full-disk") await report.attempt(`${day.name}: the event logs go on`, () => claimEvents(net, day, disk));
}

/**
 * Reads the journals of stopped operators, so that nothing comes from their memory: they have every vote after the faults of their disks.
 * @param {Network} net
 * @param {Day} day
 */
export async function claimJournals(net, day) {
  const operators = new Set(day.faults.filter(isOfTheDisk).flatMap((fault) => fault.operators));
  const window = { from: day.proofFrom, to: day.to };
  const due = net.evidence.duties.filter(({ slot, validator }) => inWindow(window, slot) && validator < OWN_VALIDATORS);
  for (const operator of operators) {
    const claim = `${day.name}: the journal of operator ${operator} has the attestations afterwards`;
    await net.report.attempt(claim, async () => {
      const range = ["--from-slot", String(window.from), "--to-slot", String(window.to), "--limit", String(2 * due.length)];
      /** @type {{ duties: DutyRow[] }} */
      const { duties } = await net.capstan.json("duties", "--data-dir", net.layout.dataDir(operator), "--role", "attester", ...range);
      const kept = new Set(duties.map(({ slot, validator_index }) => dutyKey({ slot, validator: validator_index })));
      const found = due.filter((duty) => kept.has(dutyKey(duty))).length;
      net.report.check(claim, found > 0 && found === due.length, `${found} of ${due.length} in ${span(window)}`);
    });
  }
}
