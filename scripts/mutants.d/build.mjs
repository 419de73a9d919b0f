// Builds a crate's test programs in the copy, with some of its files changed.
import { spawnSync } from "node:child_process";
import path from "node:path";
import { update } from "./sources.mjs";
import { chooser, withSwitches } from "./switches.mjs";
/** @import { Mutant } from "./listing.mjs" */
/** @import { Switch } from "./switches.mjs" */

/**
 * @typedef {{ name: string, file: string }} Program
 * @typedef {{ text: string, code: string, places: { file: string, line: number }[] }} CompileError
 * @typedef {{ file_name: string, line_start: number, is_primary: boolean, expansion: { span: Span } | null }} Span
 *
 * @typedef {object} Site
 * @property {string} crate
 * @property {string} folder of the crate, within the copy
 * @property {string} tree the copy
 * @property {string} target
 * @property {(file: string) => string} textOf as it is without mutants
 */

/**
 * Where a macro was called, for what lies within one.
 * @param {Span} span
 * @returns {Span}
 */
const written = (span) => (span.expansion ? written(span.expansion.span) : span);

/**
 * The files are as before when it returns: some tests read them.
 * @param {Site} site
 * @param {Map<string, string>} changes
 */
export function build({ crate, folder, tree, target, textOf }, changes) {
  // A lint must not spare the tests a mutant.
  const root = `${folder}/src/lib.rs`;
  const files = new Map([...changes, [root, `#![allow(unused, unconditional_panic, arithmetic_overflow)] ${(changes.get(root) ?? textOf(root)).replace(/^#!\[deny\(.*/gm, "")}`]]);
  for (const [file, text] of files) update(path.join(tree, file), Buffer.from(text));
  const words = ["test", "--locked", "--no-run", "--tests", "-p", crate, "-p", "feature-set", "--message-format", "json", "--config", `profile.dev.package.${crate}.opt-level=0`];
  const cargo = spawnSync("cargo", words, { cwd: tree, env: { ...process.env, CARGO_TARGET_DIR: target, CARGO_INCREMENTAL: "1" }, encoding: "utf8", maxBuffer: 1 << 30 });
  for (const file of files.keys()) update(path.join(tree, file), Buffer.from(textOf(file)));

  const said = (cargo.stdout ?? "").split("\n").filter((line) => line.startsWith("{")).map((line) => JSON.parse(line));
  /** @type {CompileError[]} */
  const errors = said
    .filter(({ message }) => message?.level === "error" && message.spans.length > 0)
    .map(({ message }) => ({
      text: message.rendered,
      code: message.code?.code ?? "",
      places: /** @type {Span[]} */ (message.spans).filter((span) => span.is_primary).map(written).map((span) => ({ file: span.file_name, line: span.line_start })),
    }));
  // A full disk or a killed compiler says nothing about a mutant.
  if (cargo.status !== 0 && errors.length === 0) throw new Error(`cannot build ${crate}: ${cargo.error?.message ?? cargo.stderr}`);
  /** @type {Program[]} */
  const programs = said.filter((one) => one.executable && one.profile.test).map((one) => ({ name: one.target.kind[0] === "lib" ? "lib" : one.target.name, file: one.executable }));
  return { programs, errors };
}

/**
 * Builds until it compiles. Mutants in whose arm the compiler finds an error are taken out of their switch and reported; a `const fn` that a
 * constant needs loses its switch.
 * @param {Site} site
 * @param {Switch[]} all
 * @param {(item: Switch | Mutant) => number} numberOf
 * @param {(mutant: Mutant, code: string) => void} onUnviable
 */
export function buildSwitches(site, all, numberOf, onUnviable) {
  const root = `${site.folder}/src/lib.rs`;
  for (let switches = all; ; ) {
    const files = [...new Set(switches.map(({ file }) => file))];
    const made = new Map(files.map((file) => [file, withSwitches(site.textOf(file), switches.filter((one) => one.file === file), numberOf)]));
    const changes = new Map([...made].map(([file, { text }]) => [file, text]));
    changes.set(root, (changes.get(root) ?? site.textOf(root)) + chooser(all.length));
    const { programs, errors } = build(site, changes);
    if (errors.length === 0) return { programs, switches };

    /** @type {Map<Mutant, string>} */
    const unviable = new Map();
    const needed = new Set();
    const foreign = [];
    for (const { text, code, places } of errors) {
      const constants = switches.filter(({ name, constAt }) => code === "E0015" && constAt !== undefined && text.split("\n")[0].includes(`${name}\``));
      const arm = places.flatMap(({ file, line }) => made.get(file)?.arms.filter(({ first, last }) => first <= line && line <= last) ?? []).at(0);
      if (constants.length > 0) constants.forEach((one) => needed.add(one));
      else if (arm) unviable.set(arm.mutant, code);
      else foreign.push(text);
    }
    if (foreign.length > 0) throw new Error(`${site.crate} does not compile, and no mutant is the cause:\n${foreign.join("")}`);
    unviable.forEach((code, mutant) => onUnviable(mutant, code));
    switches = switches.filter((one) => !needed.has(one)).map((one) => Object.assign(one, { mutants: one.mutants.filter((mutant) => !unviable.has(mutant)) }));
  }
}
