import assert from "node:assert/strict";
import { test } from "node:test";
import { diskFact, factFindings, facts } from "../facts.mjs";

const STATUS = { ready: true, causes: [], operator: { id: 1 }, slot: 100 };

test("a node that knows nothing yet has facts without alarm", () => {
  assert.ok(facts(STATUS).every((fact) => fact.level === "none"));
  assert.deepEqual(factFindings(STATUS), []);
});

test("what the node finds wrong comes first, and nothing else is called wrong", () => {
  const first = (changes) => facts({ ...STATUS, ...changes })[0];
  const safety = { clock: { ahead_millis: -700, error_millis: 1, is_off: true } };
  assert.deepEqual(first({ safety, causes: [{ code: "clock_off", is_obstacle: true }] }), { name: "Clock", text: "700 ms behind the beacon nodes", level: "bad" });
  assert.equal(first({ safety, causes: [{ code: "clock_drifting", urgency: "ticket" }] }).level, "watch");
  assert.equal(first({ safety }).level, "none");
  assert.equal(first({ causes: [{ code: "execution_stalled", fault: "execution_client", is_obstacle: true }] }).name, "Execution client");
  const old = { registry: { block: 5, head_block: 17, blocks_behind: 4 }, safety: { registry: { seconds: 400, limit_seconds: 384, is_too_old: true } } };
  assert.deepEqual(first(old), { name: "Registry", text: "block 5, 7 min old, 4 blocks to go: stale, nothing is signed", level: "bad" });
  assert.equal(first({ forks: [{ detail: "upgrade", is_urgent: false }] }).text, "upgrade");
});

test("only what is no cause in the status is listed at the top", () => {
  const status = { ...STATUS, forks: [{ detail: "upgrade" }], safety: { blocks_with_other_fee_recipient: 2 }, operator_names: { problem: "line 3" } };
  assert.deepEqual(factFindings(status).map(({ text }) => text), ["Fee recipient: 2 blocks did not pay the owner's address", "Names: line 3"]);
});

test("a disk is as the node judges it, and one that was not measured is not fine", () => {
  const disk = { holds: "data", path: "/d", free_bytes: 1024, total_bytes: 4096 };
  assert.deepEqual(diskFact(disk), { name: "Disk", text: "1 KiB free of 4 KiB (/d)", level: "good", used: 0.75 });
  assert.deepEqual([{ is_low: true }, { is_low: true, is_full: true }, { free_bytes: null }].map((changes) => diskFact({ ...disk, ...changes }).level), ["watch", "bad", "none"]);
});

test("the page says what the registry rests on", () => {
  const told = (finding) => {
    const completeness = { is_proven: finding !== "unread", holes: 0, repaired: 0, checkpoint: { block: 1024, digest: "0x07", finding, audited_percent: 40 } };
    return facts({ ...STATUS, registry: { block: 2000, completeness } }).filter(({ name }) => ["Contract history", "Registry checkpoint"].includes(name));
  };
  assert.equal(told("unread")[0].text, "from the registry checkpoint at block 1,024; 40 % audited");
  assert.deepEqual(["same", "other_state"].map((finding) => told(finding).map(({ level }) => level)), [["good", "none"], ["watch", "good"]]);
});

test("a fork is counted down from the node's slot, and does not stay ahead while the node is silent", () => {
  const status = { ...STATUS, genesis_time: 1000, slot_millis: 12_000, next_forks: { ethereum: { name: "gloas", epoch: 10, begins_at: 4840, lacking: [] }, ssv: null } };
  const told = (since) => facts(status, since).find(({ name }) => name === "Next fork of Ethereum").text.split(",")[0];
  assert.deepEqual([0, 2600, 2640].map(told), ["Gloas in 44 min", "Gloas in 40 s", "Gloas has begun"]);
  assert.deepEqual(factFindings(status), []);
});
