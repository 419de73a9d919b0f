// The length of a slot, from what the machine gives.
import assert from "node:assert/strict";
import { test } from "node:test";
import { capacityOf, chooseSlot, slotSeconds } from "../network/machine.mjs";

test("the gauges add up, and the median interval counts", () => {
  const gauge = (...counts) => counts.map((signatures) => ({ signatures, seconds: 0.5, processorSeconds: signatures / 2_000 }));
  assert.deepEqual(capacityOf([gauge(1_000, 10, 500), gauge(1_000, 10, 1_000)]), { rate: 3_000, cores: 1.5 });
});

test("the less the machine gives, the longer the slot: from 3 s to 12 s, with a warning beyond", () => {
  const choose = (rate) => chooseSlot({ rate, cores: 1 });
  assert.deepEqual([100_000, 3_667, 3_666, 2_000, 920, 500].map((rate) => choose(rate).seconds), [3, 3, 4, 6, 12, 12]);
  assert.match(choose(920).why, /1\.00 of 2 cores .* 920 BLS signatures a second.*: slots of 12 s$/);
  assert.match(choose(500).why, /pass --seconds-per-slot 22$/);
});

test("a network with more work gets longer slots, and none shorter than its own minimum", () => {
  const choose = (rate) => chooseSlot({ rate, cores: 2 }, { signaturesPerSlot: 22_000, minSecondsPerSlot: 5 }).seconds;
  assert.deepEqual([100_000, 4_400, 2_750].map(choose), [5, 5, 8]);
});

test("a length that was asked for wins, and either is said", async () => {
  const said = [];
  assert.equal(await slotSeconds(1, (line) => said.push(line)), 1);
  const measured = await slotSeconds(undefined, (line) => said.push(line));
  assert.match(said[0], /^slots of 1 s, as --seconds-per-slot says/);
  assert.match(said[1], new RegExp(`[1-9]\\d* BLS signatures a second.*: slots of ${measured} s`));
});
