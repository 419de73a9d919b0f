// The ways to compare. Each gives one finding for each value, and none lets a value that was not found agree.
import { messageOf } from "../devnet.d/lib/errors.mjs";
/** @import { Clone, Clones, Commit } from "./clones.mjs" */
/** @import { Checkout } from "./files.mjs" */

/** @typedef {{ subject: string, theirs: string, ours: string, agrees: boolean }} Finding */
/** @typedef {{ theirs: Commit, ours: Checkout, clone: Clone, clones: Clones }} Sides `theirs` is the newest commit of `clone` */
/** @typedef {(sides: Sides) => Finding[]} Check */

/**
 * @template T
 * @param {() => T} read
 * @returns {{ value?: T, text: string }}
 */
function attempt(read) {
  try {
    const value = read();
    return { value, text: Array.isArray(value) ? `${value.length} found` : String(value) };
  } catch (error) {
    return { text: `not found (${messageOf(error)})` };
  }
}

/**
 * One value that both sides have.
 * @param {string} subject
 * @param {() => string | number} readTheirs
 * @param {() => string | number} readOurs
 * @returns {Finding}
 */
export function equal(subject, readTheirs, readOurs) {
  const theirs = attempt(readTheirs);
  const ours = attempt(readOurs);
  return { subject, theirs: theirs.text, ours: ours.text, agrees: theirs.value !== undefined && theirs.value === ours.value };
}

/**
 * Two lists. `needed` says whose items the other side must have.
 * @param {string} subject
 * @param {() => string[]} readTheirs
 * @param {() => string[]} readOurs
 * @param {{ needed?: "theirs" | "ours" | "both", lacking?: string }} [options] `lacking` is the word for an item that we lack
 * @returns {Finding[]}
 */
export function lists(subject, readTheirs, readOurs, { needed = "both", lacking = "absent" } = {}) {
  const theirs = attempt(readTheirs);
  const ours = attempt(readOurs);
  if (!theirs.value || !ours.value) return [{ subject: `${subject}s`, theirs: theirs.text, ours: ours.text, agrees: false }];
  const theirItems = new Set(theirs.value);
  const ourItems = new Set(ours.value);
  const items = { theirs: theirItems, ours: ourItems, both: theirItems.union(ourItems) }[needed];
  return [...items].map((item) => ({
    subject: `${subject} ${item.replace(/^(enr:.{16}).+/, "$1")}`,
    theirs: theirItems.has(item) ? "present" : "absent",
    ours: ourItems.has(item) ? "present" : lacking,
    agrees: theirItems.has(item) && ourItems.has(item),
  }));
}

/**
 * A list of which Capstan has no copy. The one at our revision stands for ours, so somebody must read each change.
 * @param {string} subject
 * @param {Clone} clone
 * @param {(commit: Commit) => string[]} read
 */
export const unchanged = (subject, clone, read) => lists(subject, () => read(clone.head), () => read(clone.agreed), { lacking: "not in our revision" });
