// Holds the results against the explanations.
/** @import { Mutant } from "./listing.mjs" */
/** @import { Verdict } from "./results.mjs" */

/**
 * @typedef {object} Standing
 * @property {string} name of the part
 * @property {Mutant[]} mutants all that it has
 * @property {Mutant[]} wanted
 * @property {(mutant: Mutant) => Verdict["outcome"] | undefined} outcomeOf
 */

const COLUMNS = ["caught", "unviable", "timed out", "explained", "surviving", "not run"];

/**
 * The keys of explained.txt: one or more lines that name mutants, then the reason, indented.
 * @param {string} text
 */
export function explainedIn(text) {
  const blocks = text.replace(/^#.*$/gm, "").split(/\n\s*\n/).filter((block) => block.trim());
  return blocks.flatMap((block) => {
    const lines = block.split("\n").filter(Boolean);
    if (/^\s/.test(lines[0]) || !/^\s+\S/.test(lines.at(-1) ?? "")) throw new Error(`an explanation needs a mutant and an indented reason: ${lines[0]}`);
    return lines.filter((line) => !/^\s/.test(line));
  });
}

/**
 * @param {Standing[]} standings
 * @param {string[]} explained
 * @param {string[]} others the parts that were not asked for
 */
export function report(standings, explained, others) {
  const known = new Set(standings.flatMap(({ mutants }) => mutants.map(({ key }) => key)));
  const gone = explained.filter((key) => !known.has(key) && !others.includes(key.split(":")[0]));
  const faults = gone.map((key) => `no such mutant, so remove or correct its line in explained.txt:\n${key}`);
  const rows = standings.map(({ name, wanted, outcomeOf }) => {
    const columns = wanted.map((mutant) => {
      const [outcome, hasLine] = [outcomeOf(mutant), explained.includes(mutant.key)];
      if (outcome === "survived" && !hasLine) faults.push(`survives at ${mutant.file}:${mutant.line}, so add a test, or a line in explained.txt:\n${mutant.key}`);
      if (outcome === "survived") return hasLine ? "explained" : "surviving";
      if (outcome && hasLine) faults.push(`${outcome}, so remove its line in explained.txt:\n${mutant.key}`);
      return outcome ?? "not run";
    });
    return { name, counts: [columns.length, ...COLUMNS.map((column) => columns.filter((one) => one === column).length)] };
  });
  const total = rows[0].counts.map((_, at) => rows.reduce((sum, { counts }) => sum + counts[at], 0));
  const row = (/** @type {string} */ name, /** @type {(string | number)[]} */ cells) => name.padEnd(9) + cells.map((cell) => String(cell).padStart(11)).join("");
  const closing = `${total[0]} mutants: ${COLUMNS.map((column, at) => `${total[at + 1]} ${column}`).join(", ")}`;
  const lines = [...faults, "", row("part", ["mutants", ...COLUMNS]), ...rows.map(({ name, counts }) => row(name, counts)), "", closing];
  return { lines, passed: faults.length === 0 && total.at(-1) === 0 };
}
