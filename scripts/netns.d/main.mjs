// Builds the programs, makes the namespaces, runs the scenario in the chain's namespace, and removes everything again.
import { spawn } from "node:child_process";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { messageOf } from "../devnet.d/lib/errors.mjs";
import { onInterrupt } from "../devnet.d/lib/interrupt.mjs";
import { installPackages } from "../devnet.d/lib/packages.mjs";
import { Processes } from "../devnet.d/lib/processes.mjs";
import { buildProgram } from "../devnet.d/lib/programs.mjs";
import { clearFolder } from "../devnet.d/network/up.mjs";
import { NetnsLayout } from "./layout.mjs";
import { Namespaces, needsNamespaces, within } from "./namespaces.mjs";
/** @import { ParseArgsConfig } from "node:util" */

/** @satisfies {ParseArgsConfig["options"]} */
const OPTIONS = {
  binary: { type: "string" },
  switch: { type: "string" },
  talker: { type: "string" },
  part: { type: "string" },
  subnets: { type: "string" },
  dir: { type: "string" },
  short: { type: "boolean", default: false },
};

const read = () => parseArgs({ options: OPTIONS });

/** @typedef {ReturnType<typeof read>["values"]} Options */

/** @typedef {Awaited<ReturnType<typeof programs>>} Programs */

const PARTS = ["duties", "returns"];

/** @param {Options} options */
const programs = async (options) => ({
  capstan: options.part === "returns" ? "" : await buildProgram("capstan", { given: options.binary }),
  netswitch: await buildProgram("netswitch", { given: options.switch }),
  talker: await buildProgram("talker", { given: options.talker }),
});

/**
 * Starts the scenario. `code` is its exit code, `end` tells it to end.
 * @param {Namespaces} namespaces
 * @param {Programs} programs
 * @param {Options} options
 */
function startScenario(namespaces, { capstan, netswitch, talker }, options) {
  const script = fileURLToPath(new URL("scenario.mjs", import.meta.url));
  const args = [script, "--run", String(namespaces.run), "--capstan", capstan, "--switch", netswitch, "--talker", talker];
  if (options.part) args.push("--part", options.part);
  if (options.subnets) args.push("--subnets", options.subnets);
  if (options.dir) args.push("--dir", options.dir);
  if (options.short) args.push("--short");
  const inside = within(namespaces.chain, process.execPath, args);
  const child = spawn(inside.command, inside.args, { stdio: "inherit" });
  /** @type {Promise<number>} */
  const code = new Promise((resolve, reject) => {
    child.on("error", reject);
    child.on("exit", (status) => resolve(status ?? 1));
  });
  return { code, end: () => child.kill("SIGTERM") };
}

/**
 * The scenario's exit code. Whatever happens, its processes end before the namespaces go.
 * @param {Programs} found
 * @param {Options} options
 */
async function run(found, options) {
  const namespaces = new Namespaces(process.pid);
  /** @type {ReturnType<typeof startScenario> | null} */
  let scenario = null;
  onInterrupt(async () => {
    scenario?.end();
    await scenario?.code;
    namespaces.remove();
  });
  try {
    namespaces.create();
    scenario = startScenario(namespaces, found, options);
    return await scenario.code;
  } finally {
    namespaces.remove();
  }
}

try {
  const { values: options } = read();
  if (options.part !== undefined && !PARTS.includes(options.part)) throw new Error(`--part is one of ${PARTS.join(", ")}`);
  needsNamespaces();
  const layout = new NetnsLayout({ dir: options.dir });
  clearFolder(layout, new Processes(layout));
  await installPackages();
  process.exitCode = await run(await programs(options), options);
} catch (error) {
  const printed = error instanceof Error && "stderr" in error ? String(error.stderr ?? "").trim() : "";
  console.error(`netns: ${printed || messageOf(error)}`);
  process.exitCode = 1;
}
