// What the book and the test of links read from a Markdown page.

/** @param {string} page */
const prose = (page) => page.replace(/^```[^]*?^```/gm, "");

/**
 * The links to other files or to headings, without those to the web.
 * @param {string} page
 */
export const linksOf = (page) =>
  [...prose(page).matchAll(/\]\((?![a-z]+:)([^)\s#]*)(?:#([^)\s]*))?\)/g)].map(([, file, anchor]) => ({ file, anchor }));

/**
 * The anchors, as repository hosts and mdBook make them from headings.
 * @param {string} page
 */
export function anchorsOf(page) {
  const headings = [...prose(page).matchAll(/^#+ (.*)/gm)].map(([, heading]) => heading.toLowerCase().replace(/[^\w -]/g, "").replaceAll(" ", "-"));
  return [...headings, ...[...page.matchAll(/<a id="([^"]+)"/g)].map(([, id]) => id)];
}

/**
 * mdBook's SUMMARY.md for the manual's contents: a part for each heading, and a chapter for each list item that begins with a link.
 * @param {string} contents
 */
export function summaryOf(contents) {
  const lines = contents.split("\n").flatMap((line) => (line.startsWith("## ") ? ["", line.slice(1), ""] : (/^\* \[[^\]]+\]\([A-Z-]+\.md\)/.exec(line) ?? [])));
  return ["# Summary", "", "[Contents](index.md)", ...lines, ""].join("\n");
}
