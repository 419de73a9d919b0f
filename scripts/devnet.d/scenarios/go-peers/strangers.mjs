// The committee whose messages the odd peer sends.
import { mkdirSync, readFileSync } from "node:fs";
import { valueAt } from "../../lib/maps.mjs";
import { range } from "../../lib/plans.mjs";
import { writePlainKey } from "../../network/setup/operators.mjs";
import { assignValidators } from "../../network/setup/validators.mjs";
import { STRANGERS } from "./plan.mjs";
/** @import { Network } from "../../network/network.mjs" */

const KEY_BITS = 2048;
/** Each sends its transactions in turn. */
const ACCOUNTS = 7;

/**
 * Registers operators up to the committee's last, and its validators. Gives the key file of the odd peer's operator.
 * It comes before genesis is dated: so shortly before Glamsterdam the commands would refuse.
 * @param {Network} net
 */
export async function registerStrangers({ layout, capstan, plan }) {
  const { account, operators, signer, validators } = STRANGERS;
  const numbers = range({ first: plan.operators.length + 1, last: Math.max(...operators) });
  /** @type {Map<number, string>} */
  const files = new Map();
  mkdirSync(layout.path("operators", "strangers"), { recursive: true, mode: 0o700 });
  const register = async (/** @type {number} */ sender) => {
    for (const number of numbers.filter((one) => one % ACCOUNTS === sender)) {
      const key = layout.path("operators", "strangers", `${number}.pem`);
      await writePlainKey(key, KEY_BITS);
      files.set((await capstan.registerOperator({ ...layout.sender(sender), key })).operator_id, key);
    }
  };
  await Promise.all(range({ first: 0, last: ACCOUNTS - 1 }).map(register));
  /** @type {{ available_accounts: string[] }} */
  const { available_accounts: addresses } = JSON.parse(readFileSync(layout.path("execution", "accounts.json"), "utf8"));
  await assignValidators(layout, capstan, { account, address: addresses[account], indices: validators, operators });
  return valueAt(files, signer);
}
