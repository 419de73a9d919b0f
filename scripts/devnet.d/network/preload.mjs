// Libraries that are preloaded into an operator to give it a fault.
import path from "node:path";
import { runVisibly } from "../lib/command.mjs";
import { packageDir } from "../lib/layout.mjs";
/** @import { Layout } from "../lib/layout.mjs" */

/**
 * What compiles a C file into a network's folder, and returns the library's path.
 * @param {string} source
 */
const builderOf = (source) => async (/** @type {Layout} */ layout) => {
  const library = layout.path(`${path.basename(source, ".c")}.so`);
  await runVisibly("cc", ["-shared", "-fPIC", "-O2", "-o", library, path.join(packageDir, source), "-ldl"]);
  return library;
};

/** Makes a process's writes fail. */
export const buildDiskLibrary = builderOf("network/disk.c");
/** Sends a process's connections to its peers through forwarders. */
export const buildFarLibrary = builderOf("network/far/far.c");
