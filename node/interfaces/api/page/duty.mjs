// What the record of a lost duty says in words: who led, who was missing, who was late. The rules are those of `capstan duty SLOT`.
import { payloadLoss, payloadWords, reachedNoBlock, roleWords } from "./results.mjs";
import { list, operators, plain, plural, seconds } from "./words.mjs";
/** @import { Blame, Duty, Part, Reason, Story, Times } from "./types.d.ts" */

/** How far behind the others is late, in microseconds: what a message needs around the world and back is less. */
const LATE = 150_000;

/** What every operator does for a duty, in order. @type {[Part, string][]} */
export const STEPS = [
  ["pre_signatures", "pre-consensus signature"],
  ["proposals", "proposal"],
  ["prepares", "prepare"],
  ["commits", "commit"],
  ["post_signatures", "partial signature"],
];
const IN_A_ROUND = ["proposals", "prepares", "commits"];

/** Roles with nothing to sign before consensus. */
const WITHOUT_PRE_SIGNATURES = ["attester", "sync_committee"];
const WITH_CONSENSUS = ["attester", "aggregator", "proposer", "sync_committee", "sync_committee_contribution"];

/** The node explains only why duties fail. */
export const NOT_INCLUDED = {
  meaning: "A beacon node accepted the signed duty, but the chain does not have it.",
  advice: "Check when it was submitted. If that was late, its steps show who delayed it. If not, check the beacon node's peers and its head.",
};

export const WITHOUT_PAYLOAD = {
  meaning: "The block is in the chain, but its payload is not. A self-built block then pays no fees; a builder still owes its bid, but not what it only promised.",
  advice: "`capstan duty SLOT` names the cause, who was to publish the payload, and what to do.",
};

/** @param {number} size of the committee */
const quorumOf = (size) => 2 * Math.floor((size - 1) / 3) + 1;

/** When `quorum` operators had been heard. @param {Times} times @param {number} quorum */
const quorumTime = (times, quorum) => Object.values(times).toSorted((a, b) => a - b)[quorum - 1];

/** @param {Duty} duty @param {Part} part @returns {Times} */
const heard = (duty, part) => duty.heard?.[part] ?? {};

/** @param {Duty} duty @param {number} operator */
const wasHeard = (duty, operator) => [...STEPS.map(([part]) => part), /** @type {Part} */ ("round_changes")].some((part) => operator in heard(duty, part)) || Object.values(duty.heard?.other_rounds ?? {}).some((round) => Object.values(round).some((times) => operator in times));

/** @param {Duty} duty */
const reportedRound = (duty) => duty.rounds?.[String(duty.heard?.round)];

/** What the duty waited for in the end; none if that was not the operators. @param {Duty} duty @returns {Part | undefined} */
function stuckAt(duty) {
  const { micros, role } = duty;
  if (duty.outcome === "submitted" || micros.start == null) return undefined;
  if (!WITHOUT_PRE_SIGNATURES.includes(role) && micros.pre_quorum == null) return "pre_signatures";
  if (!WITH_CONSENSUS.includes(role)) return undefined;
  if (micros.decided != null) return micros.post_quorum == null ? "post_signatures" : undefined;
  if (Object.keys(heard(duty, "proposals")).length === 0) return "proposals";
  return quorumTime(heard(duty, "prepares"), quorumOf(duty.operators?.length ?? 0)) === undefined ? "prepares" : "commits";
}

/** Who was not heard at all, and who else lacks the step that the duty waited for. @param {Duty} duty */
function absentees(duty) {
  // a node that has stopped hears nobody
  const all = duty.reason === "node_stopped" ? [] : (duty.operators ?? []);
  const silent = all.filter((operator) => !wasHeard(duty, operator));
  const step = stuckAt(duty);
  const others = all.filter((operator) => {
    if (!step || silent.includes(operator)) return false;
    // only the leader proposes, and in a later round only if a quorum has asked for it
    const couldPropose = (duty.heard?.round ?? 1) <= 1 || Object.keys(heard(duty, "round_changes")).length >= quorumOf(all.length);
    return step === "proposals" ? couldPropose && reportedRound(duty)?.leader === operator : !(operator in heard(duty, step));
  });
  return { silent, others, step };
}

/** Who did not do its part. @param {Duty} duty @returns {string[]} */
export function missing(duty) {
  const { silent, others, step } = absentees(duty);
  const lines = silent.length > 0 ? [`${operators(silent)} ${silent.length === 1 ? "was" : "were"} not heard at all`] : [];
  if (step && others.length > 0) lines.push(`${operators(others)} sent no ${STEPS.find(([part]) => part === step)?.[1]}`);
  return lines;
}

