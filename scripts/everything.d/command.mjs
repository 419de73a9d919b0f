// The command line of scripts/everything.
import path from "node:path";
import { parseArgs } from "node:util";
import { messageOf } from "../devnet.d/lib/errors.mjs";
import { usageOf } from "../vectors.d/usage.mjs";
import { Tree } from "./inputs.mjs";
import { lock } from "./lock.mjs";
import { readResults, standingsOf } from "./results.mjs";
import { runner } from "./run.mjs";
import { RELEASE, budgetOf, formatList, formatTable, slicesOf } from "./table.mjs";
/** @import { ParseArgsConfig } from "node:util" */
/** @import { Standing } from "./results.mjs" */
/** @import { Step } from "./steps.mjs" */

/** @satisfies {ParseArgsConfig["options"]} */
const OPTIONS = {
  minutes: { type: "string" },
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
 * The steps that are named, by their own name or their slice's, in the order of all. No names are all steps.
 * @param {Step[]} steps
 * @param {string[]} names
 */
function chosen(steps, names) {
  const unknown = names.find((name) => !steps.some((step) => name === step.name || name === step.slice));
  if (unknown !== undefined) throw new UsageError(`there is no slice or step ${unknown}: --list names them`);
  return steps.filter((step) => names.length === 0 || names.some((name) => name === step.name || name === step.slice));
}

/**
 * The slices of these steps: red ones first, then by their oldest result. Having none is oldest.
 * @param {Standing[]} due
 */
function byUrgency(due) {
  const rankOf = (/** @type {string} */ slice) => due.filter(({ step }) => step.slice === slice).map(({ state, last }) => `${state === "FAILED" ? 0 : 1} ${last?.date ?? ""}`).sort()[0];
  return slicesOf(due.map(({ step }) => step)).sort((a, b) => rankOf(a.name).localeCompare(rankOf(b.name)));
}

/**
 * @param {string} root
 * @param {Step[]} all
 */
async function act(root, all) {
  const { values: options, positionals: names } = read();
  if (options.minutes !== undefined && !/^[1-9]\d*$/.test(options.minutes)) throw new UsageError("--minutes takes a whole number above 0");
  const asked = chosen(all, names);
  if (options.help || options.list) {
    console.log(options.help ? usageOf("everything") : formatList(asked).join("\n"));
    return true;
  }
  const unknown = [...readResults(root).keys()].find((name) => !all.some((step) => step.name === name));
  if (unknown) throw new Error(`scripts/results.tsv has a line for ${unknown}, which is no step: rename or remove it`);
  const standings = () => standingsOf(asked, new Tree(root), readResults(root));
  let hasPassed = true;
  if (!options.table) {
    const dir = path.join(root, ".everything");
    lock(dir);
    const run = await runner({ all, root, dir });
    const due = standings().filter(({ state }) => options.again || state !== "passed");
    if (options.minutes === undefined) {
      for (const { step } of due) hasPassed = (await run(step)) && hasPassed;
    } else {
      const end = Date.now() + Number(options.minutes) * 60_000;
      for (const { name, steps } of byUrgency(due)) {
        const fits = Math.round((end - Date.now()) / 60_000) >= budgetOf(steps);
        if (fits && (name !== RELEASE || names.length > 0)) for (const step of steps) await run(step);
      }
    }
  }
  const now = standings();
  console.log(["", ...formatTable(now)].join("\n"));
  const mayBeStale = options.minutes !== undefined || (options.table && names.length === 0);
  return hasPassed && now.every(({ state }) => (mayBeStale ? state !== "FAILED" : state === "passed"));
}

/**
 * Returns the exit code.
 * @param {string} root the repository, in which the steps run
 * @param {Step[]} steps
 */
export async function command(root, steps) {
  try {
    return (await act(root, steps)) ? 0 : 1;
  } catch (error) {
    console.error(`everything: ${messageOf(error)}${error instanceof UsageError ? `\n\n${usageOf("everything")}` : ""}`);
    return error instanceof UsageError ? 2 : 1;
  }
}
