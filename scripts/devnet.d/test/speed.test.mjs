import assert from "node:assert/strict";
import { test } from "node:test";
import { OPERATORS, range } from "../lib/layout.mjs";
import { Report } from "../lib/report.mjs";
import { checkSpeed, measuredSlots } from "../scenarios/default/speed.mjs";

const SLOT_MICROS = 3_000_000;
const SLOTS = range({ first: 1, last: 20 });

/** A check whose yardstick took 10 ms in each of these slots. */
function checked({ millisOf, yardstickSlots = [-2, -1, 0], judged = ["p50", "p99"] }) {
  const lines = [];
  const at = (slot, millis) => slot * SLOT_MICROS + millis * 1000;
  const traffic = {
    heads: SLOTS.map((slot) => ({ slot, micros: at(slot, 0) })),
    requests: SLOTS.map((slot) => ({ role: "attester", slot, micros: at(slot, millisOf(slot)) })),
  };
  const ctx = {
    report: new Report((line) => lines.push(line)),
    evidence: { traffic: new Map(OPERATORS.map((operator) => [operator, traffic])) },
    ledgers: new Map(OPERATORS.map((operator) => [operator, new Map()])),
    yardstick: { samples: yardstickSlots.map((slot) => ({ slot, micros: 10_000 })) },
    slotMillis: SLOT_MICROS / 1000,
    slotStartMicros: (slot) => at(slot, 0),
    isComplete: () => true,
  };
  checkSpeed(ctx, { minSlots: 20, judged });
  const verdict = (claim) => lines.find((line) => line.includes(claim))?.slice(0, 4);
  return { slots: measuredSlots(ctx), enough: verdict("measured over"), p50: verdict("p50 at most"), p99: verdict("p99 at most") };
}

test("slots before the yardstick are neither judged nor counted", () => {
  const found = checked({ millisOf: (slot) => (slot <= 5 ? 500 : 25), yardstickSlots: [3, 4, 5] });
  assert.deepEqual(found, { slots: 15, enough: "FAIL", p50: "PASS", p99: "PASS" });
});

test("one slow slot fails the 99th percentile", () => {
  const found = checked({ millisOf: (slot) => (slot === 7 ? 31 : 25) });
  assert.deepEqual(found, { slots: 20, enough: "PASS", p50: "PASS", p99: "FAIL" });
});

test("a delay in every vote fails the short check too", () => {
  assert.equal(checked({ millisOf: () => 25, judged: ["p50"] }).p50, "PASS");
  assert.equal(checked({ millisOf: () => 25 + 50, judged: ["p50"] }).p50, "FAIL");
});

test("nothing passes without a yardstick", () => {
  for (const yardstickSlots of [[], [0]]) assert.equal(checked({ millisOf: () => 1, yardstickSlots }).p50, "FAIL");
});
