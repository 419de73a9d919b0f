// What the answers mean, in words: numbers as people read them, and the judgement of what needs a look. Everything here is pure.
/** @import { Committee, Fact, Finding, Judged, Level, Member, Operator, Peer, Slot, Status } from "./types.d.ts" */

const format = new Intl.NumberFormat("en");

/** An amount or a block. Slots, epochs, operators and validators are written as commands and logs have them. @param {number | null | undefined} number */
export const count = (number) => (number == null ? "unknown" : format.format(number));

/** @param {number} number @param {string} one @param {string} [many] */
export const plural = (number, one, many = `${one}s`) => `${count(number)} ${number === 1 ? one : many}`;

/** `1`, `1 and 2`, `1, 2 and 3`. @param {(string | number)[]} items */
export const list = (items) => (items.length < 2 ? items.join("") : `${items.slice(0, -1).join(", ")} and ${items.at(-1)}`);

/** @param {number[]} ids */
export const operators = (ids) => `operator${ids.length === 1 ? "" : "s"} ${list(ids)}`;

/** @param {number} micros */
export const seconds = (micros) => `${(micros / 1e6).toFixed(micros < 1e7 ? 2 : 0)} s`;

/** A length of time in its one or two largest units. @param {number} length in seconds */
export function span(length) {
  const whole = Math.max(0, Math.round(length));
  if (whole < 120) return `${whole} s`;
  const minutes = Math.round(whole / 60);
  if (minutes < 120) return `${minutes} min`;
  const hours = Math.floor(minutes / 60);
  return hours < 48 ? `${hours} h ${minutes % 60} min` : `${Math.round(hours / 24)} days`;
}

/** Names of the interface as words. @param {string} name */
export const plain = (name) => name.replaceAll("_", " ");

/** Keys and hashes by both ends, wherever they stand in a text. @param {string} text */
export const short = (text) => text.replace(/0x[0-9a-f]{40,}/gi, (hex) => `${hex.slice(0, 8)}…${hex.slice(-4)}`);

/** @param {string} text */
export const sentence = (text) => text.charAt(0).toUpperCase() + text.slice(1);

/** How long a slot takes, from how many went by since the page was opened. @param {number} slots @param {number} millis @returns {number} milliseconds */
export const slotMillis = (slots, millis) => (slots < 4 ? 12_000 : Math.min(12_000, Math.max(2_000, millis / slots)));

// --- Slots

/** The worst first. @type {("failed" | "running" | "submitted")[]} */
const STATES = ["failed", "running", "submitted"];

/** @param {Slot | undefined} slot @returns {"failed" | "running" | "submitted" | "idle"} */
export const slotState = (slot) => STATES.find((state) => slot?.[state]) ?? "idle";

/** @param {Slot | undefined} slot */
export function slotWords(slot) {
  const parts = STATES.flatMap((state) => (slot?.[state] ? `${count(slot[state])} ${state}` : []));
  return parts.join(", ") || "no duty recorded";
}

/** Why duties failed, the most frequent reason first, each with its slots, the newest first. @param {Slot[]} slots */
export function failures(slots) {
  /** @type {Map<string, { reason: string, count: number, slots: number[] }>} */
  const all = new Map();
  for (const { slot, reasons } of slots.toSorted((a, b) => b.slot - a.slot)) {
    for (const [reason, times] of Object.entries(reasons ?? {})) {
      const one = all.get(reason) ?? { reason, count: 0, slots: [] };
      all.set(reason, { reason, count: one.count + times, slots: [...one.slots, slot] });
    }
  }
  return [...all.values()].sort((a, b) => b.count - a.count);
}

/** @param {Slot[]} slots */
export function sum(slots) {
  const total = { submitted: 0, failed: 0, running: 0 };
  for (const slot of slots) for (const state of STATES) total[state] += slot[state];
  return total;
}

// --- Committees

