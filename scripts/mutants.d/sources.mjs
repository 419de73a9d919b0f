// The work tree as it was when the run began, and the copy in which it is mutated.
import { existsSync, mkdirSync, readFileSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import path from "node:path";
import { Tree } from "../everything.d/inputs.mjs";
/** @import { Sources } from "../everything.d/inputs.mjs" */

/**
 * Leaves alone a file that has this content, since cargo builds again whatever was written.
 * @param {string} file
 * @param {Buffer} content
 */
export function update(file, content) {
  if (existsSync(file) && readFileSync(file).equals(content)) return;
  mkdirSync(path.dirname(file), { recursive: true });
  writeFileSync(file, content);
}

/**
 * Makes `tree` a copy of the sources, whatever a killed run left in it.
 * @param {Sources} sources
 * @param {string} tree
 */
export function copyTo(sources, tree) {
  for (const [file, content] of sources) update(path.join(tree, file), content);
  for (const file of readdirSync(tree, { recursive: true, encoding: "utf8" })) {
    if (!sources.has(file) && statSync(path.join(tree, file)).isFile()) rmSync(path.join(tree, file));
  }
}

/**
 * Changes with everything that a crate's tests are built from, and with nothing else.
 * @param {Sources} sources
 * @param {string} repository
 * @param {string} crate
 */
export const fingerprint = (sources, repository, crate) => new Tree(repository, sources).hash({ tested: [crate] });
