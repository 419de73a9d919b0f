// The command line of scripts/vectors.
import path from "node:path";
import { parseArgs } from "node:util";
import { messageOf } from "../devnet.d/lib/errors.mjs";
import { repository } from "../devnet.d/lib/layout.mjs";
import { layOut } from "./folder.mjs";
import { PUBLIC } from "./git.mjs";
import { usageOf } from "./usage.mjs";
/** @import { ParseArgsConfig } from "node:util" */
/** @import { VectorSet } from "./sets.mjs" */

/** @satisfies {ParseArgsConfig["options"]} */
const OPTIONS = {
  from: { type: "string", default: process.env.CAPSTAN_VECTORS_FROM || PUBLIC },
  python: { type: "string", default: process.env.CAPSTAN_PYTHON || undefined },
  "without-gloas": { type: "boolean", default: false },
  dir: { type: "string", default: path.join(repository, ".vectors") },
  help: { type: "boolean", default: false, short: "h" },
};

/**
 * Returns the exit code.
 * @param {VectorSet[]} sets
 */
export async function command(sets) {
  let options;
  try {
    options = parseArgs({ options: OPTIONS }).values;
  } catch (error) {
    console.error(`vectors: ${messageOf(error)}\n\n${usageOf("vectors")}`);
    return 2;
  }
  if (options.help) {
    console.log(usageOf("vectors"));
    return 0;
  }
  const dir = path.resolve(options.dir);
  const wanted = sets.filter(({ name }) => !(options["without-gloas"] && name === "gloas"));
  try {
    const { isNew, names } = await layOut(dir, wanted, options);
    const absent = sets.filter(({ name }) => !names.includes(name)).map(({ name }) => `, without ${name}`);
    console.log(`the reference vectors are in ${dir}${isNew ? "" : " already"}${absent.join("")}`);
    return 0;
  } catch (error) {
    console.error(`vectors: ${messageOf(error)}`);
    return 1;
  }
}
