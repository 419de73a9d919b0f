// A crate's tests, each in a process of its own.
import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import { runLimited } from "./limits.mjs";
/** @import { Program } from "./build.mjs" */
/** @import { Verdict } from "./results.mjs" */

/**
 * @typedef {object} Test
 * @property {string} program
 * @property {string} name
 * @property {number} seconds of computing and sleeping, without a mutant
 * @property {number[]} reaches the switches that it comes to
 *
 * @typedef {{ programs: Program[], cwd: string, scratch: string }} Bench
 */

/** For a test without a mutant. */
const PATIENCE = 600;

export const titleOf = (/** @type {Pick<Test, "program" | "name">} */ { program, name }) => `${program} ${name}`;

/**
 * @param {Bench} bench
 * @param {Pick<Test, "program" | "name">} test
 * @param {number} seconds
 * @param {NodeJS.ProcessEnv} variables
 */
async function runOne({ programs, cwd, scratch }, test, seconds, variables) {
  rmSync(scratch, { recursive: true, force: true });
  mkdirSync(scratch, { mode: 0o700 });
  const program = programs.find(({ name }) => name === test.program);
  if (!program) throw new Error(`the test program ${test.program} was not built`);
  const env = { ...process.env, CARGO_MANIFEST_DIR: cwd, TMPDIR: scratch, RUST_BACKTRACE: "0", PROPTEST_MAX_SHRINK_ITERS: "0", ...variables };
  return runLimited([program.file, "--exact", test.name], { cwd, env, seconds }).finally(() => rmSync(scratch, { recursive: true, force: true }));
}

/**
 * Runs every test without a mutant; all must pass. Those that read the reference vectors are left out, since not everybody has them.
 * @param {Bench} bench
 * @param {string} dir
 * @param {string} filter
 * @returns {Promise<Test[]>} the quickest first
 */
export async function survey(bench, dir, filter) {
  const trace = path.join(dir, "trace");
  const tests = [];
  for (const { name: program, file } of bench.programs) {
    const listed = execFileSync(file, ["--list", filter, "--skip", "reference_vectors"], { encoding: "utf8" });
    for (const [, name] of listed.matchAll(/^(\S+): test$/gm)) {
      writeFileSync(trace, "");
      const { end, seconds, output } = await runOne(bench, { program, name }, PATIENCE, { MUTANT_TRACE: trace });
      if (end !== "passed") throw new Error(`${name} ${end} without a mutant:\n${output}`);
      tests.push({ program, name, seconds, reaches: readFileSync(trace, "utf8").split("\n").filter(Boolean).map(Number) });
    }
  }
  if (tests.length === 0) throw new Error(`${bench.cwd} has no tests named ${filter}`);
  return tests.sort((a, b) => a.seconds - b.seconds);
}

/**
 * Runs tests until one notices the mutant. It has to fail twice, and where the mutant has a switch to pass without it in between, so that no
 * accident counts.
 * @param {Bench} bench
 * @param {Test[]} tests
 * @param {number} [arm] where the mutant is behind a switch
 * @returns {Promise<Verdict>}
 */
export async function judge(bench, tests, arm) {
  for (const test of tests) {
    const run = async (/** @type {number | undefined} */ chosen) => (await runOne(bench, test, 3 + 5 * test.seconds, { MUTANT: chosen?.toString() })).end;
    const first = await run(arm);
    if (first !== "passed" && arm !== undefined && (await run(undefined)) !== "passed") throw new Error(`${test.name} fails at times without a mutant: mend it, then run this again`);
    const end = first === "failed" ? await run(arm) : first;
    if (end !== "passed") return { outcome: end === "failed" ? "caught" : end, by: titleOf(test) };
  }
  return { outcome: "survived", by: `${tests.length} tests` };
}
