// Whether a client has pruned a block, and what the tools that warn have said: pure judgements.

/**
 * What a client answers about a block with a registration: a result, or the words of its refusal.
 * @typedef {{ receipts: unknown, receipt: unknown, logs: unknown, logsByHash: unknown }} Answers
 */

/**
 * The questions whose answers hold a log, in whatever form.
 * @param {Answers} answers
 */
export const withLogs = (answers) => Object.entries(answers).flatMap(([name, answer]) => (JSON.stringify(answer ?? null).includes('"topics"') ? name : []));

/**
 * How many shares would sign by a tool's text; null if it does not say, or says different things.
 * @param {string} text
 */
export function sharesIn(text) {
  const said = new Set([...text.matchAll(/\b(\d+) of (\d+) shares would sign/g)].map(([, signing, all]) => `${signing} of ${all}`));
  return said.size === 1 ? [...said][0] : null;
}
