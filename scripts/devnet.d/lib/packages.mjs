// The npm packages of the local network, installed from the lock file when it has changed.
import { createHash } from "node:crypto";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { outputOf } from "./command.mjs";
import { packageDir } from "./layout.mjs";

/** Holds the hash of the lock file that is installed; `scripts/setup` writes the same. */
const STAMP = path.join(packageDir, "node_modules", ".installed");

/** @param {(text: string) => void} [step] is told if there is something to install */
export async function installPackages(step = console.log) {
  const wanted = createHash("sha256")
    .update(readFileSync(path.join(packageDir, "package-lock.json")))
    .digest("hex");
  if (existsSync(STAMP) && readFileSync(STAMP, "utf8").trim() === wanted) return;
  step("installing the execution client and the beacon node with npm");
  await outputOf("npm", ["ci", "--no-audit", "--no-fund", "--loglevel=error"], { cwd: packageDir, timeoutMillis: 0 });
  writeFileSync(STAMP, `${wanted}\n`);
}
