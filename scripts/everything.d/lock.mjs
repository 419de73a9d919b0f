// One run at a time. The lock is the kernel's, so it goes with its process however that ends.
import { spawnSync } from "node:child_process";
import { mkdirSync, openSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";

/**
 * Holds the lock until this program ends; throws if another has it.
 * @param {string} dir
 */
export function lock(dir) {
  mkdirSync(dir, { recursive: true });
  const file = path.join(dir, "lock");
  // Node.js has no flock(2). The lock belongs to the open file, which stays open here when the program flock has ended.
  const { error, status, stderr } = spawnSync("flock", ["--nonblock", "3"], { stdio: ["ignore", "ignore", "pipe", openSync(file, "a")] });
  if (error) throw new Error(`cannot run flock (${error.message}): this takes Linux, with util-linux`);
  if (status === 1) throw new Error(`another run is going on (process ${readFileSync(file, "utf8").trim()}). Wait for it, or end it; --table shows how far it is.`);
  if (status !== 0) throw new Error(`cannot lock ${file}: ${stderr}`);
  writeFileSync(file, `${process.pid}\n`);
}
