// Wrong wall clocks for operators, made with a preloaded libfaketime. Their monotonic clocks stay right.
import { existsSync, readdirSync } from "node:fs";
import path from "node:path";
/** @import { Network } from "./network.mjs" */

const LIBRARIES = "/usr/lib";
const FAKETIME = "faketime/libfaketimeMT.so.1";

/** Debian's libfaketime; `scripts/setup` installs it. */
export function faketimeLibrary(root = LIBRARIES) {
  for (const name of readdirSync(root)) {
    const file = path.join(root, name, FAKETIME);
    if (existsSync(file)) return file;
  }
  throw new Error(`no ${FAKETIME} in ${root}: scripts/setup installs it (Debian package libfaketime)`);
}

const preloaded = () => ({ LD_PRELOAD: faketimeLibrary(), FAKETIME_DONT_FAKE_MONOTONIC: "1", DONT_FAKE_MONOTONIC: "1" });

/**
 * The environment of a process whose clock is off by the seconds in a file, which may change while it runs.
 * @param {string} file
 */
export const clockFromFile = (file) => ({ ...preloaded(), FAKETIME_TIMESTAMP_FILE: file, FAKETIME_CACHE_DURATION: "1" });

/**
 * Starts `operator` with a wall clock that is `seconds` ahead.
 * @param {Network} net
 * @param {{ operator: number, seconds: number }} input
 */
export async function startWithWrongClock(net, { operator, seconds }) {
  net.startOperator(operator, { env: { ...preloaded(), FAKETIME: `+${seconds}` } });
}
