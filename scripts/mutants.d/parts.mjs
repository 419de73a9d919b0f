// What is mutated. The tests are those of the same crate.

/**
 * @typedef {object} Part
 * @property {string} name the crate, in node/NAME
 * @property {string} files a glob within its sources
 * @property {string} [tests] only those with this in their name
 */

/** @type {Part[]} */
export const PARTS = [
  { name: "qbft", files: "**" },
  { name: "vault", files: "**" },
  { name: "duty", files: "**/*check.rs" },
  // Many of its other tests keep real slots, and so fail on a busy machine whatever the mutant is.
  { name: "operator", files: "safety/**", tests: "safety::" },
];
