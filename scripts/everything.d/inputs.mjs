// What a result depends on, as a hash. It is taken of sources, since the program holds its commit and would differ with every one.
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { readFileSync, statSync } from "node:fs";
import path from "node:path";

/**
 * Pages and tests below a directory are no inputs.
 * @typedef {object} Inputs
 * @property {string[]} [crates] these, and the crates that they use
 * @property {string[]} [tested] the same, with their tests and what those use
 * @property {string[]} [paths] files and directories; of a page, only the code blocks and the headings that find them count
 * @property {string[]} [without] directories below those
 */

/** @typedef {Map<string, Buffer>} Sources by path in the repository */

/** Checks write these. */
export const RECORDS = ["scripts/results.tsv", "node/tools/bench/figures.tsv"];
const EVERY_BUILD = ["Cargo.toml", "Cargo.lock", "rust-toolchain.toml"];
const TEST = /\/tests?(\/|\.rs$)/;

/**
 * Every file that git has or would add.
 * @param {string} repository
 * @returns {Sources}
 */
export function readSources(repository) {
  const listed = execFileSync("git", ["ls-files", "-z", "--cached", "--others", "--exclude-standard"], { cwd: repository, encoding: "utf8" });
  const files = listed.split("\0").filter((file) => statSync(path.join(repository, file), { throwIfNoEntry: false })?.isFile());
  return new Map(files.sort().map((file) => [file, readFileSync(path.join(repository, file))]));
}

/**
 * What counts of a file: raising the version, or rewording a page, must void nothing.
 * @param {string} file
 * @param {Buffer} content
 */
function relevant(file, content) {
  if (file === "Cargo.toml") return String(content).replace(/^version = .*/m, "");
  // Our own packages are those without a source.
  if (file === "Cargo.lock") return String(content).replace(/^version = ".*"\n(?!source)/gm, "");
  if (file.endsWith(".md")) return String(content).match(/^```[^]*?^```|^ {4}.*|^#+ .*/gm)?.join("\n") ?? "";
  return content;
}

/** The work tree at one moment. */
export class Tree {
  #repository;
  #sources;
  /** @type {{ name: string, manifest_path: string, dependencies: { name: string, kind: string | null }[] }[] | undefined} */
  #packages;

  /** @param {string} repository */
  constructor(repository, sources = readSources(repository)) {
    this.#repository = repository;
    this.#sources = sources;
  }

  /**
   * The directories of the crates, by name.
   * @param {string[]} crates
   * @param {string[]} tested
   */
  #used(crates, tested) {
    /** @type {Map<string, string>} */
    const directories = new Map();
    const names = new Set([...crates, ...tested]);
    for (const name of names) {
      this.#packages ??= JSON.parse(execFileSync("cargo", ["metadata", "--no-deps", "--format-version", "1"], { cwd: this.#repository, encoding: "utf8", maxBuffer: 1 << 26 })).packages;
      const own = this.#packages?.find((one) => one.name === name);
      if (!own) continue;
      directories.set(name, path.relative(this.#repository, path.dirname(own.manifest_path)));
      for (const other of own.dependencies) if (other.kind !== "dev" || tested.includes(name)) names.add(other.name);
    }
    const unknown = [...crates, ...tested].find((name) => !directories.has(name));
    if (unknown) throw new Error(`there is no crate ${unknown}`);
    return directories;
  }

  /** @param {Inputs} inputs */
  files({ crates = [], tested = [], paths = [], without = [] }) {
    const places = [...this.#used(crates, tested)].map(([name, place]) => ({ place, hasTests: tested.includes(name) }));
    places.push(...[...EVERY_BUILD, ...paths].map((place) => ({ place, hasTests: false })));
    return [...this.#sources.keys()].filter((file) => {
      if (RECORDS.includes(file) || without.some((place) => file.startsWith(`${place}/`))) return false;
      return places.some(({ place, hasTests }) => file === place || (file.startsWith(`${place}/`) && !file.endsWith(".md") && (hasTests || !TEST.test(file.slice(place.length)))));
    });
  }

  /**
   * @param {Inputs} inputs
   * @param {string} [more] whatever else decides the result
   */
  hash(inputs, more = "") {
    const hash = createHash("sha256").update(more);
    for (const file of this.files(inputs)) {
      const content = relevant(file, this.#sources.get(file) ?? Buffer.of());
      hash.update(`\n${file} ${content.length}\n`).update(content);
    }
    return hash.digest("hex").slice(0, 16);
  }
}
