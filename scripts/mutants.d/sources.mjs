// The work tree as it was when the run began, and the copy in which it is mutated.
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import path from "node:path";

/** @typedef {Map<string, Buffer>} Sources by path in the repository */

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
 * Leaves alone a file that has this content, since cargo builds again whatever was written.
 * @param {string} file
 * @param {Buffer} content
 */
export function update(file, content) {
  if (existsSync(file) && readFileSync(file).equals(content)) return;
  mkdirSync(path.dirname(file), { recursive: true });
  writeFileSync(file, content);
}

/**
 * Makes `tree` a copy of the sources, whatever a killed run left in it.
 * @param {Sources} sources
 * @param {string} tree
 */
export function copyTo(sources, tree) {
  for (const [file, content] of sources) update(path.join(tree, file), content);
  for (const file of readdirSync(tree, { recursive: true, encoding: "utf8" })) {
    if (!sources.has(file) && statSync(path.join(tree, file)).isFile()) rmSync(path.join(tree, file));
  }
}

/**
 * Changes with everything that a crate's tests are built from, and with nothing else.
 * @param {Sources} sources
 * @param {string} repository
 * @param {string} crate
 */
export function fingerprint(sources, repository, crate) {
  const metadata = execFileSync("cargo", ["metadata", "--no-deps", "--format-version", "1"], { cwd: repository, encoding: "utf8", maxBuffer: 1 << 26 });
  /** @type {{ name: string, manifest_path: string, dependencies: { name: string, kind: string | null }[] }[]} */
  const packages = JSON.parse(metadata).packages;
  const used = new Set(packages.filter(({ name }) => name === crate));
  for (const user of used) {
    const names = user.dependencies.filter(({ kind }) => kind !== "dev" || user.name === crate).map(({ name }) => name);
    for (const other of packages) if (names.includes(other.name)) used.add(other);
  }
  const places = ["Cargo.", "rust-toolchain.toml", ...[...used].map((one) => `${path.relative(repository, path.dirname(one.manifest_path))}/`)];
  const hash = createHash("sha256");
  for (const [file, content] of sources) {
    const isForeignTest = file.includes("/tests/") && !file.startsWith(`node/${crate}/`);
    if (!file.endsWith(".md") && !isForeignTest && places.some((place) => file.startsWith(place))) hash.update(`${file} ${content.length}\n`).update(content);
  }
  return hash.digest("hex").slice(0, 16);
}
