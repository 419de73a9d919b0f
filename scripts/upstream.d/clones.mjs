// The upstreams' repositories. Files are read from git's objects, so a clone may be bare, and what is checked out in it plays no part.
import { spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { STALL, placeOf, withoutPassword } from "../vectors.d/git.mjs";
import { plain } from "./files.mjs";
import { SOURCES } from "./sources.mjs";
/** @import { Revision } from "./page.mjs" */

/** A hook of git has the first two set, and they would count for more than the folder that is named. */
const env = { ...process.env, GIT_DIR: undefined, GIT_WORK_TREE: undefined, GIT_TERMINAL_PROMPT: "0" };
const MAX_OUTPUT = 64 << 20;

/**
 * @param {string} folder
 * @param {string[]} args
 * @param {number[]} [fine] exit codes
 */
function git(folder, args, fine = [0]) {
  const { error, status, stdout, stderr } = spawnSync("git", ["-C", folder, ...STALL, ...args], { env, encoding: "utf8", maxBuffer: MAX_OUTPUT });
  if (error) throw new Error(`cannot run git ${args[0]}: ${error.message}`);
  if (status === null || !fine.includes(status)) throw new Error(withoutPassword(`git ${args[0]} failed: ${stderr.trim().split("\n")[0]}`));
  return stdout;
}

/** @param {string} text */
const linesOf = (text) => text.split("\n").filter(Boolean);

/** The files of one commit. */
export class Commit {
  #folder;
  /** @type {Map<string, string>} */
  #texts = new Map();

  /**
   * @param {string} folder
   * @param {string} id
   */
  constructor(folder, id) {
    this.#folder = folder;
    this.id = id;
  }

  /** @param {string} file */
  has(file) {
    return git(this.#folder, ["ls-tree", "--full-tree", this.id, "--", file]) !== "";
  }

  /** @param {string} file */
  read(file) {
    return this.#texts.getOrInsertComputed(file, () => {
      if (!this.has(file)) throw new Error(`no file ${file}`);
      return plain(git(this.#folder, ["cat-file", "blob", `${this.id}:${file}`]));
    });
  }

  /**
   * The first group of every match in these paths, of which there is at least one.
   * @param {RegExp} pattern one that git takes as an extended regular expression too
   * @param {string[]} paths
   * @param {string} what
   */
  search(pattern, paths, what) {
    const lines = linesOf(git(this.#folder, ["grep", "-hE", "--no-color", "-e", pattern.source, this.id, "--", ...paths], [0, 1]));
    const found = lines.flatMap((line) => pattern.exec(line)?.[1] ?? []);
    if (found.length === 0) throw new Error(`no ${what} in ${paths[0]}`);
    return [...new Set(found)];
  }

  /** The newest version tag in its history. */
  release() {
    return git(this.#folder, ["describe", "--tags", "--abbrev=0", "--match=v[0-9]*", this.id]).trim();
  }

  /** In Unix seconds. */
  time() {
    return Number(git(this.#folder, ["log", "-1", "--no-show-signature", "--format=%ct", this.id]));
  }
}

/** One repository: `head` is the newest commit of the branch that we follow, and `agreed` our revision. */
export class Clone {
  #folder;

  /**
   * @param {string} folder
   * @param {Revision} revision
   */
  constructor(folder, { branch, commit }) {
    this.#folder = folder;
    // After `git fetch` only the remote's branch has moved, and a mirror has only its own.
    const refs = [`refs/heads/${branch}`, `refs/remotes/*/${branch}`];
    const tips = linesOf(git(folder, ["for-each-ref", "--sort=-committerdate", "--format=%(objectname) %(refname)", ...refs]));
    const tip = tips.find((line) => line.endsWith(`/${branch}`));
    if (!tip) throw new Error(`the clone has no branch ${branch}: fetch it, or name the branch that has replaced it`);
    this.head = new Commit(folder, tip.split(" ")[0]);
    const agreed = this.commit(commit);
    if (!agreed || git(folder, ["rev-list", "-1", agreed.id, `^${this.head.id}`]) !== "") {
      throw new Error(`the clone's branch ${branch} lacks our revision ${commit}: fetch its whole history`);
    }
    this.agreed = agreed;
  }

  /** @param {string} name a hash or a tag */
  commit(name) {
    const id = git(this.#folder, ["rev-parse", "--quiet", "--verify", "--end-of-options", `${name}^{commit}`], [0, 1]).trim();
    return id ? new Commit(this.#folder, id) : undefined;
  }

  /**
   * One line for each commit since our revision that touches these paths, newest first.
   * @param {string[]} paths
   */
  commitsSince(paths) {
    const range = `${this.agreed.id}..${this.head.id}`;
    return linesOf(git(this.#folder, ["log", "--no-merges", "--full-history", "--no-show-signature", "--format=%h %cs %s", range, "--", ...paths]));
  }

  /** Version tags that are newer than our revision, on any branch. */
  releasesSince() {
    const format = "--format=%(creatordate:unix) %(refname:short)";
    const tags = linesOf(git(this.#folder, ["for-each-ref", "--sort=creatordate", format, `--no-merged=${this.agreed.id}`, "refs/tags/v[0-9]*"]));
    const since = this.agreed.time();
    return tags.map((line) => line.split(" ")).filter(([time]) => Number(time) > since).map(([, name]) => name);
  }
}

/** Opens each source once, when it is first needed. */
export class Clones {
  #from;
  #revisions;
  /** @type {Map<string, Clone>} */
  #open = new Map();
  /** @type {string | undefined} */
  #temporary;

  /**
   * @param {string} from
   * @param {Revision[]} revisions
   */
  constructor(from, revisions) {
    this.#from = from;
    this.#revisions = revisions;
  }

  /** @param {string} name */
  of(name) {
    const revision = this.#revisions.find((one) => one.name === name);
    if (!revision) throw new Error(`unknown source ${name}`);
    return this.#open.getOrInsertComputed(name, () => new Clone(this.#folderOf(revision), revision));
  }

  /** Removes the clones that were made here. */
  remove() {
    if (this.#temporary) rmSync(this.#temporary, { recursive: true, force: true });
  }

  /** @param {Revision} revision */
  #folderOf({ name, repository }) {
    const place = placeOf(this.#from, repository);
    if (!/^[^/]+:/.test(place)) {
      const folder = [place, `${place}.git`].find(existsSync);
      if (!folder) throw new Error(`no clone of ${repository} at ${place}: clone it there, or name another place with --from`);
      return folder;
    }
    this.#temporary ??= mkdtempSync(path.join(tmpdir(), "capstan-upstream-"));
    const filter = SOURCES[name].isLarge ? ["--filter=blob:none"] : [];
    git(this.#temporary, ["clone", "--quiet", "--bare", ...filter, "--", place, name]);
    return path.join(this.#temporary, name);
  }
}
