// What a result is a result of.
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { lstatSync, readFileSync, readlinkSync } from "node:fs";
import path from "node:path";

/**
 * The commit; for a modified tree `COMMIT+HASH`, with a hash of the modifications. New files count, unless git ignores them.
 * @param {string} root
 */
export function revisionOf(root) {
  /** @param {...string} args */
  const git = (...args) => execFileSync("git", ["--no-optional-locks", ...args], { cwd: root, encoding: "utf8", stdio: "pipe", maxBuffer: 1 << 28 });
  const commit = git("rev-parse", "HEAD").trim();
  const changes = git("status", "--porcelain", "-z", "--no-renames", "--untracked-files=all").split("\0").filter(Boolean);
  if (changes.length === 0) return commit;
  const hash = createHash("sha256");
  for (const name of changes.map((line) => line.slice(3)).sort()) {
    const file = path.join(root, name);
    const stat = lstatSync(file, { throwIfNoEntry: false });
    const content = stat?.isFile() ? readFileSync(file) : stat?.isSymbolicLink() ? readlinkSync(file) : "";
    hash.update(`${name}\0${stat?.mode}\0${content.length}\0`).update(content);
  }
  return `${commit}+${hash.digest("hex").slice(0, 12)}`;
}

/**
 * As people read it, and as the folder of its logs is named.
 * @param {string} revision
 */
export const short = (revision) => revision.replace(/^(\w{8})\w*/, "$1");
