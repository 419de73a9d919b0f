// Runs the mutants of one part.
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { build, buildSwitches } from "./build.mjs";
import { changed, switchesOf } from "./switches.mjs";
import { judge, survey, titleOf } from "./tests.mjs";
/** @import { Site } from "./build.mjs" */
/** @import { Mutant } from "./listing.mjs" */
/** @import { Results, Verdict } from "./results.mjs" */
/** @import { Switch } from "./switches.mjs" */
/** @import { Test } from "./tests.mjs" */

/**
 * What `make` gave the last time, if it has run.
 * @template T
 * @param {string} file
 * @param {() => T | Promise<T>} make
 * @returns {Promise<T>}
 */
export async function kept(file, make) {
  if (!existsSync(file)) {
    mkdirSync(path.dirname(file), { recursive: true });
    writeFileSync(`${file}.${process.pid}`, JSON.stringify(await make()));
    renameSync(`${file}.${process.pid}`, file);
  }
  return JSON.parse(readFileSync(file, "utf8"));
}

/**
 * @param {Site} site
 * @param {{ dir: string, fingerprint: string, mutants: Mutant[], wanted: Mutant[], results: Results, filter?: string }} work
 */
export async function runPart(site, { dir, fingerprint, mutants, wanted, results, filter = "" }) {
  const resultOf = (/** @type {Mutant} */ { key }) => results.of(key, fingerprint);
  if (wanted.every(resultOf)) return;
  const note = (/** @type {Mutant} */ { key, file, line }, /** @type {Verdict} */ verdict) => {
    results.add({ key, fingerprint, ...verdict });
    console.log(`${verdict.outcome.padEnd(9)} ${path.basename(file)}:${line} ${key} (${verdict.by})`);
  };

  console.log(`${site.crate}: building`);
  const all = switchesOf(mutants, site.textOf);
  for (const one of all) one.mutants = one.mutants.filter((mutant) => resultOf(mutant)?.outcome !== "unviable");
  const numberOf = (/** @type {Switch | Mutant} */ item) => ("key" in item ? mutants.indexOf(item) : all.indexOf(item));
  const { programs, switches } = buildSwitches(site, all, numberOf, (mutant, code) => note(mutant, { outcome: "unviable", by: code }));

  console.log(`${site.crate}: running the tests without a mutant`);
  const scratch = path.join(existsSync("/dev/shm") ? "/dev/shm" : tmpdir(), `mutants-${createHash("sha256").update(dir).digest("hex").slice(0, 12)}`);
  const bench = { programs, cwd: path.join(site.tree, site.folder), scratch };
  const tests = await kept(path.join(dir, "kept", `${fingerprint}-${site.crate}-tests-${all.length}-${encodeURIComponent(filter)}.json`), () => survey(bench, dir, filter));

  /**
   * The likeliest first: the test that caught this mutant before, those that caught its neighbours, those that come to its file.
   * @param {Mutant} mutant
   * @param {Test[]} candidates
   */
  const inOrder = (mutant, candidates) => {
    const near = mutants.filter(({ file, line }) => file === mutant.file && Math.abs(line - mutant.line) < 10).map(({ key }) => results.last(key)?.by);
    const rank = (/** @type {Test} */ test) => {
      if (titleOf(test) === results.last(mutant.key)?.by) return 0;
      if (near.includes(titleOf(test))) return 1;
      return test.reaches.some((number) => all[number].file === mutant.file) ? 2 : 3;
    };
    return candidates.toSorted((a, b) => rank(a) - rank(b));
  };

  const open = wanted.filter((mutant) => !resultOf(mutant));
  for (const mutant of open) {
    const home = switches.find((one) => one.mutants.includes(mutant));
    if (home) note(mutant, await judge(bench, inOrder(mutant, tests.filter(({ reaches }) => reaches.includes(numberOf(home)))), numberOf(mutant)));
  }
  // Last, because these builds replace the programs with the switches.
  for (const mutant of open.filter((one) => !resultOf(one))) {
    const alone = build(site, new Map([[mutant.file, changed(site.textOf(mutant.file), mutant)]]));
    if (alone.errors.length > 0) note(mutant, { outcome: "unviable", by: alone.errors[0].code });
    else note(mutant, await judge({ ...bench, programs: alone.programs }, inOrder(mutant, tests)));
  }
}