/** Who does not take part: those that were heard least lately. @param {Committee} committee */
function absent({ operators: all, taking_part }) {
  /** @param {Member} one */
  const share = (one) => (one.duties === 0 ? 1 : one.took_part / one.duties);
  // who is nearly always heard may only be a moment late in the newest slot
  const byPresence = all.toSorted((a, b) => +(share(a) > 0.8) - +(share(b) > 0.8) || (a.last_slot ?? -1) - (b.last_slot ?? -1) || share(a) - share(b));
  return byPresence.slice(0, Math.max(0, all.length - taking_part)).map((one) => one.operator);
}

/** @param {Committee} committee @returns {Judged} */
export function judge(committee) {
  const { operators: all, quorum, taking_part: present } = committee;
  if (all.every((one) => one.duties === 0)) return { committee, level: "none", words: "no duties yet", absent: [] };
  const gone = absent(committee);
  const many = `${present} of ${all.length} take part, ${quorum} needed`;
  if (present < quorum) return { committee, level: "bad", words: `no quorum: ${many}`, absent: gone };
  if (present === quorum && gone.length > 0) return { committee, level: "watch", words: `quorum at risk: ${many}`, absent: gone };
  return { committee, level: "good", words: gone.length > 0 ? many : `all ${all.length} take part`, absent: gone };
}

/** @type {Level[]} */
const WORST_FIRST = ["bad", "watch", "good", "none"];

/** @param {{ level: Level }} a @param {{ level: Level }} b */
const worstFirst = (a, b) => WORST_FIRST.indexOf(a.level) - WORST_FIRST.indexOf(b.level);

/** @param {{ level: Level }} one */
export const isWeak = ({ level }) => level === "bad" || level === "watch";

/** @param {Judged} one */
const weakMembers = (one) => one.committee.operators.map(memberWords).filter(isWeak).length;

/** All committees, the worst first. @param {Committee[]} committees */
export const judgeAll = (committees) =>
  committees
    .map(judge)
    .sort((a, b) => worstFirst(a, b) || b.absent.length - a.absent.length || weakMembers(b) - weakMembers(a) || b.committee.validators - a.committee.validators);

/** Twice what a message needs around the world: whoever is that late as a rule has a slow line or beacon node. */
const LATE_MS = 300;

/** @param {Member} member @returns {{ level: Level, words: string }} */
export function memberWords({ duties, took_part, bad_signatures, lateness_ms }) {
  if (duties === 0) return { level: "none", words: "no duties yet" };
  const parts = [took_part === 0 ? "not heard" : `${Math.floor((100 * took_part) / duties)} %`];
  if (lateness_ms != null) parts.push(lateness_ms > LATE_MS ? `late: +${count(lateness_ms)} ms` : lateness_ms > 0 ? `+${count(lateness_ms)} ms` : "first");
  if (bad_signatures > 0) parts.push(plural(bad_signatures, "bad signature"));
  const isPoor = bad_signatures > 0 || (lateness_ms ?? 0) > LATE_MS || took_part < 0.9 * duties;
  return { level: took_part < 0.5 * duties ? "bad" : isPoor ? "watch" : "good", words: parts.join(", ") };
}

/** Every operator over all its committees, the worst first: one that is down is one call, however many committees it is in. @param {Judged[]} judged @param {Record<string, number>} lost gwei by operator */
export function rankOperators(judged, lost = {}) {
  /** @type {Map<number, Operator>} */
  const all = new Map();
  for (const { committee, absent: gone, level: ofCommittee } of judged) {
    for (const member of committee.operators) {
      const { operator, own, lateness_ms: late } = member;
      const one = all.get(operator) ?? { operator, own, level: "none", missing: 0, blocking: 0, duties: 0, took_part: 0, bad_signatures: 0, late: -1, lost: lost[operator] ?? 0 };
      const isGone = gone.includes(operator);
      const level = isGone ? "bad" : memberWords(member).level;
      if (worstFirst({ level }, one) < 0) one.level = level;
      if (isGone) one.missing += 1;
      else if (member.took_part) one.isHeard = true;
      if (isGone && ofCommittee === "bad") one.blocking += 1;
      one.duties += member.duties;
      one.took_part += member.took_part;
      one.bad_signatures += member.bad_signatures;
      one.late = Math.max(one.late, late ?? -1);
      all.set(operator, one);
    }
  }
  return [...all.values()].sort((a, b) => worstFirst(a, b) || b.blocking - a.blocking || b.missing - a.missing || b.lost - a.lost || b.late - a.late);
}

