// A build by cargo, with a line of progress in the place of one for each crate.
import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { stripVTControlCharacters } from "node:util";
import { repository } from "./layout.mjs";

const PROGRESS = /^\s*Building \[.*\] +(\d+)\/(\d+)/;
/** Warnings, errors and the wait for another cargo are passed on. */
const ROUTINE = /^\s*($|(Building|Compiling|Downloaded|Downloading|Fetch|Finished|Updating) )/;
/** Cargo draws its progress for a terminal only, unless it is told to. */
const ENV = { CARGO_TERM_PROGRESS_WHEN: "always", CARGO_TERM_PROGRESS_WIDTH: "100" };
const PROGRESS_MILLIS = 30_000;

/**
 * Runs `cargo build`; rejects when it fails. `step` is told how far it is, every `everyMillis`. The user's variables come before `env`.
 * @param {string[]} args
 * @param {{ step: (text: string) => void, signal?: AbortSignal, env?: NodeJS.ProcessEnv, everyMillis?: number }} options
 * @returns {Promise<void>}
 */
export function cargoBuild(args, { step, signal, env, everyMillis = PROGRESS_MILLIS }) {
  const child = spawn("cargo", ["build", ...args], { cwd: repository, env: { ...env, ...process.env, ...ENV }, signal, stdio: ["ignore", "inherit", "pipe"] });
  let progress = "fetching the dependencies";
  createInterface({ input: child.stderr }).on("line", (line) => {
    const text = stripVTControlCharacters(line);
    const [, done, all] = PROGRESS.exec(text) ?? [];
    if (all) progress = `${done} of ${all} build steps are done${Number(done) > 0.9 * Number(all) ? "; the last ones are the largest" : ""}`;
    else if (!ROUTINE.test(text)) console.error(text);
  });
  const timer = setInterval(() => step(progress), everyMillis);
  child.on("close", () => clearInterval(timer));
  return new Promise((resolve, reject) => {
    child.on("error", (error) => reject(new Error(`cannot run cargo: ${error.message}. Install Rust with rustup`)));
    child.on("close", (code, ended) => (code === 0 ? resolve() : reject(new Error(`the build failed: cargo ended with ${code ?? ended}; its message is above`))));
  });
}
