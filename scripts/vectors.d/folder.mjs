// The folder of the vectors. Its readers take it for whole because it exists, so it is made under another name and renamed at the end.
import { existsSync, mkdirSync, readFileSync, readdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import { isDeepStrictEqual } from "node:util";
import { onInterrupt } from "../devnet.d/lib/interrupt.mjs";
import { hashOfAll, hashesIn } from "./hashes.mjs";
import { endPrograms, run } from "./programs.mjs";
/** @import { Settings, VectorSet } from "./sets.mjs" */

/** Says what the folder was made of, and that this script made it. */
const MANIFEST = "manifest.json";

/** @typedef {{ sets: Record<string, string>, files: [string, string][] }} Manifest */

/** @param {string} dir */
const contentOf = (dir) => hashesIn(dir).filter(([file]) => file !== MANIFEST);

/**
 * Null where there is none of this script's making: other programs have files of that name too.
 * @param {string} dir
 * @returns {Manifest | null}
 */
function manifestOf(dir) {
  try {
    const { sets, files } = JSON.parse(readFileSync(path.join(dir, MANIFEST), "utf8"));
    return sets instanceof Object && Array.isArray(files) ? { sets, files } : null;
  } catch {
    return null;
  }
}

/**
 * The names of the sets in `dir`, if the wanted ones are among them and no file has changed.
 * @param {string} dir
 * @param {VectorSet[]} wanted
 */
function wholeSets(dir, wanted) {
  const made = manifestOf(dir);
  const isWhole = made && wanted.every(({ name, sha256 }) => made.sets[name] === sha256) && isDeepStrictEqual(made.files, contentOf(dir));
  return isWhole ? Object.keys(made.sets) : null;
}

/** @param {number} pid */
function isRunning(pid) {
  try {
    return process.kill(pid, 0);
  } catch (error) {
    return /** @type {NodeJS.ErrnoException} */ (error).code === "EPERM";
  }
}

/** @param {string} folder */
const remove = (folder) => rmSync(folder, { recursive: true, force: true, maxRetries: 3 });

/**
 * A killed run leaves up to half a gigabyte.
 * @param {string} prefix the path of a work folder, without the process id
 */
function removeLeftovers(prefix) {
  const [parent, start] = [path.dirname(prefix), path.basename(prefix)];
  for (const name of readdirSync(parent)) {
    const pid = name.startsWith(start) ? name.slice(start.length) : "";
    if (/^\d+$/.test(pid) && (Number(pid) === process.pid || !isRunning(Number(pid)))) remove(path.join(parent, name));
  }
}

/**
 * Makes one set in `work`, checks it, and moves it into `into`.
 * @param {VectorSet} set
 * @param {{ work: string, into: string, settings: Settings }} places
 */
async function add(set, { work, into, settings }) {
  console.log(`${set.name}: ${set.origin}`);
  const out = path.join(work, "set");
  mkdirSync(out);
  await set.make({ out, work, ...settings });
  const hashes = hashesIn(out);
  const found = hashOfAll(hashes);
  if (found !== set.sha256) {
    throw new Error(
      `${set.name} has the wrong hash: its ${hashes.length} files give ${found}, pinned is ${set.sha256}.\n` +
        "If you changed this set in scripts/vectors.d, pin the new hash in sets.mjs. Otherwise do not trust this source: name another with --from.",
    );
  }
  if (set.archive) {
    // The files are 450 MB of text that repeats itself; the lowest levels of xz get nearly all of that, in seconds.
    await run("tar", ["--create", "--xz", "--file", path.join(into, set.archive), "--", ...readdirSync(out)], { cwd: out, env: { XZ_OPT: "-1" } });
  } else {
    for (const [file] of hashes) {
      mkdirSync(path.dirname(path.join(into, file)), { recursive: true });
      renameSync(path.join(out, file), path.join(into, file));
    }
  }
  remove(out);
}

/**
 * Sees to it that `dir` has these sets. When that fails, `dir` is as it was.
 * @param {string} dir
 * @param {VectorSet[]} wanted
 * @param {Settings} settings
 * @returns {Promise<{ isNew: boolean, names: string[] }>} the sets that it has now
 */
export async function layOut(dir, wanted, settings) {
  const prefix = `${dir}.partial-`;
  mkdirSync(path.dirname(dir), { recursive: true });
  removeLeftovers(prefix);
  const names = wholeSets(dir, wanted);
  if (names) return { isNew: false, names };
  if (existsSync(dir) && readdirSync(dir).length > 0 && !manifestOf(dir)) {
    throw new Error(`${dir} has no ${MANIFEST} of vectors, so this script did not make it and does not replace it. Remove it, or use another directory with --dir.`);
  }
  for (const set of wanted) await set.needs?.(settings);

  const work = `${prefix}${process.pid}`;
  const into = path.join(work, "new");
  onInterrupt(() => {
    endPrograms();
    remove(work);
  });
  try {
    mkdirSync(into, { recursive: true });
    for (const set of wanted) await add(set, { work, into, settings });
    /** @type {Manifest} */
    const manifest = { sets: Object.fromEntries(wanted.map(({ name, sha256 }) => [name, sha256])), files: contentOf(into) };
    writeFileSync(path.join(into, MANIFEST), `${JSON.stringify(manifest, null, 1)}\n`);
    if (existsSync(dir)) renameSync(dir, path.join(work, "old"));
    renameSync(into, dir);
    return { isNew: true, names: Object.keys(manifest.sets) };
  } finally {
    remove(work);
  }
}
