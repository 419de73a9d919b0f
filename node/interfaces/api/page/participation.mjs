// Committees and their operators in order and in words. The node judges them: `state` and `silent` are its verdict, the rest are figures.
// Everything here is pure.
import { count, isWeak, list, operators, plural, worstFirst } from "./words.mjs";
/** @import { Committee, Level, Member, Operator } from "./types.d.ts" */

/** @type {Record<string, Level>} */
const LEVELS = { no_quorum: "bad", never_decides: "bad", not_heard: "bad", needs_everyone: "watch", working: "good" };

/** Known to be dead: it is listed, and alarms nobody. @param {Committee} committee */
export const isExcused = ({ acknowledged, state }) => acknowledged && !["working", "needs_everyone"].includes(state);

/** @param {Committee} committee @returns {Level} */
export const levelOf = (committee) => (isExcused(committee) ? "none" : (LEVELS[committee.state] ?? "none"));

/** The worst first, and of those the largest. @param {Committee[]} committees */
export const inOrder = (committees) =>
  committees.toSorted((a, b) => worstFirst({ level: levelOf(a) }, { level: levelOf(b) }) || b.silent.length - a.silent.length || b.registered_validators - a.registered_validators);

/** @param {Committee} committee @param {Member} member @returns {{ level: Level, words: string }} */
export function memberWords(committee, { operator, duties, took_part, bad_signatures, lateness_ms }) {
  const isSilent = committee.silent.includes(operator);
  const parts = isSilent ? ["silent"] : duties ? [`${Math.floor((100 * took_part) / duties)} %`] : ["no duties yet"];
  if (!isSilent && lateness_ms != null) parts.push(lateness_ms > 0 ? `+${count(lateness_ms)} ms` : "first");
  if (bad_signatures > 0) parts.push(plural(bad_signatures, "bad signature"));
  const level = isExcused(committee) ? "none" : isSilent ? "bad" : bad_signatures ? "watch" : "none";
  return { level, words: parts.join(", ") };
}

/** @param {Operator} one */
const share = ({ duties, took_part }) => (duties ? took_part / duties : 1);

/** Every operator over all its committees, the worst first: one that is down is one call, however many committees it is in. @param {Committee[]} committees @param {Record<string, number>} lost gwei by operator */
export function rankOperators(committees, lost = {}) {
  /** @type {Map<number, Operator>} */
  const all = new Map();
  for (const committee of committees.filter((one) => !isExcused(one))) {
    for (const { operator, own, duties, took_part, bad_signatures, lateness_ms } of committee.operators) {
      const one = all.get(operator) ?? { operator, own, level: "none", missing: 0, blocking: 0, isJudged: false, duties: 0, took_part: 0, bad_signatures: 0, late: -1, lost: lost[operator] ?? 0 };
      all.set(operator, one);
      // what this node does not hear says nothing of the others
      if (committee.state === "not_heard") continue;
      const isSilent = committee.silent.includes(operator);
      one.missing += +isSilent;
      one.blocking += +(isSilent && committee.state === "no_quorum");
      one.isJudged ||= committee.state in LEVELS;
      one.duties += duties;
      one.took_part += took_part;
      one.bad_signatures += bad_signatures;
      one.late = Math.max(one.late, lateness_ms ?? -1);
      one.level = one.blocking ? "bad" : one.missing || one.bad_signatures ? "watch" : "none";
    }
  }
  return [...all.values()].sort((a, b) => worstFirst(a, b) || b.blocking - a.blocking || b.missing - a.missing || b.lost - a.lost || share(a) - share(b) || b.late - a.late);
}

/** @param {Operator} one */
export const operatorFault = ({ missing, bad_signatures }) => (missing ? "silent" : bad_signatures ? "bad signatures" : "");

/** Who is the problem. @param {Committee[]} committees @param {number[]} [blamed] by the causes, which are quicker than the states @returns {{ level: Level, text: string }} */
export function operatorWords(committees, blamed = []) {
  const ranked = rankOperators(committees);
  const weak = ranked.filter(isWeak);
  /** @param {string} state */
  const inState = (state) => committees.filter((one) => one.state === state && !isExcused(one)).length;
  const [deaf, undecided] = [inState("not_heard"), inState("never_decides")];
  if (weak[0]?.level !== "bad" && deaf) return { level: "bad", text: `This node does not hear ${plural(deaf, "committee")}` };
  if (weak[0]?.level !== "bad" && undecided) return { level: "bad", text: `${plural(undecided, "committee decides", "committees decide")} nothing` };
  // the rows below have their names
  const ids = [...new Set([...weak.map((one) => one.operator), ...blamed])].sort((a, b) => a - b);
  if (ids.length) return { level: weak[0]?.level ?? "watch", text: ids.length > 2 ? `${ids.length} of ${ranked.length} have problems` : `Check operator${ids.length > 1 ? "s" : ""} ${list(ids)}` };
  const known = ranked.filter((one) => one.isJudged).length;
  if (known === 0) return { level: "none", text: "Not known" };
  return known < ranked.length ? { level: "none", text: `${known} take part, ${ranked.length - known} not known` } : { level: "good", text: `All ${known} take part` };
}

/** @type {Record<string, string>} */
const COUNTED = { no_quorum: "without a quorum", never_decides: "deciding nothing", not_heard: "not heard by this node", needs_everyone: "at risk", working: "working", idle: "without an active validator" };

/** @param {Committee[]} committees the worst first */
export function summary(committees) {
  /** @type {Map<string, number>} */
  const counts = new Map();
  for (const one of committees) {
    const words = isExcused(one) ? "acknowledged" : (COUNTED[one.state] ?? "not known yet");
    counts.set(words, (counts.get(words) ?? 0) + 1);
  }
  const silent = rankOperators(committees).filter((one) => one.missing);
  const named = silent.slice(0, 5).map(({ operator, missing }) => `${operators([operator])}${missing > 1 ? ` in ${count(missing)}` : ""}`);
  const call = silent.length ? ` Missing: ${named.join(", ")}${silent.length > named.length ? ` and ${silent.length - named.length} more` : ""}.` : "";
  return committees.length ? `${[...counts].map(([words, number]) => `${count(number)} ${words}`).join(", ")}.${call}` : "None yet.";
}
