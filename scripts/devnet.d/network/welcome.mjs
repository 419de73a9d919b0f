// The last words of `up`: what runs, and what to do with it.
import path from "node:path";
import { Layout } from "../lib/layout.mjs";
import { clusterValidators } from "../lib/plans.mjs";

/**
 * A path as the user would type it here.
 * @param {string} file
 */
function typed(file) {
  const near = path.relative(process.cwd(), file);
  const text = near.startsWith("..") || !near.includes("/") ? file : near;
  return /^[\w./-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}

/**
 * @param {Layout} layout
 * @param {{ program: string, secondsPerSlot: number }} running
 */
export function welcome(layout, { program, secondsPerSlot }) {
  const devnet = (/** @type {string} */ words) => `scripts/devnet ${words}${layout.dir === new Layout().dir ? "" : ` --dir ${typed(layout.dir)}`}`;
  return `
A local Ethereum is running, with slots of ${secondsPerSlot} s: an execution client, a beacon node and four Capstan operators.
The operators sign together for ${clusterValidators(layout.plan).length} validators. Any three of them are enough, and none holds a validator's key.

The page of operator 1: ${layout.apiUrl(1)}/

Three things to try:
  ${typed(program)} status --config ${typed(layout.configFile(1))}
      what operator 1 says of itself
  ${devnet("kill 4")}
      the other three go on attesting, and the page shows who is missing
  ${devnet("check --short")}
      verifies blocks, fee recipients and the other duties on the chain

To stop it: ${devnet("down")}
The logs are in ${typed(layout.logDir)}`;
}
