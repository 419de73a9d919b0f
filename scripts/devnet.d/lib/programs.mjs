// The programs of this repository that networks are made of.
import { existsSync } from "node:fs";
import { availableParallelism } from "node:os";
import path from "node:path";
import { cargoBuild } from "./cargo.mjs";
import { packageDir, repository } from "./layout.mjs";

/**
 * Where cargo leaves the program `name`; it takes a relative target folder from where it runs, which is the repository.
 * @param {string} name
 */
export const built = (name) => path.resolve(repository, process.env.CARGO_TARGET_DIR || "target", "debug", name);

/** Minutes of processor time for a first build, on a fast core and on a slow one. */
const FIRST_BUILD_MINUTES = [12, 34];
/** Our own crates build on each other, so more cores gain little. */
const USEFUL_CORES = 4;

function firstBuild(cores = availableParallelism()) {
  const [fast, slow] = FIRST_BUILD_MINUTES.map((minutes) => Math.round(minutes / Math.min(cores, USEFUL_CORES)));
  return `the first time it takes about ${fast} minutes on ${cores} fast ${cores === 1 ? "core" : "cores"}, and ${slow} on a slow machine`;
}

/**
 * The program `name` to run: `given`, or what cargo makes of this repository. `step` is told how the build goes.
 * @param {string} name
 * @param {{ given?: string, step?: (text: string) => void, signal?: AbortSignal }} [options]
 */
export async function buildProgram(name, { given, step = console.log, signal } = {}) {
  if (!given) {
    const isFirst = !existsSync(built("capstan"));
    step(`building ${name}${isFirst ? `: ${firstBuild()}` : ""}`);
    // The profile and the features of the tests, so that each library is compiled once.
    await cargoBuild(["--locked", "--workspace", "--no-default-features", "--bin", name], { step, signal, env: isFirst ? { RUSTC_WRAPPER: path.join(packageDir, "first-rustc") } : {} });
  }
  const program = given ? path.resolve(given) : built(name);
  if (!existsSync(program)) throw new Error(`${program} is not there`);
  return program;
}
