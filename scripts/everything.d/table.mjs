// The table of results, and the list of steps.
/** @import { Standing } from "./results.mjs" */
/** @import { Step } from "./steps.mjs" */

/** The name that selects the steps of the release check, as that of a slice selects its own. */
export const RELEASE = "release";

/** @param {Step[]} steps */
export const budgetOf = (steps) => steps.reduce((sum, { minutes }) => sum + minutes, 0);

/** @param {Step[]} steps */
export const slicesOf = (steps) => [...new Set(steps.map(({ slice }) => slice))].map((name) => ({ name, steps: steps.filter(({ slice }) => slice === name) }));

/** @param {Step[]} steps */
export function formatList(steps) {
  const lines = slicesOf(steps).flatMap(({ name, steps: own }) => [
    `${name}: ${budgetOf(own)} min`,
    ...own.map((step) => `  ${step.name.padEnd(22)} ${String(step.minutes).padStart(3)}  ${step.command.join(" ")}`),
  ]);
  return [...lines, "", `${steps.length} steps, ${budgetOf(steps)} minutes on two slow cores`];
}

/** @param {Standing[]} standings */
export function formatTable(standings) {
  const rows = [
    ["slice", "step", "result", "commit", "date", "minutes", "closing line"],
    ...standings.map(({ step, state, last }) => [step.slice, step.name, state, ...(last ? [last.commit, last.date, last.minutes, last.line] : [])]),
  ];
  const width = (/** @type {number} */ column) => Math.max(...rows.map((row) => row[column]?.length ?? 0));
  const named = (/** @type {Standing["state"]} */ wanted) => standings.filter(({ state }) => state === wanted).map(({ step }) => step.name);
  const sum = [`${named("passed").length} passed, ${named("FAILED").length} failed`];
  for (const state of /** @type {const} */ (["FAILED", "stale", "not run"])) if (named(state).length > 0) sum.push(`${state}: ${named(state).join(", ")}`);
  return [...rows.map((row) => row.map((cell, column) => cell.padEnd(width(column))).join("  ").trimEnd()), "", sum.join("; ")];
}
