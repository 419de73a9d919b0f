// The status's registry, clock, forks, guards and disks, in words. Everything here is pure.
import { levelAmong } from "./causes.mjs";
import { bytes, clock, count, day, isWeak, operators, plain, plural, sentence, span, worstFirst } from "./words.mjs";
/** @import { Disk, Fact, Finding, Level, NextFork, Status } from "./types.d.ts" */

const WRONG_FINDINGS = new Set(["other_block", "other_state"]);

/** @param {string} name @param {string} text @param {Level} [level] @returns {Fact} */
const fact = (name, text, level = "none") => ({ name, text, level });
/** Shown only on request. @param {string} name @param {string} text @returns {Fact} */
const detail = (name, text) => ({ ...fact(name, text), isDetail: true });
/** A count of the past that deserves a look, although it is no cause now. @param {string} name @param {string} text @returns {Fact} */
const finding = (name, text) => ({ ...fact(name, text, "watch"), isFinding: true });
/** A detail unless it is wrong. @param {string} name @param {string} text @param {boolean} isWrong */
const checked = (name, text, isWrong) => (isWrong ? fact(name, text, "watch") : detail(name, text));

/** @param {Status} status @param {number} since @returns {Fact} */
function registryFact({ registry = {}, safety }, since) {
  const age = safety?.registry?.seconds;
  const { block, blocks_behind: behind = 0 } = registry;
  if (block == null) return fact("Registry", "not read yet");
  const text = `block ${count(block)}${age == null ? "" : `, ${span(age + since)} old`}${behind > 0 ? `, ${plural(behind, "block")} to go` : ""}`;
  return safety?.registry?.is_too_old ? fact("Registry", `${text}: stale, nothing is signed`, "bad") : fact("Registry", text, "good");
}

/** Why the rest of the history is not verified, by the audit's state. */
const AUDIT_STOPPED = new Map([
  ["off", "the audit is off"],
  ["unasked", "the audit does not run unasked on a hosted client"],
  ["no_history", "no client has the old blocks"],
]);

/** @param {NonNullable<Status["registry"]>} registry @returns {Fact[]} */
function completenessFacts({ completeness, digest, block }) {
  /** @type {Fact[]} */
  const all = [];
  if (completeness && block != null) {
    const { is_proven: isProven, proven_block: proven, holes, repaired, snapshot, checkpoint } = completeness;
    const soFar = proven == null ? "not verified yet" : `verified up to block ${count(proven)}`;
    const stopped = AUDIT_STOPPED.get(completeness.audit?.state ?? "");
    if (checkpoint?.finding === "unread") {
      all.push(fact("Contract history", `from the registry checkpoint at block ${count(checkpoint.block)}; ${checkpoint.audited_percent} % audited`));
      const { proven_shares: signing = 0, waiting_shares: waiting = 0 } = checkpoint;
      if (signing + waiting > 0) {
        all.push(checked("Shares", `${count(signing)} proven, ${count(waiting)} waiting for a proof`, waiting > 0));
      }
    } else {
      all.push(fact("Contract history", isProven ? "verified complete" : `${soFar}; ${stopped ?? "the rest follows in the background"}`, isProven ? "good" : "none"));
    }
    if (checkpoint) {
      const isWrong = WRONG_FINDINGS.has(checkpoint.finding);
      const verdict = isWrong ? ": wrong, not used" : checkpoint.finding === "same" ? ": confirmed" : "";
      all.push(checked("Registry checkpoint", `${checkpoint.digest} of block ${count(checkpoint.block)}${verdict}`, isWrong));
    }
    if (holes > 0) {
      const text = `omitted the logs of ${plural(holes, "block")} (recovered): check its log index`;
      all.push(finding("Execution client", text));
    }
    if (repaired > 0) all.push(detail("Repaired", `${plural(repaired, "gap")} in the registry`));
    if (snapshot) {
      const isWrong = WRONG_FINDINGS.has(snapshot.finding);
      const text = `of block ${count(snapshot.block)}: ${isWrong ? "wrong" : plain(snapshot.finding)}`;
      all.push(checked("Snapshot", text, isWrong));
    }
  }
  if (digest) all.push(detail("Digest", digest));
  return all;
}

/** @param {Status} status @returns {Fact} */
function executionFact(status) {
  const { client, head_block: head } = status.registry ?? {};
  const text = `${client ?? "none in use"}${head == null ? "" : `, head at block ${count(head)}`}`;
  return fact("Execution client", text, levelAmong(status, ({ fault }) => fault === "execution_client"));
}

/** @param {Status} status @returns {Fact} */
function clockFact(status) {
  const ahead = status.safety?.clock?.ahead_millis;
  const text = ahead == null ? "not compared yet" : ahead === 0 ? "in sync" : `${count(Math.abs(ahead))} ms ${ahead > 0 ? "ahead of" : "behind"} the beacon nodes`;
  return fact("Clock", text, levelAmong(status, ({ code }) => code.startsWith("clock_")));
}

