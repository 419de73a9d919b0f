// The default check's verdicts on blocks and failed duties, over a made-up chain.
import assert from "node:assert/strict";
import { test } from "node:test";
import { keyOf } from "../lib/keys.mjs";
import { CLUSTER, range } from "../lib/plans.mjs";
import { Report } from "../lib/report.mjs";
import { checkBlocks, checkBlocksWithOneDead, checkPayloads } from "../scenarios/default/blocks.mjs";
import { checkFailures } from "../scenarios/default/duties.mjs";

const WINDOW = { from: 2, to: 6 };
const ZERO = "0x00";
/** By slot: the proposer and whom it is to pay. 96 has just joined, 200 is the helper's, and in slot 6 operators are down. */
const SLOTS = { 1: [0, "0xa5"], 2: [1, "0xa5"], 3: [40, "0xa6"], 4: [200, "0xab"], 5: [96, "0xa7"], 6: [70, "0xa7"] };

/** Runs a check, and returns the first word of each line. `paid` changes whom a slot's block pays; null takes the block away. No block builds on the payload of the slot `withheld`. */
async function verdicts(check, { paid = {}, withheld, ledgers, window = WINDOW } = {}) {
  const made = Object.entries(SLOTS).filter(([slot]) => paid[slot] !== null);
  const bidOf = (slot, recipient) => ({ fee_recipient: recipient, block_hash: slot, parent_block_hash: slot - 1 === withheld ? slot - 2 : slot - 1 });
  const blockOf = (slot, proposer, recipient) => ({ version: "gloas", message: { proposer_index: String(proposer), body: { signed_execution_payload_bid: { message: bidOf(slot, recipient) } } } });
  const lines = [];
  const ctx = {
    report: new Report((line) => lines.push(line)),
    plan: CLUSTER,
    slotMillis: 3_000,
    state: { accounts: { 5: "0xA5", 6: "0xA6", 7: "0xA7" } },
    helpers: new Set(range(CLUSTER.helper)),
    members: () => new Set(range({ first: 0, last: 95 })),
    isComplete: (slot) => slot !== 6,
    readLedgers: async () => new Map(ledgers.entries()),
    evidence: {
      blocks: new Map(made.map(([slot, [proposer, owner]]) => [Number(slot), blockOf(Number(slot), proposer, paid[slot] ?? owner)])),
      proposerOf: (slot) => SLOTS[slot][0],
      // The operators hand in every block, whatever becomes of it.
      items: () => Object.entries(SLOTS).map(([slot, [proposer]]) => ({ key: keyOf("proposer", Number(slot), proposer) })),
    },
  };
  await check(ctx, window);
  return lines.map((line) => line.trim().split(" ")[0]).join(" ");
}

test("one block that was handed in and is not in the chain fails the check, unless it was not due", async () => {
  assert.equal(await verdicts(checkBlocks), "PASS PASS");
  assert.equal(await verdicts(checkBlocks, { paid: { 3: null } }), "FAIL PASS");
  assert.equal(await verdicts(checkBlocks, { paid: { 1: null, 4: null, 5: null, 6: null } }), "PASS PASS");
});

test("one block that pays a stranger or another owner fails the check, whenever it was made", async () => {
  for (const paid of [{ 1: ZERO }, { 2: ZERO }, { 3: "0xa5" }, { 5: ZERO }, { 6: ZERO }]) assert.equal(await verdicts(checkBlocks, { paid }), "PASS FAIL", JSON.stringify(paid));
});

test("one payload that is not in the chain fails the check, unless it was not due", async () => {
  for (const withheld of [undefined, 1, 4, 5]) assert.equal(await verdicts(checkPayloads, { withheld }), "PASS", String(withheld));
  for (const withheld of [2, 3]) assert.equal(await verdicts(checkPayloads, { withheld }), "FAIL", String(withheld));
  assert.equal(await verdicts(checkPayloads, { window: { from: 4, to: 4 } }), "FAIL");
});

test("a chain without blocks of the clusters fails the check", async () => {
  assert.equal(await verdicts(checkBlocks, { window: { from: 4, to: 4 }, paid: { 1: null, 2: null, 3: null } }), "FAIL FAIL");
});

test("a block that is lost with one operator dead fails the check, and a window without any gets no verdict", async () => {
  assert.equal(await verdicts(checkBlocksWithOneDead), "PASS");
  assert.equal(await verdicts(checkBlocksWithOneDead, { paid: { 6: null } }), "FAIL");
  assert.equal(await verdicts(checkBlocksWithOneDead, { window: { from: 4, to: 4 } }), "one");
});

test("1 % of one operator's duties fail the check, if they failed or never ended while all ran", async () => {
  const rows = (count, outcome, slot = 3) => Array.from({ length: count }, () => ({ role: "aggregator", slot, outcome }));
  const judge = (...parts) => verdicts(checkFailures, { ledgers: [rows(1_000, "submitted"), parts.flat()] });
  assert.equal(await judge(rows(100, "submitted"), rows(1, "failed")), "PASS");
  assert.equal(await judge(rows(99, "submitted"), rows(1, "failed")), "FAIL");
  assert.equal(await judge(rows(99, "submitted"), rows(1, "running")), "FAIL");
  assert.equal(await judge(rows(99, "submitted"), rows(1, "failed"), rows(50, "not_selected")), "FAIL");
  assert.equal(await judge(rows(99, "submitted"), rows(50, "failed", 6)), "PASS");
  assert.equal(await judge(), "FAIL");
});
