// The handbook's commands, so that what is tested is what is printed.
import { readFileSync } from "node:fs";
import path from "node:path";
import { repository } from "./layout.mjs";

/**
 * The text of a page of the manual, without its samples of output and its diagrams, which are no commands.
 * @param {string} page
 */
export const withoutSamples = (page) => readFileSync(path.join(repository, "deploy/manual", page), "utf8").replace(/^```(?:console|text)\n[^]*?^```$/gm, "");

/**
 * The indented code blocks between a heading of a page of the manual and the next heading.
 * @param {string} page
 * @param {string} heading
 */
export function blocks(page, heading) {
  const sections = withoutSamples(page).split(/^#+ /m);
  const found = sections.find((section) => section.startsWith(`${heading}\n`))?.match(/(^ {4}.*\n)+/gm);
  if (!found) throw new Error(`${page} has no commands under "${heading}"`);
  return found.map((block) => block.replace(/^ {4}/gm, "").trimEnd());
}

/**
 * Replaces what a reader would replace. Throws if a text is missing, since a default address would stay in its place.
 * @param {string} text
 * @param {Record<string, string>} replacements
 */
export function adapt(text, replacements) {
  return Object.entries(replacements).reduce((adapted, [printed, own]) => {
    if (!adapted.includes(printed)) throw new Error(`"${printed}" is not in: ${text}`);
    return adapted.replace(printed, () => own);
  }, text);
}
