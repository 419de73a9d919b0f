// A data directory on a file system of its own, in memory, that can be made as small as a fault needs. Its free space and its errors are the kernel's.
import { appendFileSync, mkdirSync, rmSync, statfsSync } from "node:fs";
import path from "node:path";
import { outputOf } from "../../lib/command.mjs";

const MIB = 2 ** 20;
/** Only what is written takes memory. */
const ROOMY = "size=100g";
const BALLAST = "ballast";

/** @param {string} dir */
export async function mountDisk(dir) {
  mkdirSync(dir, { recursive: true, mode: 0o700 });
  await outputOf("mount", ["-t", "tmpfs", "-o", `${ROOMY},mode=700`, "tmpfs", dir]);
}

/** @type {(dir: string, size: string) => Promise<string>} */
const resize = (dir, size) => outputOf("mount", ["--options-mode", "ignore", "-o", `remount,${size}`, dir]);

/**
 * @param {string} dir
 * @param {number} mebibytes
 */
export async function leaveFree(dir, mebibytes) {
  const { blocks, bfree, bsize } = statfsSync(dir);
  await resize(dir, `size=${(blocks - bfree) * bsize + mebibytes * MIB}`);
}

/** @param {string} dir */
export async function fillDisk(dir) {
  // A file system cannot shrink below what it holds, and the node is writing.
  await leaveFree(dir, 8);
  try {
    for (;;) appendFileSync(path.join(dir, BALLAST), Buffer.alloc(MIB));
  } catch (error) {
    if (!(error instanceof Error && "code" in error && error.code === "ENOSPC")) throw error;
  }
}

/** @param {string} dir */
export async function freeDisk(dir) {
  rmSync(path.join(dir, BALLAST), { force: true });
  await resize(dir, ROOMY);
}
