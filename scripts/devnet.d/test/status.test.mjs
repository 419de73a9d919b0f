import assert from "node:assert/strict";
import { test } from "node:test";
import { metricIn } from "../lib/capstan.mjs";
import { garbleShare } from "../network/garbled.mjs";
import { faultsIn } from "../scenarios/monitoring/status.mjs";

const KEY = `0x${"ab".repeat(48)}`;
const ACCOUNT = {
  status: { ready: true, not_ready_because: [], notes: ["one is dry"], causes: [{ code: "dry", sentence: "one is dry" }] },
  told: "ready, capstan 1 on network local\n  note: one is dry [dry]\n    -> pay\noperator    1\nclusters    1\n  no operator to spare\n",
  metrics: 'capstan_ready 1\ncapstan_committee_spare_operators{committee="c"} 0\n',
  validators: [{ public_key: KEY, state: "liquidated", because: "no funds", committee_id: "c" }],
  committees: [{ committee_id: "c", state: "needs_everyone", taking_part: 3, silent: [4] }],
};
const EXPECTED = { note: /dry/, validators: [{ key: KEY, state: "liquidated", because: /funds/ }], committee: { of: KEY, silent: 4 } };

test("an account that says what happened has no faults, and each thing that it says wrongly is one", () => {
  const faults = (from, to) => faultsIn(JSON.parse(JSON.stringify(ACCOUNT).replace(from, to)), EXPECTED);
  assert.deepEqual(faults("", ""), []);
  const changes = [["capstan_ready 1", "capstan_ready 0"], ["ready, ", "NOT READY, "], ["note: one", "note: none"], ["liquidated", "ready"], ["[4]", "[3]"], ["} 0", "} 1"], ["no operator", "1 operator"]];
  for (const [from, to] of changes) assert.equal(faults(from, to).length, 1, from);
});

test("a metric is found by its whole name", () => {
  assert.equal(metricIn("# HELP capstan_ready Whether\ncapstan_ready_since 5\ncapstan_ready 1\n", "capstan_ready"), 1);
  assert.equal(metricIn("capstan_ready_since 5\n", "capstan_ready"), null);
});

test("one byte of one operator's encrypted share is another", () => {
  const data = Buffer.alloc(96 + 4 * (48 + 256), 7);
  const garbled = Buffer.from(garbleShare(`0x${data.toString("hex")}`, { place: 1, operators: 4 }).slice(2), "hex");
  const changed = [...garbled.keys()].filter((at) => garbled[at] !== data[at]);
  assert.deepEqual(changed, [96 + 4 * 48 + 2 * 256 - 1]);
  assert.throws(() => garbleShare("0x0707", { place: 1, operators: 4 }), /2 bytes are no shares of 4 operators/);
});
