// Compares the sources one by one, and prints what was found.
import { messageOf } from "../devnet.d/lib/errors.mjs";
import { PAGE } from "./page.mjs";
import { SOURCES } from "./sources.mjs";
/** @import { Clone, Clones } from "./clones.mjs" */
/** @import { Checkout } from "./files.mjs" */
/** @import { Finding } from "./findings.mjs" */
/** @import { Accepted, Revision } from "./page.mjs" */

/** @typedef {{ ours: Checkout, clones: Clones, accepted: Accepted[] }} Context */

const MAX_LISTED = 100;

/**
 * Others wrote much of a line, and must not steer the terminal.
 * @param {string} line
 */
const print = (line) => console.log(line.replace(/\p{Cc}/gu, " "));

/** @param {number} millis */
const dayOf = (millis) => new Date(millis).toISOString().slice(0, 10);

/**
 * @param {number} count
 * @param {string} noun
 */
const counted = (count, noun) => `${count} ${noun}${count === 1 ? "" : "s"}`;

/**
 * Prints the findings that do not agree, and returns how many of them are not accepted.
 * @param {Finding[]} findings
 * @param {Accepted[]} accepted
 */
function printDifferences(findings, accepted) {
  const differing = findings.filter(({ agrees }) => !agrees);
  let count = 0;
  for (const { subject, theirs, ours } of differing) {
    const until = accepted.find((row) => row.subject === subject && row.theirs === theirs && row.ours === ours)?.until;
    const text = `${subject}: theirs ${theirs}; ours ${ours}`;
    if (until && dayOf(Date.now()) <= until) print(`  accepted until ${until}: ${text}`);
    else {
      print(`  DIFFERENT ${text}${until ? ` (accepted only until ${until})` : ""}`);
      count += 1;
    }
  }
  const needless = accepted.filter((row) => !differing.some(({ subject }) => subject === row.subject));
  for (const { subject } of needless) print(`  no longer different: ${subject}. Take its row out of ${PAGE}`);
  return count;
}

/**
 * Prints what has happened since our revision, and returns the number of commits that touch the protocol.
 * @param {Clone} clone
 * @param {string[]} paths
 */
function printNews(clone, paths) {
  const releases = clone.releasesSince();
  if (releases.length > 0) print(`  released since: ${releases.join(", ")}`);
  const commits = clone.commitsSince(paths);
  for (const commit of commits.slice(0, MAX_LISTED)) print(`  to read: ${commit}`);
  if (commits.length > MAX_LISTED) print(`  to read: ${commits.length - MAX_LISTED} more`);
  return commits.length;
}

/**
 * @param {Revision} revision
 * @param {Context} context
 */
function reviewOne({ name, branch, version }, { ours, clones, accepted }) {
  const clone = clones.of(name);
  const { checks, watched, ignored = [] } = SOURCES[name];
  const theirs = clone.head;
  const findings = checks.flatMap((check) => check({ theirs, ours, clone, clones }));
  // A folder that has moved would never show another commit.
  const moved = watched.filter((one) => !theirs.has(one)).map((one) => ({ subject: `path ${one}`, theirs: "absent", ours: "watched", agrees: false }));
  print(`${name}: ${counted(findings.length, "value")} of ${branch} at ${theirs.id.slice(0, 12)} (${dayOf(theirs.time() * 1_000)}); our revision is ${version}`);
  const differences = printDifferences([...findings, ...moved], accepted.filter(({ source }) => source === name));
  const commits = printNews(clone, [...watched, ...ignored.map((one) => `:!${one}`)]);
  return { values: findings.length, differences, commits };
}

/**
 * Returns the exit code.
 * @param {Revision[]} revisions
 * @param {Context} context
 */
export function review(revisions, context) {
  const total = { values: 0, differences: 0, commits: 0 };
  const failed = [];
  for (const revision of revisions) {
    try {
      const { values, differences, commits } = reviewOne(revision, context);
      total.values += values;
      total.differences += differences;
      total.commits += commits;
    } catch (error) {
      print(`${revision.name}: NOT COMPARED: ${messageOf(error)}`);
      failed.push(revision.name);
    }
  }
  const gaps = failed.length > 0 ? `${failed.join(", ")} could not be compared; otherwise ` : "";
  const verdict = total.differences === 0 ? "no difference" : counted(total.differences, "difference");
  print(`The upstreams: ${gaps}${verdict} in ${counted(total.values, "value")}, and ${counted(total.commits, "commit")} to read.`);
  if (total.differences > 0) print(`${PAGE} says what to do about a difference.`);
  if (failed.length > 0) return 2;
  return total.differences > 0 ? 1 : 0;
}
