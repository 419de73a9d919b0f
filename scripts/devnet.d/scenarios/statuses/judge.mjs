// Compares a node's status with the expected one, in every form: `/v1/status`, `capstan status`, the metric, `/v1/validators`.
/** @import { Status, ValidatorState } from "../../lib/types.mjs" */

/**
 * What a node said at one moment: its status, the text of `capstan status`, `capstan_ready` and its validators.
 * @typedef {{ status: Status, told: string, metric: number | null, validators: ValidatorState[] }} Account
 */

/**
 * What it should say. Each reason and each note must be there, and no other but those that `mayNote` allows; of the validators, those named must stand so.
 * @typedef {{ isReady: boolean, because?: RegExp[], notes?: RegExp[], mayNote?: RegExp[], validators?: { key: string, state: string, because: RegExp }[] }} Expected
 */

/**
 * What `capstan status` says of readiness: its first lines, up to the figures.
 * @param {string} told
 */
export function verdictIn(told) {
  const lines = told.split("\n");
  const end = lines.findIndex((line, at) => at > 0 && !line.startsWith("  "));
  return lines.slice(0, end < 0 ? lines.length : end);
}

/**
 * @param {string} what
 * @param {string[]} said
 * @param {RegExp[]} expected
 * @param {RegExp[]} allowed
 */
function compare(what, said, expected, allowed = []) {
  const missing = expected.filter((pattern) => !said.some((text) => pattern.test(text))).map((pattern) => `no ${what} like ${pattern}`);
  const surplus = said.filter((text) => ![...expected, ...allowed].some((pattern) => pattern.test(text))).map((text) => `a ${what} too many: ${text}`);
  return [...missing, ...surplus];
}

/**
 * What is wrong with an account, in words; nothing if it is as expected.
 * @param {Account} account
 * @param {Expected} expected
 */
export function faultsIn({ status, told, metric, validators }, { isReady, because = [], notes = [], mayNote = [], validators: named = [] }) {
  const faults = [...compare("reason", status.not_ready_because, because), ...compare("note", status.notes, notes, mayNote)];
  if (status.ready !== isReady) faults.push(`ready is ${status.ready}`);
  if (metric !== Number(isReady)) faults.push(`capstan_ready is ${metric}`);
  const [headline, ...reasons] = verdictIn(told);
  if (!headline.startsWith(isReady ? "ready," : "NOT READY,")) faults.push(`capstan status begins with: ${headline}`);
  const sentences = status.causes.map(({ sentence }) => sentence);
  if (String(sentences.toSorted()) !== String([...status.not_ready_because, ...status.notes].toSorted())) faults.push("the causes are not the reasons and the notes");
  // A consequence may be told in other words, and a remedy is no cause.
  const lines = reasons.filter((line) => !line.startsWith("    -> "));
  const isTold = status.causes.every(({ code, sentence, explained_by: root }) => lines.some((line) => line.endsWith(root ? ` [${code}]` : ` ${sentence} [${code}]`)));
  if (!isTold || lines.length !== status.causes.length) faults.push("capstan status says something else than /v1/status");
  for (const { key, state, because: cause } of named) {
    const found = validators.find((one) => one.public_key === key);
    if (found?.state !== state || !cause.test(found.because)) faults.push(`validator ${key.slice(0, 10)} is ${found ? `${found.state}: ${found.because}` : "not there"}`);
  }
  return faults;
}
