import assert from "node:assert/strict";
import { test } from "node:test";
import { checkSpeed, measuredSlots } from "../check/speed.mjs";
import { Report } from "../judge/report.mjs";
import { OPERATORS, range } from "../lib/layout.mjs";

const SLOT_MICROS = 3_000_000;
const SLOTS = range({ first: 1, last: 20 });

/** A check whose beacon node answers in 5 ms, and whose yardstick takes 5 ms in the slots that it measured. */
function checked({ millisOf, yardstickSlots }) {
  const lines = [];
  const at = (slot, millis) => slot * SLOT_MICROS + millis * 1000;
  const traffic = {
    heads: SLOTS.map((slot) => ({ slot, micros: at(slot, 0) })),
    requests: SLOTS.map((slot) => ({ role: "attester", slot, micros: at(slot, millisOf(slot)) })),
    exchanges: SLOTS.map((slot) => ({ path: `/eth/v1/validator/attestation_data?slot=${slot}`, status: 200, micros: at(slot, 0), answeredMicros: at(slot, 5) })),
  };
  const ctx = {
    report: new Report((line) => lines.push(line)),
    evidence: { traffic: new Map(OPERATORS.map((operator) => [operator, traffic])) },
    ledgers: new Map(OPERATORS.map((operator) => [operator, new Map()])),
    yardstick: { isRunning: true, samples: yardstickSlots.map((slot) => ({ slot, micros: 5000 })) },
    slotMillis: SLOT_MICROS / 1000,
    slotStartMicros: (slot) => at(slot, 0),
    isComplete: () => true,
  };
  checkSpeed(ctx, { minSlots: 20, isTimed: true });
  const verdict = (claim) => lines.find((line) => line.includes(claim)).slice(0, 4);
  return { slots: measuredSlots(ctx), enough: verdict("measured over"), p50: verdict("p50 at most"), p99: verdict("p99 at most") };
}

test("a slot that the yardstick did not measure is neither judged nor counted", () => {
  const found = checked({ millisOf: (slot) => (slot <= 5 ? 500 : 25), yardstickSlots: SLOTS.slice(5) });
  assert.deepEqual(found, { slots: 15, enough: "FAIL", p50: "PASS", p99: "PASS" });
});

test("a slow slot fails where the yardstick was fast", () => {
  const found = checked({ millisOf: (slot) => (slot === 7 ? 31 : 25), yardstickSlots: SLOTS });
  assert.deepEqual(found, { slots: 20, enough: "PASS", p50: "PASS", p99: "FAIL" });
});
