// The previous release, made of this repository's history by its own scripts.
import { existsSync, mkdirSync } from "node:fs";
import path from "node:path";
import { runVisibly } from "../../lib/command.mjs";
import { repository } from "../../lib/layout.mjs";
import { run } from "../../network/debian/machine.mjs";

const COMMIT = "7fa2f4f3";
const SOURCES = path.join(repository, "target", `release-${COMMIT}`);
const GIVEN = process.env.CAPSTAN_INSTALL_FROM;
/** Its program, which is there after `buildPrevious`. */
export const PREVIOUS = GIVEN ? path.resolve(GIVEN) : path.join(SOURCES, "target/debug/capstan");

/** Unpacks its sources, and builds it unless that was done. Returns the time of its commit. */
export async function buildPrevious() {
  const time = await run("git", "-C", repository, "log", "-1", "--format=%ct", COMMIT).catch((cause) => {
    throw new Error(`this clone lacks the release ${COMMIT}: run git fetch --unshallow`, { cause });
  });
  mkdirSync(SOURCES, { recursive: true });
  await run("sh", "-c", 'git -C "$0" archive "$1" | tar -x -C "$2"', repository, COMMIT, SOURCES);
  if (!GIVEN && !existsSync(PREVIOUS)) await runVisibly("env", [`CAPSTAN_COMMIT=${COMMIT}`, "cargo", "build", "--locked", "-p", "capstan", "--target-dir", "target"], { cwd: SOURCES });
  return time;
}

/** @param {string} out the directory for its Debian package */
export async function packPrevious(out) {
  await run("env", `SOURCE_DATE_EPOCH=${await buildPrevious()}`, path.join(SOURCES, "scripts/package"), "--binary", PREVIOUS, "--out", out, "deb");
}