/** @param {Status} status @returns {Fact[]} */
function machineFacts(status) {
  const { signer, standby } = status;
  /** @param {string} party */
  const of = (party) => levelAmong(status, ({ fault }) => fault === party);
  return [
    ...(signer ? [fact("Signer", `${signer.address}: ${signer.problem ?? (signer.is_up ? "up" : "down")}`, of("signer"))] : []),
    ...(standby ? [fact("Failover", `${standby.name} is ${standby.is_active ? "active" : "on standby"}`, of("etcd"))] : []),
  ];
}

/** @param {NonNullable<Status["safety"]>} safety @returns {Fact[]} */
function guardFacts({ doppelganger, registrations_differ: differences = [], blocks_with_other_fee_recipient: blocks = 0 }) {
  /** @type {Fact[]} */
  const all = differences.map(({ operator, theirs, slot, count: times }) => finding("MEV registrations", `${operators([operator])} signs ${theirs} (${plural(times, "time")}, last in slot ${slot})`));
  if (doppelganger?.under_observation) {
    const text = `${plural(doppelganger.under_observation, "validator")} waiting, ${count(doppelganger.alive)} seen live`;
    all.push(fact("Doppelganger check", text, "watch"));
  }
  if (blocks > 0) all.push(finding("Fee recipient", `${plural(blocks, "block")} did not pay the owner's address`));
  return all;
}

const DAY = 86_400;

/** @param {string} name @param {NextFork | null} fork @param {number} now in seconds since 1970 @returns {Fact} */
function nextForkFact(name, fork, now) {
  if (!fork) return fact(name, "none is scheduled");
  const left = fork.begins_at - now;
  const millis = fork.begins_at * 1000;
  // whole days, as `capstan status` counts them
  const when = left <= 0 ? "has begun" : `in ${left < 2 * DAY ? span(left) : plural(Math.floor(left / DAY), "day")}`;
  const text = `${sentence(fork.name)} ${when}, on ${day(millis)} ${new Date(millis).getFullYear()} at ${clock(millis)} (epoch ${fork.epoch})`;
  return fork.lacking.length ? { ...finding(name, text), lacks: fork.lacking.map((one) => `Lacking: ${one.sentence}`) } : fact(name, text);
}

/** The time left counts from the node's slot, since the reader's clock may be wrong. @param {Status} status @param {number} since @returns {Fact[]} */
function nextForkFacts({ next_forks: next, genesis_time: genesis = 0, slot, slot_millis: millis = 0 }, since) {
  if (!next) return [fact("Next forks", "not known yet")];
  const now = genesis + (slot * millis) / 1000 + since;
  return [nextForkFact("Next fork of Ethereum", next.ethereum, now), nextForkFact("Next fork of SSV", next.ssv, now)];
}

/** @param {string} name @param {Record<string, number>} [counts] @returns {Fact[]} */
function countFacts(name, counts = {}) {
  const all = Object.entries(counts).sort((a, b) => b[1] - a[1]);
  return all.length === 0 ? [] : [detail(name, all.map(([what, number]) => `${plain(what)} ${count(number)}`).join(", "))];
}

/** @param {Status} status @param {number} [since] its age in seconds @returns {Fact[]} the worst first */
export function facts(status, since = 0) {
  const { forks = [], safety = {}, registry = {}, duties } = status;
  /** @type {Fact[]} */
  const all = [
    ...forks.map((fork) => fact("Fork", fork.detail, fork.is_urgent ? "bad" : "watch")),
    registryFact(status, since),
    ...completenessFacts(registry),
    executionFact(status),
    clockFact(status),
    ...machineFacts(status),
    ...guardFacts(safety),
    ...nextForkFacts(status, since),
  ];
  if (status.operator_names?.problem) all.push(finding("Names", status.operator_names.problem));
  if (duties) {
    const text = `${plural(duties.scheduled, "duty", "duties")}, ${count(duties.submitted)} submitted, ${count(duties.failed)} failed`;
    all.push(detail("Since start", text));
  }
  all.push(...countFacts("Messages rejected", status.refused), ...countFacts("Dropped at limits", status.dropped));
  return [...all.filter(isWeak).sort(worstFirst), ...all.filter((one) => !isWeak(one))];
}

/** @param {Fact} one @returns {Finding} */
const findingOf = ({ name, text, lacks }) => ({ text: `${name}: ${text}${lacks ? `; ${plural(lacks.length, "thing is", "things are")} lacking` : ""}`, place: "chain" });

/** @param {Status} status */
export const factFindings = (status) => facts(status).filter((one) => one.isFinding).map(findingOf);

/** `used` is from 0 to 1, and null if it is not known. @param {Disk} disk @returns {Fact & { used: number | null }} */
export function diskFact({ holds, path, free_bytes: free, total_bytes: total, is_low, is_full }) {
  const name = holds === "history" ? "Disk (slashing protection)" : "Disk";
  if (free == null || !total) return { ...fact(name, `free space not known (${path})`), used: null };
  const text = `${is_full ? "full: " : is_low ? "low: " : ""}${bytes(free)} free of ${bytes(total)} (${path})`;
  return { ...fact(name, text, is_full ? "bad" : is_low ? "watch" : "good"), used: 1 - free / total };
}
