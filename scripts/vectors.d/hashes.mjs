// Hashes of the files in a folder.
import { createHash } from "node:crypto";
import { readFileSync, readdirSync } from "node:fs";
import path from "node:path";

/** @param {string | Buffer} bytes */
const sha256 = (bytes) => createHash("sha256").update(bytes).digest("hex");

/**
 * @param {string} folder
 * @returns {string[]} paths below it
 */
const filesIn = (folder) =>
  readdirSync(folder, { withFileTypes: true }).flatMap((entry) =>
    entry.isDirectory() ? filesIn(path.join(folder, entry.name)).map((file) => `${entry.name}/${file}`) : [entry.name],
  );

/**
 * The SHA-256 of each file, by its path below `folder`, in the order of the paths.
 * @param {string} folder
 * @returns {[string, string][]}
 */
export const hashesIn = (folder) => filesIn(folder).sort().map((file) => [file, sha256(readFileSync(path.join(folder, file)))]);

/**
 * One hash for names and contents: the SHA-256 of what `sha256sum` prints for the files.
 * @param {[string, string][]} hashes
 */
export const hashOfAll = (hashes) => sha256(hashes.map(([file, hash]) => `${hash}  ${file}\n`).join(""));
