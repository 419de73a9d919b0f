import assert from "node:assert/strict";
import { test } from "node:test";
import { withoutGasLimit } from "../judge/gas-limit.mjs";
import { publishedIn } from "../network/evidence/published.mjs";

test("what was not signed, or was signed with another gas limit too, is without it", () => {
  const signed = [[1, 60], [1, 60], [2, 36], [3, 60], [3, 36], [5, undefined], [9, 36]].map(([key, gasLimit]) => ({ key, gasLimit }));
  assert.deepEqual(withoutGasLimit([1, 2, 3, 4, 5], signed, 60), [2, 3, 4, 5]);
});

test("preferences are read with their gas limit", () => {
  const body = JSON.stringify([{ message: { proposal_slot: "24", validator_index: "3", target_gas_limit: "60000000" } }]);
  const [{ key, detail }] = publishedIn({ type: "exchange", method: "POST", path: "/eth/v1/validator/proposer_preferences", request_body: body, status: 200 });
  assert.deepEqual([key, detail.gasLimit], ["proposer_preferences/24/3", 60_000_000]);
});
