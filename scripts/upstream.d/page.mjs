// The two tables of node/UPSTREAMS.md, which are the only record of the revisions and of the accepted differences.
import { SOURCES } from "./sources.mjs";

export const PAGE = "node/UPSTREAMS.md";

/** @typedef {{ name: string, repository: string, branch: string, version: string, commit: string }} Revision */
/** @typedef {{ source: string, subject: string, theirs: string, ours: string, until: string }} Accepted `until` is its last day, in UTC */

/**
 * The cells of each row in the table below a heading.
 * @param {string} text
 * @param {string} heading
 */
function rowsBelow(text, heading) {
  const section = text.split(/^## /m).find((one) => one.split("\n")[0].trim() === heading) ?? "";
  const rows = section.split("\n").filter((line) => line.startsWith("|")).slice(2);
  return rows.map((row) => row.split("|").slice(1, -1).map((cell) => cell.replaceAll("`", "").trim()));
}

/**
 * @param {string[]} row
 * @returns {Revision}
 */
function revisionOf([name, repository, branch, version, commit = ""]) {
  if (!/^[0-9a-f]{12,40}$/.test(commit)) throw new Error(`no commit for ${name} in ${PAGE}: give at least 12 digits`);
  if (!/^[\w-]+\/[\w.-]+$/.test(repository)) throw new Error(`no repository for ${name} in ${PAGE}: write OWNER/NAME`);
  return { name: name.toLowerCase(), repository, branch, version, commit };
}

/**
 * @param {string[]} row
 * @returns {Accepted}
 */
function acceptedOf([source, subject, theirs, ours, until = ""]) {
  if (!/^\d{4}-\d\d-\d\d$/.test(until)) throw new Error(`no last day for "${subject}" in ${PAGE}: write YYYY-MM-DD`);
  return { source: source.toLowerCase(), subject, theirs, ours, until };
}

/** @param {string} text */
export function readPage(text) {
  const revisions = rowsBelow(text, "Revisions").map(revisionOf);
  const listed = revisions.map(({ name }) => name).sort().join(", ");
  const known = Object.keys(SOURCES).sort().join(", ");
  if (listed !== known) throw new Error(`the sources of ${PAGE} are not those of sources.mjs: it needs one row each for ${known}`);
  return { revisions, accepted: rowsBelow(text, "Accepted differences").map(acceptedOf) };
}
