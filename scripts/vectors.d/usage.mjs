import { readFileSync } from "node:fs";

/**
 * The comment at the head of a script in `scripts/`.
 * @param {string} script
 */
export function usageOf(script) {
  const [, ...lines] = readFileSync(new URL(`../${script}`, import.meta.url), "utf8").split("\n");
  const end = lines.findIndex((line) => !line.startsWith("#"));
  return lines.slice(0, end).map((line) => line.slice(2)).join("\n");
}