/** What is wrong with an operator, in a word. @param {Operator} one */
export const operatorFault = ({ level, missing, bad_signatures, late }) =>
  level === "none" ? "not known" : level === "good" ? "ok" : missing ? "missing" : bad_signatures ? "bad signatures" : late > LATE_MS ? "late" : "unreliable";

/** Whether the node hears only itself: then the fault is hardly everybody else's. An observer has no own operator. @param {Operator[]} ranked */
export const isAlone = (ranked) => ranked.some((one) => one.own) && ranked.every((one) => one.own === !!one.isHeard);

export const ALONE = "Check this node's network";

/** Who is the problem. @param {Operator[]} ranked @returns {{ level: Level, text: string }} */
export function operatorWords(ranked) {
  const weak = ranked.filter(isWeak);
  const known = ranked.filter(({ level }) => level !== "none").length;
  if (weak.length) return { level: weak[0].level, text: isAlone(ranked) ? ALONE : weak.length > 2 ? `${weak.length} of ${ranked.length} have problems` : `Check ${operators(weak.map((one) => one.operator))}` };
  if (known === 0) return { level: "none", text: "Not known" };
  return known < ranked.length ? { level: "none", text: `${known} ok, ${ranked.length - known} not known` } : { level: "good", text: `All ${known} take part` };
}

// --- Peers

/** Partings that are the peer's fault; the others happen to everybody, as most nodes that are met belong elsewhere. */
const FAULTS = ["bad_score", "flooding"];

/** What is wrong with a peer, or nothing. @param {Peer} peer */
export function peerFault({ state, score, rejected, last_rejection }) {
  const parts = [];
  const [, reason] = state.split("disconnected: ");
  if (FAULTS.includes(reason)) parts.push(`disconnected for ${plain(reason)}`);
  if (rejected) parts.push(`${plural(rejected, "message")} rejected${last_rejection ? `, the last for ${plain(last_rejection)}` : ""}`);
  if ((score ?? 0) < 0 && reason === undefined) parts.push(`score ${count(Math.round(score ?? 0))}`);
  return parts.join("; ");
}

/** @param {Peer[]} peers */
export function peerSummary(peers) {
  const connected = peers.filter((peer) => peer.state === "connected");
  const inbound = connected.filter((peer) => peer.direction === "inbound").length;
  return connected.length === 0 ? "None connected." : `${count(connected.length)} connected: ${inbound} in, ${connected.length - inbound} out.`;
}

// --- Validators

/** States that only somebody's action changes come first. */
export const BAD_STATES = ["share_unusable", "liquidated"];

/** @param {Record<string, number>} byState @returns {[string, number][]} */
export function statesInUse(byState) {
  /** @param {string} state */
  const rank = (state) => (BAD_STATES.includes(state) ? 0 : state === "ready" ? 1 : 2);
  return Object.entries(byState)
    .filter(([, number]) => number > 0)
    .sort(([a], [b]) => rank(a) - rank(b));
}

// --- The chain, the clock and the guards

/** @param {string} name @param {string} text @param {Level} [level] @returns {Fact} */
const fact = (name, text, level = "none") => ({ name, text, level });
/** Shown only on request. @param {string} name @param {string} text @returns {Fact} */
const detail = (name, text) => ({ ...fact(name, text), isDetail: true });
/** A detail unless it is wrong. @param {string} name @param {string} text @param {boolean} isWrong */
const checked = (name, text, isWrong) => (isWrong ? fact(name, text, "watch") : detail(name, text));

