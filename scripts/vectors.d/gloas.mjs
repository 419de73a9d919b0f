// The vectors of Gloas: made by the programs in gloas/ with the executable consensus specification, which is a Python package.
import { copyFileSync, mkdirSync } from "node:fs";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { messageOf } from "../devnet.d/lib/errors.mjs";
import { run } from "./programs.mjs";
/** @import { Places, Settings } from "./sets.mjs" */

/** @param {string} name */
const here = (name) => fileURLToPath(new URL(`gloas/${name}`, import.meta.url));

const PYTHONS = ["python3", "python3.14"];
/** The package does not install on 3.15; and Debian's Python lacks `ensurepip` until python3-venv is installed. */
const FITS = "import sys, ensurepip; sys.exit(sys.version_info[:2] != (3, 14))";
const OTHERWISE = "Or leave out the vectors of Gloas with --without-gloas.";

/** @param {Settings} settings */
export async function findPython({ python }) {
  const candidates = python ? [python] : PYTHONS;
  for (const candidate of candidates) {
    if (await run(candidate, ["-c", FITS]).then(() => true, () => false)) return candidate;
  }
  throw new Error(`the vectors of Gloas need Python 3.14 with its module venv; tried: ${candidates.join(", ")}.\nInstall one, or name it with --python. ${OTHERWISE}`);
}

/** @param {Places & Settings} context */
export async function makeGloas(context) {
  const environment = path.join(context.work, "python");
  const python = path.join(environment, "bin", "python");
  await run(await findPython(context), ["-m", "venv", environment]);
  try {
    await run(python, ["-m", "pip", "install", "--quiet", "--no-input", "--no-deps", "--only-binary=:all:", "--requirement", here("requirements.txt")]);
  } catch (error) {
    const remedy = `Check the network and run this again, or name a mirror in PIP_INDEX_URL. ${OTHERWISE}`;
    throw new Error(`cannot install the consensus specification: ${messageOf(error)}\n${remedy}`, { cause: error });
  }
  const cwd = path.join(context.out, "gloas");
  mkdirSync(cwd);
  for (const program of ["ssz_static.py", "ssv_examples.py"]) await run(python, [here(program)], { cwd });
  // Recorded on a local chain: no program makes the same block again.
  copyFileSync(here("chain_minimal.json"), path.join(cwd, "chain_minimal.json"));
}
