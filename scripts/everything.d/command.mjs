// The command line of scripts/everything.
import path from "node:path";
import { parseArgs } from "node:util";
import { messageOf } from "../devnet.d/lib/errors.mjs";
import { usageOf } from "../vectors.d/usage.mjs";
import { Journal } from "./journal.mjs";
import { lock } from "./lock.mjs";
import { revisionOf } from "./revision.mjs";
import { runSteps } from "./run.mjs";
import { formatTable } from "./table.mjs";
/** @import { ParseArgsConfig } from "node:util" */
/** @import { Step } from "./steps.mjs" */

/** @satisfies {ParseArgsConfig["options"]} */
const OPTIONS = {
  failed: { type: "boolean", default: false },
  again: { type: "boolean", default: false },
  table: { type: "boolean", default: false },
  list: { type: "boolean", default: false },
  help: { type: "boolean", default: false, short: "h" },
};

class UsageError extends Error {}

function read() {
  try {
    return parseArgs({ options: OPTIONS, allowPositionals: true });
  } catch (error) {
    throw new UsageError(messageOf(error));
  }
}

/**
 * The steps that are named, by their own name or their group's, in the order of all. No names are all steps.
 * @param {Step[]} steps
 * @param {string[]} names
 */
function chosen(steps, names) {
  const unknown = names.find((name) => !steps.some((step) => name === step.name || name === step.group));
  if (unknown !== undefined) throw new UsageError(`there is no step ${unknown}; there are ${steps.map(({ name }) => name).join(", ")}`);
  return steps.filter((step) => names.length === 0 || names.some((name) => name === step.name || name === step.group));
}

/**
 * @param {string} root
 * @param {(dir: string) => Promise<Step[]>} stepsIn
 */
async function act(root, stepsIn) {
  const { values: options, positionals } = read();
  if (options.help) {
    console.log(usageOf("everything"));
    return true;
  }
  const dir = path.join(root, ".everything");
  if (!options.table && !options.list) lock(dir);
  const all = await stepsIn(dir);
  const asked = chosen(all, positionals);
  if (options.list) {
    for (const step of asked) console.log(`${step.name.padEnd(18)} ${step.command.join(" ")}`);
    return true;
  }
  const journal = new Journal(dir);
  const revision = revisionOf(root);
  const standingOf = (/** @type {Step} */ step) => journal.standing(step.name, revision);
  let isSameTree = true;
  if (!options.table) {
    const due = asked.filter((step) => {
      const { result } = standingOf(step);
      return options.again || !result || (options.failed && result.outcome === "failed");
    });
    isSameTree = await runSteps(due, { all, root, dir, journal, revision });
  }
  const standings = asked.map(standingOf);
  console.log(formatTable(revision, standings, all.length - asked.length).join("\n"));
  return isSameTree && standings.every(({ result }) => result?.outcome === "passed");
}

/**
 * Returns the exit code.
 * @param {string} root the repository, in which the steps run
 * @param {(dir: string) => Promise<Step[]>} stepsIn is told the folder in which the steps may keep files
 */
export async function command(root, stepsIn) {
  try {
    return (await act(root, stepsIn)) ? 0 : 1;
  } catch (error) {
    console.error(`everything: ${messageOf(error)}${error instanceof UsageError ? `\n\n${usageOf("everything")}` : ""}`);
    return error instanceof UsageError ? 2 : 1;
  }
}
