// What is mutated. The tests are those of the same crate.

/**
 * @typedef {object} Part
 * @property {string} name the crate
 * @property {string} folder its place in the repository
 * @property {string} files a glob within its sources
 * @property {string} [tests] only those with this in their name
 */

/** @type {Part[]} */
export const PARTS = [
  { name: "qbft", folder: "node/rules/qbft", files: "**" },
  { name: "vault", folder: "node/services/vault", files: "**" },
  { name: "duty", folder: "node/rules/duty", files: "**/*check.rs" },
  // Many of its other tests keep real slots, and so fail on a busy machine whatever the mutant is.
  { name: "operator", folder: "node/orchestration/operator", files: "safety/**", tests: "safety::" },
];
