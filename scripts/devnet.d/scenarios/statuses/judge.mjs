// Compares a node's status with the expected one, in every form: `/v1/status`, `capstan status`, the metric, `/v1/validators`.
import { bytesOf } from "../../lib/hex.mjs";
/** @import { Status, ValidatorState } from "../../lib/types.mjs" */

/** `sharesData` of a registration: a signature, the key of each operator's share, each share encrypted to its operator. */
const SIGNATURE_BYTES = 96;
const KEY_BYTES = 48;
const ENCRYPTED_BYTES = 256;

/**
 * What a node said at one moment: its status, the text of `capstan status`, `capstan_ready` and its validators.
 * @typedef {{ status: Status, told: string, metric: number | null, validators: ValidatorState[] }} Account
 */

/**
 * What it should say. Each reason and each note must be there, and no other; of the validators, those named must stand so.
 * @typedef {{ isReady: boolean, because?: RegExp[], notes?: RegExp[], validators?: { key: string, state: string, because: RegExp }[] }} Expected
 */

/**
 * `sharesData` with another last byte in the encrypted share of the operator at this place among `operators`.
 * @param {string} sharesData
 * @param {{ place: number, operators: number }} whose
 */
export function garbleShare(sharesData, { place, operators }) {
  const bytes = bytesOf(sharesData);
  if (bytes.length !== SIGNATURE_BYTES + operators * (KEY_BYTES + ENCRYPTED_BYTES)) throw new Error(`${bytes.length} bytes are no shares of ${operators} operators`);
  const last = SIGNATURE_BYTES + operators * KEY_BYTES + (place + 1) * ENCRYPTED_BYTES - 1;
  bytes[last] ^= 1;
  return `0x${bytes.toString("hex")}`;
}

/**
 * The value of a metric without labels; null if there is none.
 * @param {string} text
 * @param {string} name
 */
export function metricIn(text, name) {
  const line = text.split("\n").find((one) => one.startsWith(`${name} `));
  return line === undefined ? null : Number(line.slice(name.length + 1));
}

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
 */
function compare(what, said, expected) {
  const missing = expected.filter((pattern) => !said.some((text) => pattern.test(text))).map((pattern) => `no ${what} like ${pattern}`);
  const surplus = said.filter((text) => !expected.some((pattern) => pattern.test(text))).map((text) => `a ${what} too many: ${text}`);
  return [...missing, ...surplus];
}

/**
 * What is wrong with an account, in words; nothing if it is as expected.
 * @param {Account} account
 * @param {Expected} expected
 */
export function faultsIn({ status, told, metric, validators }, { isReady, because = [], notes = [], validators: named = [] }) {
  const faults = [...compare("reason", status.not_ready_because, because), ...compare("note", status.notes, notes)];
  if (status.ready !== isReady) faults.push(`ready is ${status.ready}`);
  if (metric !== Number(isReady)) faults.push(`capstan_ready is ${metric}`);
  const [headline, ...reasons] = verdictIn(told);
  if (!headline.startsWith(isReady ? "ready," : "NOT READY,")) faults.push(`capstan status begins with: ${headline}`);
  const same = [...status.not_ready_because.map((why) => `  because ${why}`), ...status.notes.map((note) => `  note: ${note}`)];
  if (reasons.join("\n") !== same.join("\n")) faults.push("capstan status says something else than /v1/status");
  for (const { key, state, because: cause } of named) {
    const found = validators.find((one) => one.public_key === key);
    if (found?.state !== state || !cause.test(found.because)) faults.push(`validator ${key.slice(0, 10)} is ${found ? `${found.state}: ${found.because}` : "not there"}`);
  }
  return faults;
}
