// The programs of this repository that networks are made of.
import { existsSync } from "node:fs";
import path from "node:path";
import { runVisibly } from "./command.mjs";
import { repository } from "./layout.mjs";

/**
 * Where cargo leaves the program `name`; it takes a relative target folder from where it runs, which is the repository.
 * @param {string} name
 */
export const built = (name) => path.resolve(repository, process.env.CARGO_TARGET_DIR || "target", "debug", name);

/**
 * The program `name` to run: `given`, or what cargo makes of this repository. `step` is told before it builds.
 * @param {string} name
 * @param {{ given?: string, step?: (text: string) => void }} [options]
 */
export async function buildProgram(name, { given, step = () => {} } = {}) {
  if (!given) {
    step(`building ${name}`);
    // The profile and the features of the tests, so that each library is compiled once.
    await runVisibly("cargo", ["build", "--locked", "--workspace", "--bin", name], { cwd: repository });
  }
  const program = given ? path.resolve(given) : built(name);
  if (!existsSync(program)) throw new Error(`${program} is not there`);
  return program;
}