/** Who was late. Who answers to something that came late is not: only the first cause is told. @param {Duty} duty */
function latecomers(duty) {
  /** @type {{ operator: number, words: string }[]} */
  const lines = [];
  if (!duty.operators?.length) return lines;
  const quorum = quorumOf(duty.operators.length);
  let roundEnd = reportedRound(duty)?.end ?? Infinity;
  for (const [part, name] of STEPS) {
    const times = heard(duty, part);
    const end = IN_A_ROUND.includes(part) ? roundEnd : Infinity;
    for (const [operator, time] of Object.entries(times)) {
      const { [operator]: _, ...others } = times;
      const complete = part === "proposals" ? undefined : quorumTime(others, quorum - 1);
      const behind = time - (complete ?? Infinity);
      const what = `${operators([operator])}: its ${name} came`;
      if (behind > LATE) lines.push({ operator: Number(operator), words: `${what} ${seconds(behind)} after the others` });
      else if (time > end) lines.push({ operator: Number(operator), words: `${what} ${seconds(time - end)} after the end of the round` });
    }
    const answeredTo = quorumTime(times, quorum) ?? Math.max(...Object.values(times));
    if (answeredTo > end) roundEnd = Infinity;
  }
  return lines;
}

/** @param {Duty} duty */
export const late = (duty) => latecomers(duty).map(({ words }) => words);

/** Whom a failed duty names. Nobody is missing where it did not wait for the operators, or where this node may be the deaf one. @param {Duty} duty @returns {Blame} */
export function blameOf(duty) {
  const { silent, others, step } = absentees(duty);
  const { own_operator: own, operators: all = [], bad_partial_signatures: bad = [], disagreeing = [] } = duty;
  const hasWaited = step !== undefined && duty.reason !== "node_stopped" && all.length > 0;
  const isAlone = hasWaited && own != null && all.every((operator) => operator === own || silent.includes(operator));
  return {
    hasWaited,
    isAlone,
    missing: hasWaited && !isAlone ? [...silent, ...others] : [],
    late: [...new Set(latecomers(duty).map(({ operator }) => operator))],
    invalid: [...new Set([...bad, ...disagreeing])],
  };
}

/** How long this node waited for each party, by that party's own time. @param {Duty} duty */
export const waits = (duty) => Object.entries(duty.waits ?? {}).map(([party, micros]) => `${party === "cpu" ? "CPU" : plain(party)} ${seconds(micros)}`);

/** Who led the rounds. @param {Duty} duty */
export function led(duty) {
  const rounds = Object.entries(duty.rounds ?? {}).flatMap(([round, { leader }]) => (leader == null ? [] : [`${operators([leader])} (round ${round})`]));
  if (rounds.length > 0) return list(rounds);
  return duty.leader == null ? "" : `${operators([duty.leader])}${duty.round == null ? "" : ` (round ${duty.round})`}`;
}

/** @param {Duty} duty */
function wrong(duty) {
  const lines = [];
  if (duty.bad_partial_signatures?.length) lines.push(`${operators(duty.bad_partial_signatures)}: invalid partial signatures`);
  if (duty.disagreeing?.length) lines.push(`${operators(duty.disagreeing)}: signed different data than this node`);
  return lines;
}

/** @param {Duty[]} alike @param {Record<string, Reason>} reasons @returns {Story} */
function tell(alike, reasons) {
  const duty = alike[0];
  const isInVain = reachedNoBlock(duty);
  const loss = payloadLoss(duty);
  const reason = loss ? WITHOUT_PAYLOAD : isInVain ? NOT_INCLUDED : reasons[duty.reason ?? ""];
  const who = alike.length === 1 ? `validator ${duty.validator_index}` : plural(alike.length, "validator");
  const own = duty.own_operator == null ? "" : `; this node is ${duty.own_operator}`;
  /** @type {[string, string[]][]} */
  const rows = [
    ["What to do", reason ? [reason.advice] : []],
    ["Missing", missing(duty)],
    ["Late", late(duty)],
    ["This node waited for", [waits(duty).join(", ")]],
    ["Invalid", wrong(duty)],
    ["Leader", [led(duty)]],
    ["Beacon node said", [duty.beacon_answer ?? ""]],
    ["Committee", duty.operators?.length ? [`${operators(duty.operators)}${own}`] : []],
    ["Validators", alike.length === 1 ? [] : [alike.map((one) => one.validator_index).join(", ")]],
  ];
  return {
    title: `${roleWords(duty.role)} of ${who}: ${loss ? payloadWords(loss) : isInVain ? "reached no block" : plain(duty.reason ?? "failed")}`,
    meaning: reason?.meaning ?? "",
    rows: rows.map(([name, lines]) => /** @type {[string, string[]]} */ ([name, lines.filter(Boolean)])).filter(([, lines]) => lines.length > 0),
  };
}

// Validators of one committee whose duties went the same way are told of together.
/** The duties of a slot that failed, reached no block or lost their payload. @param {Duty[]} duties @param {Record<string, Reason>} reasons */
export function stories(duties, reasons) {
  /** @type {Map<string, Duty[]>} */
  const groups = new Map();
  for (const duty of duties.filter((one) => one.outcome === "failed" || reachedNoBlock(one) || payloadLoss(one))) {
    const { committee_id, role, reason } = duty;
    const way = JSON.stringify([committee_id, role, reason, tell([{ ...duty, waits: {} }], reasons).rows]);
    groups.set(way, [...(groups.get(way) ?? []), duty]);
  }
  return [...groups.values()].map((alike) => tell(alike, reasons));
}
