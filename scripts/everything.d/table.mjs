// The table of one revision.
import { short } from "./revision.mjs";
/** @import { Standing } from "./journal.mjs" */

/** @param {number} seconds */
export const duration = (seconds) => (seconds < 120 ? `${seconds} s` : `${Math.round(seconds / 60)} min`);

/** @param {Standing} standing */
function rowOf({ name, result, failures, last }) {
  const entry = result ?? last;
  const outcome = !entry ? "not run" : entry.outcome === "started" ? "unfinished" : entry.outcome;
  const before = failures.length === 0 ? "" : ` (failed ${failures.length === 1 ? "once" : `${failures.length} times`} before)`;
  return [name, outcome + before, entry?.seconds === undefined ? "" : duration(entry.seconds), entry?.line ?? ""];
}

/**
 * The logs that someone may want to read, and what steps say that they left out.
 * @param {Standing} standing
 */
function notesOf({ name, result, failures }) {
  const failed = result?.outcome === "failed" ? [...failures, result] : failures;
  return [...failed.map(({ log }) => `${name} failed: ${log}`), ...(result?.gaps ?? []).map((gap) => `${name} left out: ${gap}`)];
}

/**
 * @param {string} revision
 * @param {Standing[]} standings of the steps that were asked for
 * @param {number} others how many were not
 */
export function formatTable(revision, standings, others) {
  const [commit, modifications] = short(revision).split("+");
  const title = modifications ? `a modified tree (${modifications}), not commit ${commit}` : `commit ${commit}`;
  const rows = [["step", "result", "time", "closing line"], ...standings.map(rowOf)];
  const width = (/** @type {number} */ column) => Math.max(...rows.map((row) => row[column].length));
  const lines = rows.map(([name, outcome, time, line]) => `${name.padEnd(width(0))}  ${outcome.padEnd(width(1))}  ${time.padStart(width(2))}  ${line}`.trimEnd());

  const count = (/** @type {string} */ outcome) => standings.filter(({ result }) => result?.outcome === outcome).length;
  const without = standings.filter(({ result }) => !result).map(({ name }) => name);
  const partly = standings.filter(({ result }) => result?.gaps?.length).map(({ name }) => name);
  const sum = [`${count("passed")} passed, ${count("failed")} failed`];
  if (without.length > 0) sum.push(`${without.length} did not run: ${without.join(", ")}`);
  if (partly.length > 0) sum.push(`with checks left out: ${partly.join(", ")}`);
  if (others > 0) sum.push(`${others} not asked for`);
  const notes = standings.flatMap(notesOf);
  return ["", `Results of ${title}; logs in .everything/logs/${short(revision)}`, ...lines, ...(notes.length > 0 ? ["", ...notes] : []), "", sum.join("; ")];
}