/** @param {Status} status @returns {Fact} */
function registryFact({ registry = {}, safety }) {
  const age = safety?.registry?.seconds;
  const { block, blocks_behind: behind = 0 } = registry;
  if (block == null) return fact("Registry", "not read yet");
  const text = `block ${count(block)}${age == null ? "" : `, ${span(age)} old`}${behind > 0 ? `, ${plural(behind, "block")} to go` : ""}`;
  return safety?.registry?.is_too_old ? fact("Registry", `${text}: stale, nothing is signed`, "bad") : fact("Registry", text, "good");
}

/** @param {NonNullable<Status["registry"]>} registry @returns {Fact[]} */
function completenessFacts({ completeness, digest, block }) {
  /** @type {Fact[]} */
  const all = [];
  if (completeness && block != null) {
    const { is_proven: isProven, proven_block: proven, holes, repaired, snapshot, checkpoint } = completeness;
    const soFar = proven == null ? "not verified yet" : `verified up to block ${count(proven)}`;
    if (checkpoint?.finding === "unread") {
      all.push(fact("Event history", `from the checkpoint at block ${count(checkpoint.block)}; ${checkpoint.audited_percent} % audited`));
    } else {
      all.push(fact("Event history", isProven ? "verified complete" : `${soFar}; the rest follows within hours`, isProven ? "good" : "none"));
    }
    if (checkpoint) {
      const isWrong = checkpoint.finding.startsWith("other");
      const verdict = isWrong ? ": wrong, not used" : checkpoint.finding === "same" ? ": confirmed" : "";
      all.push(checked("Checkpoint", `${checkpoint.digest} of block ${count(checkpoint.block)}${verdict}`, isWrong));
    }
    if (holes > 0) {
      const text = `omitted the logs of ${plural(holes, "block")} (recovered): check its log index`;
      all.push(fact("Execution client", text, "watch"));
    }
    if (repaired > 0) all.push(detail("Repaired", `${plural(repaired, "gap")} in the registry`));
    if (snapshot) {
      const isWrong = snapshot.finding.startsWith("other");
      const text = `of block ${count(snapshot.block)}: ${isWrong ? "wrong" : plain(snapshot.finding)}`;
      all.push(checked("Snapshot", text, isWrong));
    }
  }
  if (digest) all.push(detail("Digest", digest));
  return all;
}

/** @param {Status} status @returns {Fact} */
function beaconFact({ beacon = {}, slot, ready }) {
  const { head_slot: head, syncing, optimistic, node } = beacon;
  const name = "Beacon node";
  const of = node ? ` (${node})` : "";
  // another one may serve
  if (syncing) return fact(name, `syncing${head == null ? "" : `, head at slot ${head}`}${of}`, ready ? "watch" : "bad");
  if (optimistic) return fact(name, `optimistic: head not verified by the execution client${of}`, ready ? "watch" : "bad");
  if (head == null) return fact(name, `no head seen yet${of}`);
  const behind = slot - head;
  // the block of the slot that has just begun is not there yet, and now and then one is missed
  return fact(name, `head at slot ${head}${behind > 1 ? `, ${plural(behind, "slot")} behind` : ""}${of}`, behind > 3 ? "watch" : "good");
}

/** Beyond this the ledger notes it. */
const CLOCK_MS = 100;

/** @param {Status} status @returns {Fact} */
function clockFact({ safety }) {
  const ahead = safety?.clock?.ahead_millis;
  const name = "Clock";
  if (ahead == null) return fact(name, "not compared yet");
  const text = ahead === 0 ? "in sync" : `${count(Math.abs(ahead))} ms ${ahead > 0 ? "ahead of" : "behind"} the beacon nodes`;
  const isOff = safety?.clock?.is_off;
  const level = isOff ? "bad" : Math.abs(ahead) > CLOCK_MS ? "watch" : "good";
  return fact(name, level === "good" ? text : `${text}: check that chrony or systemd-timesyncd runs on both`, level);
}

