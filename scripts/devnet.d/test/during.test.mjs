import assert from "node:assert/strict";
import { test } from "node:test";
import { during } from "../scenarios/faults/during.mjs";

test("a fault ends only after the block that takes its last slot's duties", async () => {
  let now = 0;
  let endedAt;
  const net = { epoch: 0, reach: async (slot, fraction = 0.9) => (now = slot + fraction) };

  const { window, seen } = await during(net, { look: async () => now, end: () => (endedAt = now) });

  assert.equal(Math.floor(seen), window.to);
  assert.ok(endedAt > window.to + 1 + 1 / 3, `it ended at ${endedAt}`);
});
