// Whether a committee has signed the gas limit that some of its operators have set. A signature that verifies has had its quorum.
import { SLOTS_PER_EPOCH } from "../lib/layout.mjs";
import { clusterValidators } from "../lib/plans.mjs";
import { examples, span } from "../lib/report.mjs";
import { inWindow } from "../lib/window.mjs";
import { readRelayLog } from "../network/relay-process.mjs";
import { publicKeyHex } from "../network/setup/validators.mjs";
/** @import { Window } from "../lib/types.mjs" */
/** @import { Network } from "../network/network.mjs" */

/** A validator registers in the slot that leaves the same remainder by this as its index. */
const REGISTRATION_SLOTS = 10 * SLOTS_PER_EPOCH;

/**
 * Those of `due` that were not signed with the gas limit, or with another one too.
 * @template K
 * @param {K[]} due
 * @param {{ key: K, gasLimit: number | undefined }[]} signed
 * @param {number} gasLimit
 */
export function withoutGasLimit(due, signed, gasLimit) {
  return due.filter((key) => {
    const own = signed.filter((each) => each.key === key);
    return own.length === 0 || own.some((each) => each.gasLimit !== gasLimit);
  });
}

/**
 * The registrations whose turn is in the window, which lies in the first ten epochs. The ledgers of `followers` must have been read.
 * @param {Network} net
 * @param {Window} window
 * @param {{ gasLimit: number, followers: number[] }} expected
 */
export function claimRegistrations(net, window, { gasLimit, followers }) {
  const due = clusterValidators(net.plan).filter((index) => inWindow(window, index % REGISTRATION_SLOTS));
  const indices = new Map(due.map((index) => [publicKeyHex(index), index]));
  const lines = readRelayLog(net.layout).flatMap((line) => (line.type === "registrations" ? [line] : []));
  const signed = lines.flatMap(({ good }) => good.map(({ pubkey, gas_limit: limit }) => ({ key: indices.get(pubkey), gasLimit: Number(limit) })));
  const [missing, bad] = [withoutGasLimit(due, signed, gasLimit), lines.flatMap((line) => line.bad).length];
  net.report.check(
    `every registration reaches the relay with the gas limit ${gasLimit} and a signature that verifies`,
    due.length > 0 && missing.length === 0 && bad === 0,
    `${span(window)}: ${due.length - missing.length} of ${due.length}, ${bad} bad signatures${examples(missing)}`,
  );
  for (const operator of followers) {
    const done = new Set(net.rows(operator, window).filter(({ role, outcome }) => role === "validator_registration" && outcome === "submitted").map((row) => row.validator_index));
    const undone = due.filter((index) => !done.has(index));
    net.report.check(`operator ${operator}, which has set none, completes them too`, undone.length === 0, `${due.length - undone.length} of ${due.length}${examples(undone)}`);
  }
}
