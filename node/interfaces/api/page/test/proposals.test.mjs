import assert from "node:assert/strict";
import { test } from "node:test";
import { recordedRow, rewardedRow } from "../proposals.mjs";

const cells = ({ level, outcome, value, reward }) => [level, outcome, value, reward];

test("a block's value is told as received, offered, promised, lost or not known", () => {
  const told = (changes) => cells(rewardedRow({ slot: 1, validator_index: 2, missed_because: null, reward_gwei: 4e7, value_wei: "20000000000000000", origin: "builder", ...changes }));
  assert.deepEqual(told({ received_wei: "19000000000000000", received_state: "known" }), ["none", "in the chain, by a builder", "0.019000 ETH", "0.040000 ETH"]);
  assert.deepEqual(told({ received_wei: "0", received_state: "unchecked", reward_state: "unchecked" }).slice(2), ["0 ETH, unchecked", "0.040000 ETH, unchecked"]);
  assert.equal(told({ promised_wei: "1000000000000000" })[2], "0.020000 ETH offered + 0.001000 ETH promised");
  assert.deepEqual(told({ value_wei: null, origin: null }), ["none", "in the chain", "not known", "0.040000 ETH"]);
  assert.deepEqual(told({ missed_because: "not_decided" }), ["bad", "missed: not decided", "0.020000 ETH lost", "0.040000 ETH lost"]);
});

test("a new block is in the chain only once it was seen there", () => {
  const told = (changes) => cells(recordedRow({ slot: 1, validator_index: 2, outcome: "submitted", block: { origin: "local", value_wei: "0" }, ...changes }));
  assert.deepEqual(told({}), ["none", "submitted, built locally", "0 ETH offered", "not read yet"]);
  assert.equal(told({ included: { slot: 1 } })[1], "in the chain, built locally");
  assert.deepEqual(told({ included: { slot: 1 }, warnings: ["not_canonical"] }), ["bad", "submitted, but not in the chain", "", ""]);
  assert.deepEqual(told({ outcome: "failed", reason: "not_decided" }), ["bad", "missed: not decided", "", ""]);
});

test("a block without its payload is a loss, and a builder's bid is not", () => {
  const loss = { cause: "payload_of_leader", leader: 3 };
  const outcome = "in the chain without its payload: it was operator 3's to publish";
  const rewarded = (changes) => cells(rewardedRow({ slot: 1, validator_index: 2, missed_because: null, reward_gwei: 4e7, value_wei: "20000000000000000", missed_payload_wei: "1000000000000000", ...changes }));
  assert.deepEqual(rewarded({ origin: "local", received_wei: "0", payload_loss: loss }), ["bad", outcome, "0.001000 ETH lost", "0.040000 ETH"]);
  const withheld = { origin: "builder", payload_loss: { cause: "payload_withheld", leader: null } };
  assert.equal(rewarded(withheld)[2], "0.020000 ETH offered, 0.001000 ETH lost");
  assert.equal(rewarded({ ...withheld, received_wei: "20000000000000000" })[2], "0.020000 ETH, 0.001000 ETH lost");
  const recorded = (payload) => cells(recordedRow({ slot: 1, validator_index: 2, outcome: "submitted", included: { slot: 1 }, block: { payload } }));
  assert.deepEqual(recorded({ state: "lost", ...loss }), ["bad", outcome, "", "not read yet"]);
  assert.equal(recorded({ state: "awaited" })[1], "in the chain; its payload is not known yet");
});
