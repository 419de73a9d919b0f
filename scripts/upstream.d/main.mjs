// The command line of scripts/upstream.
import { existsSync } from "node:fs";
import path from "node:path";
import { parseArgs } from "node:util";
import { messageOf } from "../devnet.d/lib/errors.mjs";
import { repository } from "../devnet.d/lib/layout.mjs";
import { PUBLIC } from "../vectors.d/git.mjs";
import { usageOf } from "../vectors.d/usage.mjs";
import { Clones } from "./clones.mjs";
import { Checkout } from "./files.mjs";
import { PAGE, readPage } from "./page.mjs";
import { review } from "./review.mjs";
/** @import { ParseArgsConfig } from "node:util" */

/** @satisfies {ParseArgsConfig["options"]} */
const OPTIONS = {
  from: { type: "string", default: process.env.CAPSTAN_UPSTREAM_FROM || PUBLIC },
  checkout: { type: "string", default: repository },
  help: { type: "boolean", default: false, short: "h" },
};

/** Returns the exit code. */
function main() {
  const { values, positionals } = parseArgs({ options: OPTIONS, allowPositionals: true });
  if (values.help) {
    console.log(usageOf("upstream"));
    return 0;
  }
  if (!existsSync(path.join(values.checkout, "node"))) throw new Error(`not a checkout of Capstan: ${values.checkout}`);
  const ours = new Checkout(values.checkout);
  const page = readPage((ours.has(PAGE) ? ours : new Checkout(repository)).read(PAGE));
  const names = page.revisions.map(({ name }) => name);
  const asked = positionals.map((name) => name.toLowerCase());
  const unknown = asked.find((name) => !names.includes(name));
  if (unknown !== undefined) throw new Error(`unknown source ${unknown}: choose from ${names.join(", ")}`);
  const clones = new Clones(values.from, page.revisions);
  try {
    const chosen = page.revisions.filter(({ name }) => asked.length === 0 || asked.includes(name));
    return review(chosen, { ours, clones, accepted: page.accepted });
  } finally {
    clones.remove();
  }
}

try {
  process.exitCode = main();
} catch (error) {
  console.error(`upstream: ${messageOf(error)}`);
  process.exitCode = 2;
}
