// Libraries that are preloaded into an operator to give it a fault.
import path from "node:path";
import { runVisibly } from "../lib/command.mjs";
import { packageDir } from "../lib/layout.mjs";
/** @import { Layout } from "../lib/layout.mjs" */

/** @param {Layout} layout */
export async function buildDiskLibrary(layout) {
  const library = layout.path("disk.so");
  await runVisibly("cc", ["-shared", "-fPIC", "-O2", "-o", library, path.join(packageDir, "network/disk.c"), "-ldl"]);
  return library;
}

/**
 * The library that sends a process's connections to its peers through forwarders.
 * @param {Layout} layout
 */
export async function buildFarLibrary(layout) {
  const library = layout.path("far.so");
  await runVisibly("cc", ["-shared", "-fPIC", "-O2", "-o", library, path.join(packageDir, "network/far/far.c"), "-ldl"]);
  return library;
}
