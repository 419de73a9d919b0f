// What is mutated. The tests are those of the same crate.

/**
 * @typedef {object} Part
 * @property {string} name on the command line, in the table, and before each of its mutants
 * @property {string} crate
 * @property {string} folder the crate's place in the repository
 * @property {string} files a glob within its sources
 * @property {string} [tests] only those with this in their name
 */

/** @type {Part[]} */
export const PARTS = [
  { name: "qbft", crate: "qbft", folder: "node/rules/qbft", files: "**" },
  { name: "vault", crate: "vault", folder: "node/services/vault", files: "**" },
  { name: "duty", crate: "duty", folder: "node/rules/duty", files: "**/*check.rs" },
  // Many of this crate's other tests keep real slots, and so fail on a busy machine whatever the mutant is.
  { name: "safety", crate: "operator", folder: "node/orchestration/operator", files: "safety/**", tests: "safety::" },
  { name: "monitor", crate: "operator", folder: "node/orchestration/operator", files: "monitor/**", tests: "monitor::" },
];
