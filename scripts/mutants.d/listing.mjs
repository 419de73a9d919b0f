// The mutants, as cargo-mutants lists them.
import { execFileSync, spawnSync } from "node:child_process";
import path from "node:path";
/** @import { Part } from "./parts.mjs" */
/** @import { Sources } from "../everything.d/inputs.mjs" */

/** Another version lists other mutants. */
export const VERSION = "27.1.0";

/**
 * @typedef {{ line: number, column: number }} Place
 * @typedef {{ name: string, file: string, genre: string, replacement: string, span: { start: Place, end: Place } }} Listed
 *
 * @typedef {object} Mutant
 * @property {string} key names it without saying where it is
 * @property {string} file
 * @property {number} line
 * @property {number} start of the text that it replaces
 * @property {number} end
 * @property {string} replacement
 * @property {boolean} isBody it replaces all that a function does
 */

/**
 * Installs the pinned version below `dir`, once.
 * @param {string} dir
 */
function tool(dir) {
  const root = path.join(dir, "tool");
  const program = path.join(root, "bin", "cargo-mutants");
  if (spawnSync(program, ["mutants", "--version"], { encoding: "utf8" }).stdout?.trim() !== `cargo-mutants ${VERSION}`) {
    execFileSync("cargo", ["install", "--locked", "--debug", "--force", `cargo-mutants@${VERSION}`, "--root", root], { stdio: "inherit" });
  }
  return program;
}

/**
 * @param {Part} part
 * @param {string} tree
 * @param {string} dir
 * @returns {Listed[]}
 */
export function list({ crate, folder, files }, tree, dir) {
  const words = ["mutants", "--list", "--json", "--no-config", "--package", crate, "--file", `${folder}/src/${files}`];
  const listed = JSON.parse(execFileSync(tool(dir), words, { cwd: tree, encoding: "utf8", maxBuffer: 1 << 28 }));
  if (listed.length === 0) throw new Error(`no mutants in ${folder}/src/${files}: correct scripts/mutants.d/parts.mjs`);
  return listed;
}

/**
 * @param {string} part its name
 * @param {Listed[]} listed
 * @param {Sources} sources
 * @returns {Mutant[]}
 */
export function locate(part, listed, sources) {
  /** @type {Map<string, number>} */
  const seen = new Map();
  return listed.map(({ name, file, genre, replacement, span }) => {
    const lines = String(sources.get(file)).split("\n");
    // Columns count characters, from 1.
    const offset = (/** @type {Place} */ { line, column }) => [...lines.slice(0, line - 1), [...lines[line - 1]].slice(0, column - 1).join("")].join("\n").length;
    const isBody = genre === "FnValue";
    const text = `${part}: ${name.replace(/^\S+ /, "").replace(/\s+/g, " ")}${isBody ? "" : ` @ ${lines[span.start.line - 1].trim()}`}`;
    const count = (seen.get(text) ?? 0) + 1;
    seen.set(text, count);
    return { key: count === 1 ? text : `${text} #${count}`, file, line: span.start.line, start: offset(span.start), end: offset(span.end), replacement, isBody };
  });
}