/** @param {NonNullable<Status["safety"]>} safety @returns {Fact[]} */
function guardFacts({ doppelganger, registrations_differ: differences = [], blocks_with_other_fee_recipient: blocks = 0 }) {
  /** @type {Fact[]} */
  const all = differences.map(({ operator, theirs, slot, count: times }) => fact("MEV registrations", `operator ${operator} signs ${theirs} (${plural(times, "time")}, last in slot ${slot})`, "watch"));
  if (doppelganger?.under_observation) {
    const text = `${plural(doppelganger.under_observation, "validator")} waiting, ${count(doppelganger.alive)} seen live`;
    all.push(fact("Doppelganger check", text, "watch"));
  }
  if (blocks > 0) all.push(fact("Fee recipient", `${plural(blocks, "block")} did not pay the owner's address`, "watch"));
  return all;
}

/** @param {string} name @param {Record<string, number>} [counts] @returns {Fact[]} */
function countFacts(name, counts = {}) {
  const all = Object.entries(counts).sort((a, b) => b[1] - a[1]);
  return all.length === 0 ? [] : [detail(name, all.map(([what, number]) => `${plain(what)} ${count(number)}`).join(", "))];
}

/** @param {Status} status @returns {Fact[]} the worst first */
export function facts(status) {
  const { forks = [], safety = {}, registry = {}, duties, standby } = status;
  /** @type {Fact[]} */
  const all = [
    ...forks.map((fork) => fact("Fork", fork.detail, fork.is_urgent ? "bad" : "watch")),
    registryFact(status),
    ...completenessFacts(registry),
    beaconFact(status),
    clockFact(status),
    ...guardFacts(safety),
  ];
  if (standby) all.push(fact("Failover", `${standby.name} is ${standby.is_active ? "active" : "on standby"}`));
  if (duties) {
    const text = `${plural(duties.scheduled, "duty", "duties")}, ${count(duties.submitted)} submitted, ${count(duties.failed)} failed`;
    all.push(detail("Since start", text));
  }
  all.push(...countFacts("Messages rejected", status.refused), ...countFacts("Dropped at limits", status.dropped));
  return [...all.filter(isWeak).sort(worstFirst), ...all.filter((one) => !isWeak(one))];
}

// --- The answer at a glance

/** What deserves a look although the node may be ready. @param {{ status: Status, slots: Slot[], committees: Committee[] }} told @returns {Finding[]} */
export function findings({ status, slots, committees }) {
  /** @type {Finding[]} */
  const all = [];
  const { failed, submitted } = sum(slots);
  if (failed > 0) all.push({ text: `${count(failed)} of ${count(failed + submitted)} duties failed in the last 4 epochs`, place: "duties" });
  const judged = judgeAll(committees);
  const lost = judged.filter((one) => one.level === "bad").length;
  const near = judged.filter((one) => one.level === "watch").length;
  // that is a reason of readiness already, as is whatever is bad below
  if (lost > 0 && status.ready) all.push({ text: `${plural(lost, "committee has", "committees have")} no quorum`, place: "committees" });
  if (near > 0) all.push({ text: `${plural(near, "committee is", "committees are")} one operator away from losing quorum`, place: "committees" });
  if (!lost && !near && rankOperators(judged).some(isWeak)) all.push({ text: "An operator is missing, late or faulty", place: "operators" });
  for (const { name, text, level } of facts(status)) if (level === "watch") all.push({ text: `${name}: ${text}`, place: "chain" });
  // a note may begin with the name of a state
  const notes = (status.notes ?? []).map((note) => sentence(short(note.replace(/^[a-z_]+(?=:)/, plain))));
  return [...all, ...notes.map((text) => ({ text }))];
}
