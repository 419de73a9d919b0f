// The chain of the scenario large, and how the registry's events are read.
import assert from "node:assert/strict";
import { test } from "node:test";

process.env.LODESTAR_PRESET = "minimal";
const { createCachedBeaconState, processSlots } = await import("@lodestar/state-transition");
const { processConsolidationRequest } = await import("../node_modules/@lodestar/state-transition/lib/block/processConsolidationRequest.js");
const { ssz } = await import("@lodestar/types");
const { range } = await import("../lib/plans.mjs");
const { createGenesis } = await import("../network/beacon/genesis.mjs");
const { tupleIn } = await import("../network/books.mjs");
const { list, word } = await import("../network/calls.mjs");
const { compoundingDeposits } = await import("../network/setup/deposits.mjs");
const { publicKeyHex } = await import("../network/setup/validators.mjs");
const { CONSOLIDATIONS, LARGE } = await import("../scenarios/large/plan.mjs");
const { requestIn } = await import("../scenarios/large/predeploy.mjs");

test("the requests that the contract of EIP-7251 logs move the stake within six epochs", () => {
  const { validators, shardCommitteePeriod, withdrawabilityDelay, etherOf } = LARGE;
  const withdrawal = `0x${"07".repeat(20)}`;
  const deposits = compoundingDeposits(range({ first: 0, last: validators - 1 }), { withdrawal, etherOf });
  const { config, state, pubkeyCache } = createGenesis({ validators, deposits, shardCommitteePeriod, withdrawabilityDelay, genesisTime: 1_700_000_000, secondsPerSlot: 2, fuluEpoch: 0, gloasEpoch: Infinity });
  const asked = processSlots(createCachedBeaconState(state, { config, pubkeyCache }), 8);
  for (const { source, target } of CONSOLIDATIONS) {
    const logged = `${withdrawal}${publicKeyHex(source).slice(2)}${publicKeyHex(target).slice(2)}`;
    processConsolidationRequest(asked, ssz.electra.ConsolidationRequest.fromJson(requestIn(logged)));
  }
  asked.commit();
  assert.equal(asked.pendingConsolidations.length, 2);
  const done = processSlots(asked, 7 * 8);
  assert.equal(done.pendingConsolidations.length, 0);
  for (const { target } of CONSOLIDATIONS) assert.ok(done.validators.get(target).effectiveBalance >= 2030e9);
});

test("the tuple is found whatever stands before it", () => {
  const tuple = [2, 30, 40, 1, 500].map(word).join("");
  for (const before of [[], [9], [9, 9]]) assert.equal(tupleIn(`0x${[32 * (6 + before.length), ...before].map(word).join("")}${tuple}${list([1, 2, 3, 4])}`), tuple);
});
