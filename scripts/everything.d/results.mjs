// The committed file with the last result of each step.
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import os from "node:os";
import path from "node:path";
import { RECORDS } from "./inputs.mjs";
/** @import { Tree } from "./inputs.mjs" */
/** @import { Step } from "./steps.mjs" */

const [FILE] = RECORDS;
const COLUMNS = /** @type {const} */ (["step", "result", "inputs", "commit", "date", "processor", "minutes", "line"]);

/** @typedef {Record<typeof COLUMNS[number], string>} Result */

/**
 * A red step stays red when its inputs change. Only a passed one becomes stale.
 * @typedef {{ step: Step, state: "passed" | "stale" | "FAILED" | "not run", last?: Result }} Standing
 */

/**
 * @param {Tree} tree
 * @param {Step} step
 */
export const hashOf = (tree, { inputs, command, build, env }) => tree.hash(inputs, JSON.stringify([command, build, env]));

/**
 * By step.
 * @param {string} root
 * @returns {Map<string, Result>}
 */
export function readResults(root) {
  const file = path.join(root, FILE);
  const lines = existsSync(file) ? readFileSync(file, "utf8").split(/\r?\n/).slice(1).filter(Boolean) : [];
  /** @type {Map<string, Result>} */
  const results = new Map();
  for (const line of lines) {
    const cells = line.split("\t");
    // As a merge may leave it. Skipping the line could hide a failure.
    if (cells.length !== COLUMNS.length || !["passed", "failed"].includes(cells[1]) || results.has(cells[0])) throw new Error(`${FILE} is damaged: keep one whole line for each step. Found: ${line}`);
    results.set(cells[0], /** @type {Result} */ (Object.fromEntries(COLUMNS.map((column, at) => [column, cells[at]]))));
  }
  return results;
}

/**
 * With a plus where the tree is modified.
 * @param {string} root
 */
export function commitOf(root) {
  const git = (/** @type {string[]} */ ...args) => execFileSync("git", ["--no-optional-locks", ...args], { cwd: root, encoding: "utf8" }).trim();
  return git("rev-parse", "--short=8", "HEAD") + (git("status", "--porcelain", "--", ".", ...RECORDS.map((file) => `:!${file}`)) ? "+" : "");
}

/**
 * Replaces the step's line.
 * @param {string} root
 * @param {Omit<Result, "date" | "processor">} result
 */
export function record(root, result) {
  const results = readResults(root);
  const before = results.get(result.step);
  const isFlaky = result.result === "passed" && before?.result === "failed" && before.inputs === result.inputs;
  const line = `${result.line}${isFlaky ? "; it failed before on the same inputs" : ""}`;
  results.set(result.step, { ...result, line, date: new Date().toISOString().slice(0, 10), processor: `${os.availableParallelism()} x ${os.cpus()[0].model}` });
  const rows = [...results.values()].map((row) => COLUMNS.map((column) => row[column].replace(/\s+/g, " ").trim() || "-").join("\t"));
  const partial = path.join(root, ".everything", "results.partial");
  writeFileSync(partial, `${[COLUMNS.join("\t"), ...rows.sort()].join("\n")}\n`, { flush: true });
  renameSync(partial, path.join(root, FILE));
}

/**
 * @param {Step[]} steps
 * @param {Tree} tree
 * @param {Map<string, Result>} results
 * @returns {Standing[]}
 */
export const standingsOf = (steps, tree, results) =>
  steps.map((step) => {
    const last = results.get(step.name);
    if (!last) return { step, state: "not run" };
    return { step, last, state: last.result === "failed" ? "FAILED" : last.inputs === hashOf(tree, step) ? "passed" : "stale" };
  });
