// What the mocked execution engine puts into payloads.
import assert from "node:assert/strict";
import { test } from "node:test";

process.env.LODESTAR_PRESET = "minimal";
const { createGenesis } = await import("../network/beacon/genesis.mjs");
const { mockExecution } = await import("../network/beacon/execution.mjs");

const logger = { error() {}, warn() {}, info() {}, verbose() {}, debug() {} };

test("a payload pays the withdrawals that the beacon node asks for", async () => {
  const genesisTime = 1_700_000_000;
  const { config } = createGenesis({ validators: 16, genesisTime, secondsPerSlot: 3, fuluEpoch: 0, gloasEpoch: Infinity, shardCommitteePeriod: 64 });
  const zero = `0x${"00".repeat(32)}`;
  const engine = mockExecution({ genesisBlockHash: zero, genesisTime, config }, { signal: new AbortController().signal, logger });
  const withdrawals = [{ index: 5, validatorIndex: 3, address: new Uint8Array(20).fill(7), amount: 9n }];
  const attributes = { timestamp: genesisTime + 3, prevRandao: new Uint8Array(32), suggestedFeeRecipient: `0x${"07".repeat(20)}`, withdrawals, parentBeaconBlockRoot: new Uint8Array(32) };
  const id = await engine.notifyForkchoiceUpdate("fulu", zero, zero, zero, attributes);
  const { executionPayload } = await engine.getPayload("fulu", id);
  assert.deepEqual(executionPayload.withdrawals, withdrawals);
});
