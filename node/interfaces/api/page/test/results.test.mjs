import assert from "node:assert/strict";
import { test } from "node:test";
import { resultOf, tally } from "../results.mjs";

const duty = (changes) => ({ role: "attester", outcome: "submitted", ...changes });
const included = { slot: 8 };

test("what the chain did comes before what this node did", () => {
  const cases = [
    [{ included }, "good", "in the block of slot 8"],
    [{ included, warnings: ["wrong_head", "clock_off"] }, "watch", "in the block of slot 8, wrong head"],
    [{ included, outcome: "failed", reason: "not_decided" }, "watch", "in the block of slot 8, although it failed here: not decided"],
    [{ warnings: ["not_included"] }, "bad", "submitted, but in no block"],
    [{ role: "proposer", included, warnings: ["not_canonical"] }, "bad", "submitted, but not in the chain"],
    [{ role: "proposer", included, block: { payload: { state: "lost", cause: "payload_withheld" } } }, "bad", "in the chain without its payload: the builder withheld it or was late"],
    [{ role: "proposer", included, block: { payload: { state: "awaited" } } }, "none", "in the chain; its payload is not known yet"],
    [{ role: "sync_committee", warnings: ["no_next_block"] }, "none", "submitted; the next slot has no block"],
    [{ warnings: ["not_checked"] }, "none", "submitted; not every block was checked"],
    [{}, "none", "submitted; not seen in a block yet"],
    [{ role: "aggregator" }, "none", "submitted"],
  ];
  for (const [changes, level, words] of cases) assert.deepEqual(resultOf(duty(changes)), { level, words });
});

test("every duty is counted once", () => {
  const all = [{ included }, { included, outcome: "failed" }, { outcome: "failed" }, { warnings: ["not_included"] }, { outcome: "running" }, {}];
  assert.equal(tally(all.map(duty)), "1 failed, 1 in no block, 1 running, 2 in the chain, 1 submitted");
});
