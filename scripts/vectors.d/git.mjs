// Files of a commit, read from git's objects. Nothing is checked out, so no setting for line ends or filters can change them.
import { appendFileSync, existsSync, mkdirSync, writeFileSync } from "node:fs";
import path from "node:path";
import { messageOf } from "../devnet.d/lib/errors.mjs";
import { run, start } from "./programs.mjs";
/** @import { Readable } from "node:stream" */

export const PUBLIC = "https://github.com/{owner}/{name}.git";

/** @typedef {{ repository: string, commit: string }} Pin `repository` is OWNER/NAME */

/** A hook of git has these set for the clone, and they would count for more than the folder that is named. */
const env = { GIT_DIR: undefined, GIT_WORK_TREE: undefined, GIT_INDEX_FILE: undefined, GIT_TERMINAL_PROMPT: "0" };

/** Without these git waits for ever on a connection that has stalled. */
export const STALL = ["-c", "http.lowSpeedLimit=1000", "-c", "http.lowSpeedTime=120"];

/**
 * @param {string} folder
 * @param {string[]} args
 */
const git = (folder, args) => run("git", ["-C", folder, ...args], { env });

/**
 * The URL or folder of a repository.
 * @param {string} from
 * @param {string} repository
 */
export function placeOf(from, repository) {
  const [owner, name] = repository.split("/");
  const pattern = from.includes("{name}") ? from : `${from.replace(/\/+$/, "")}/{owner}/{name}`;
  return pattern.replaceAll("{owner}", owner).replaceAll("{name}", name);
}

/**
 * A mirror's URL may have a password in it.
 * @param {string} text
 */
export const withoutPassword = (text) => text.replace(/:\/\/[^/\s]*@/g, "://");

/**
 * A folder in which git has the commit. A local copy is read where it is; from a URL comes that one commit, into `work`.
 * @param {Pin} pin
 * @param {{ from: string, work: string }} places
 */
async function open({ repository, commit }, { from, work }) {
  const place = placeOf(from, repository);
  const isUrl = /^[^/]+:/.test(place);
  const folder = isUrl ? path.join(work, "git", repository) : [place, `${place}.git`].find(existsSync);
  if (!folder) throw new Error(`there is no copy of ${repository} at ${place}. Clone it there, or name another place with --from.`);
  if (isUrl && !existsSync(folder)) await git(work, ["init", "--quiet", "--bare", folder]);
  try {
    await git(folder, ["cat-file", "-e", `${commit}^{commit}`]);
    return folder;
  } catch (error) {
    if (!isUrl) throw new Error(`${folder} does not have commit ${commit}: ${messageOf(error)}\nFetch it there, or name another place with --from.`, { cause: error });
  }
  try {
    await git(folder, [...STALL, "fetch", "--quiet", "--no-tags", "--depth=1", "--", place, commit]);
    return folder;
  } catch (error) {
    const remedy = "Check the network and run this again, or name a mirror or local copy that has the commit with --from.";
    throw new Error(withoutPassword(`cannot fetch commit ${commit} from ${place}: ${messageOf(error)}\n${remedy}`), { cause: error });
  }
}

/**
 * Writes the answers of `git cat-file --batch` into `files`, in their order. Each is a line "ID blob SIZE", the bytes and a line end; or "ID missing".
 * @param {Readable} answers
 * @param {string[]} files
 * @returns {Promise<number[]>} the positions of those that are missing
 */
async function writeAnswers(answers, files) {
  const missing = [];
  let at = -1;
  /** Bytes still to come of the present file, its line end included. */
  let left = 0;
  let rest = Buffer.alloc(0);
  for await (const chunk of answers) {
    rest = Buffer.concat([rest, chunk]);
    while (rest.length > 0) {
      if (left > 0) {
        const taken = Math.min(left, rest.length);
        appendFileSync(files[at], rest.subarray(0, Math.min(taken, left - 1)));
        left -= taken;
        rest = rest.subarray(taken);
        continue;
      }
      const end = rest.indexOf("\n");
      if (end < 0) break;
      const [, kind, size] = rest.subarray(0, end).toString().split(" ");
      rest = rest.subarray(end + 1);
      at += 1;
      if (kind === "blob") {
        mkdirSync(path.dirname(files[at]), { recursive: true });
        writeFileSync(files[at], "");
        left = Number(size) + 1;
      } else missing.push(at);
    }
  }
  return missing;
}

/**
 * Copies files of a commit into `out`.
 * @param {Pin} pin
 * @param {{ take: Record<string, string>, only?: RegExp, leave?: RegExp[] }} choice `take` has, for each path in `out`, the file or the folder (both
 *   ending in `/`) of the repository; of a folder, what `only` matches is taken, or else all, but not what `leave` matches
 * @param {{ from: string, work: string, out: string }} places
 */
export async function copyFiles(pin, { take, only, leave = [] }, places) {
  /** @param {string} file */
  const isWanted = (file) => (only?.test(file) ?? true) && !leave.some((pattern) => pattern.test(file));
  const folder = await open(pin, places);
  const listing = await git(folder, ["ls-tree", "-r", "-z", "--full-tree", pin.commit]);
  const blobs = [...listing.matchAll(/\d+ blob (\w+)\t([^\0]+)\0/g)].map(([, id, file]) => ({ id, file }));
  const chosen = Object.entries(take).flatMap(([to, source]) => {
    const found = blobs.filter(({ file }) => (source.endsWith("/") ? file.startsWith(source) && isWanted(file) : file === source));
    if (found.length === 0) throw new Error(`commit ${pin.commit} of ${pin.repository} has no ${source}. Correct the path or the commit in scripts/vectors.d/sets.mjs.`);
    return found.map(({ id, file }) => ({ id, file, target: path.join(places.out, to, file.slice(source.length)) }));
  });
  const { output, ended } = start("git", ["-C", folder, "cat-file", "--batch"], { env, input: chosen.map(({ id }) => `${id}\n`).join("") });
  const [missing] = await Promise.all([writeAnswers(output, chosen.map(({ target }) => target)), ended]);
  if (missing.length > 0) {
    const more = missing.length > 1 ? ` and ${missing.length - 1} more files` : "";
    throw new Error(`the copy of ${pin.repository} lacks ${chosen[missing[0]].file}${more}. Name a complete one with --from.`);
  }
}
