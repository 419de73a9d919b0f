import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import http from "node:http";
import os from "node:os";
import path from "node:path";
import { test } from "node:test";
import { capture } from "../lib/command.mjs";
import { post, request } from "../lib/http.mjs";
import { dutyKey } from "../lib/keys.mjs";
import { Layout } from "../lib/layout.mjs";
import { slotsOf } from "../lib/window.mjs";
import { buildDiskLibrary } from "../network/preload.mjs";
import { StandIn, namesInvalidBlock } from "../network/stand-in.mjs";
import { COMMITTEE, DAYS, NUMBERS } from "../scenarios/bad-days/days.mjs";
import { expectedOf, isPossible } from "../scenarios/bad-days/expected.mjs";
import { accountPossible, flawIn, judgeReadiness } from "../scenarios/bad-days/judge.mjs";
import { joinersOf, lostSlots, planOf, readSchedule } from "../scenarios/bad-days/schedule.mjs";

const names = Object.keys(DAYS);
const fault = (kind, operators, from, to, amount) => ({ kind, operators, from, to, amount });
const slots = (from, to) => [...slotsOf({ from, to })];

test("the default has every day, some at once, within twenty minutes", () => {
  const { days, to } = readSchedule({});
  assert.deepEqual(days.flatMap(({ name }) => name.split("+")).sort(), [...names].sort());
  assert.ok(days.some(({ name }) => name.includes("+")));
  assert.ok(2 * to <= 20 * 60);
});

test("the page names every day and number", () => {
  const page = readFileSync(new URL("../BAD-DAYS.md", import.meta.url), "utf8");
  for (const name of [...names, ...Object.keys(NUMBERS)]) assert.ok(page.includes(`\`${name}\``), name);
});

test("every day and every pair ends with possible votes that need the operators it struck", () => {
  const chosen = names.flatMap((one, at) => [one, ...names.slice(at + 1).map((other) => `${one}+${other}`)]);
  for (const name of chosen) {
    const { days, faults } = readSchedule({ CAPSTAN_BAD_DAYS: `${name},starved`, CAPSTAN_BAD_SEED: name });
    const day = days.find((one) => one.name === name);
    const struck = day.faults.filter(({ kind }) => kind !== "down");
    for (const slot of slots(day.proofFrom, day.proofFrom + 23)) {
      assert.ok(isPossible(faults, slot), `${name} in slot ${slot}`);
      for (const { operators } of struck.filter((one) => one.operators.length > 0)) assert.ok(!isPossible([...faults, fault("down", operators, slot, slot)], slot), `${name} needs ${operators}`);
    }
  }
});

test("a seed gives its own order and victims, the same each time", () => {
  const of = (seed) => readSchedule({ CAPSTAN_BAD_SEED: seed });
  const order = ({ days }) => days.map(({ name }) => name);
  assert.deepEqual(of("1"), of("1"));
  assert.notDeepEqual(order(of("1")), order(of("2")));
  assert.deepEqual(order(of("1")).sort(), order(of("")).sort());
  assert.ok(new Set(of("1").faults.map(({ operators }) => operators[0]).filter((operator) => COMMITTEE.includes(operator))).size > 2);
});

test("wrong settings are refused", () => {
  for (const text of ["sunny", "starved,", "starved+starved", "forgotten-fallback,forgotten-fallback", "toString"]) assert.throws(() => readSchedule({ CAPSTAN_BAD_DAYS: text }), /CAPSTAN_BAD_DAYS/);
  for (const text of ["block_every", "block_every=1", "block_every=99", "block_every=2.5", "luck=3"]) assert.throws(() => readSchedule({ CAPSTAN_BAD_NUMBERS: text }), /CAPSTAN_BAD_NUMBERS/);
});

test("the chain follows the schedule: its blocks, its fork, the helper's votes and its validators", () => {
  const thin = readSchedule({ CAPSTAN_BAD_DAYS: "thin-chain+spare-optimistic", CAPSTAN_BAD_NUMBERS: "block_every=7" });
  const lost = lostSlots(thin.faults);
  assert.deepEqual(slots(35, 57).filter((slot) => !lost.includes(slot)), [35, 42, 49, 56]);
  const plan = planOf(readSchedule({ CAPSTAN_BAD_DAYS: "forgotten-fallback,no-justification,wrong-date" }));
  assert.deepEqual([plan.forks.fulu, plan.helperOmits.votes[0].from, plan.helper.first], [2, 64, 65]);
});

test("votes are impossible only while two operators are stopped or recover", () => {
  const impossible = (...faults) => slots(0, 60).filter((slot) => !isPossible(faults, slot));
  assert.deepEqual(impossible(fault("failed-writes", [2, 3], 10, 11)), slots(10, 16));
  assert.deepEqual(impossible(fault("clock-ahead", [2], 10, 19), fault("down", [4], 25, 40)), [25, 26, 27]);
  assert.deepEqual(impossible(fault("starved", [2], 10, 19), fault("optimistic", [2], 10, 19), fault("down", [1], 0, 60), fault("full-disk", [3, 4], 0, 60)), []);
});

test("a start on a full disk fails until there is space, and a full disk alone stops nothing", () => {
  const failing = (days) => readSchedule({ CAPSTAN_BAD_DAYS: days }).faults.filter(({ kind }) => kind === "cannot-start").map(({ operators, from, to }) => [operators, from, to]);
  assert.deepEqual(failing("full-disk+bootnodes-down"), [[[2], 38, 52], [[3], 47, 52]]);
  assert.deepEqual(failing("full-disk,bootnodes-down"), []);
});

test("95 of 100 possible votes are enough, 94 are not, and neither are none of none", () => {
  const faults = [fault("failed-writes", [2, 3], 100, 110)];
  const duties = slots(0, 110).flatMap((slot) => [{ slot, validator: slot % 64 }, { slot, validator: 500 }]);
  const account = (from, lost) => accountPossible({ faults, window: { from, to: 110 }, duties, done: new Set(duties.filter(({ slot }) => slot >= lost).map(dutyKey)) });
  assert.deepEqual([account(0, 5).due, account(0, 5).possible.length, account(0, 5).isEnough], [111, 100, true]);
  assert.equal(account(0, 6).isEnough, false);
  assert.equal(account(100, 0).isEnough, false);
});

test("a new validator's votes count once a whole epoch has passed", () => {
  const faults = [fault("registration", [], 40, 46)];
  const duties = [95, 96].map((slot) => ({ slot, validator: joinersOf(faults)[0].validator }));
  assert.deepEqual(accountPossible({ faults, window: { from: 0, to: 200 }, duties, done: new Set() }).missing, [duties[1]]);
});

test("readiness is open only within the delays", () => {
  const line = (faults, operator) => slots(0, 29).map((slot) => ({ true: "R", false: "n", undefined: "." })[expectedOf(faults, operator, slot).isReady]).join("");
  assert.equal(line([fault("starved", [2], 2, 11)], 2), "RR.....nnnnn.....RRRRRRRRRRRRR");
  assert.equal(line([fault("clock-ahead", [2], 2, 11)], 2), "RR.....nnnnn........RRRRRRRRRR");
  assert.equal(line([fault("clock-ahead", [2], 2, 11)], 3), "R".repeat(30));
  assert.equal(line([fault("wrong-date", [2, 3], 2, 11)], 2), "R".repeat(30));
  assert.equal(line([fault("down", [2, 3], 2, 17)], 4), "RR.............nnn............");
  assert.equal(line([fault("down", [2, 3], 2, 17)], 1), "R".repeat(30));
  assert.deepEqual([5, 6].map((slot) => expectedOf([fault("down", [2], 2, 2)], 2, slot).mayBeDown), [true, false]);
});

function sample(because, more = {}) {
  const ready = because.length === 0;
  const status = { ready, not_ready_because: because, notes: more.notes ?? [] };
  return { before: status, after: status, livez: 200, readyz: ready ? 200 : 503, metric: Number(ready), hadEnded: false, ...more };
}

test("each way of being wrong about readiness is found", () => {
  const unready = { isReady: false, reasons: [/clock/] };
  assert.equal(flawIn(sample([]), { isReady: true }), null);
  assert.equal(flawIn(sample(["no peer", "the clock is ahead"]), unready), null);
  assert.match(flawIn(sample([]), unready), /cannot work/);
  assert.match(flawIn(sample(["no peer"]), unready), /no reason like/);
  assert.match(flawIn(sample(["no peer"]), { isReady: true }), /not ready: no peer/);
  assert.match(flawIn(sample([], { after: sample(["no peer"]).after }), { isReady: true }), /not ready/);
  assert.match(flawIn(sample([]), { isReady: true, notes: [/fork/] }), /no note/);
  assert.equal(flawIn(sample([], { notes: ["left out at the fork"] }), { isReady: true, notes: [/fork/] }), null);
  // These hold within a delay too.
  assert.match(flawIn(sample([], { livez: 503 }), {}), /livez/);
  assert.match(flawIn(sample([], { readyz: 503 }), {}), /readyz 503/);
  assert.match(flawIn(sample(["no peer"], { metric: 1 }), {}), /capstan_ready 1/);
  assert.equal(flawIn(sample([], { livez: null }), {}), "no answer");
});

test("silence is right only of a process that was stopped, or has ended while it could not work", () => {
  const silent = (hadEnded) => sample([], { before: null, hadEnded });
  assert.equal(flawIn(silent(false), { mayBeDown: true }), null);
  assert.equal(flawIn(silent(true), { isReady: false }), null);
  assert.equal(flawIn(silent(false), { isReady: false }), "no answer");
  assert.equal(flawIn(silent(true), { isReady: true }), "no answer");
});

test("an operator that is always ready fails a bad day, and so does a slot without a sample", () => {
  const judge = (samples) => judgeReadiness({ faults: [fault("starved", [2], 2, 11)], window: { from: 0, to: 20 }, operators: [2], samples }).wrong.map(({ slot }) => slot);
  const says = (isReady) => slots(0, 20).map((slot) => sample(isReady(slot) ? [] : ["this process is starved"], { operator: 2, slot, until: slot }));
  const honest = says((slot) => slot < 5 || slot > 14);
  assert.deepEqual(judge(honest), []);
  assert.deepEqual(judge(says(() => true)), slots(7, 11));
  assert.deepEqual(judge(says((slot) => slot < 5)), slots(17, 20));
  assert.deepEqual(judge(honest.filter(({ slot }) => slot !== 3)), [3]);
});

test("a stand-in has an invalid head only while it is optimistic, and sees what is published for it", async (t) => {
  const real = http.createServer((asked, answer) => asked.resume().on("end", () => answer.end(JSON.stringify({ data: { slot: "7", beacon_block_root: "0x01" } }))));
  await new Promise((resolve) => real.listen(0, "127.0.0.1", resolve));
  const node = await new StandIn(`http://127.0.0.1:${real.address().port}`).listen();
  t.after(() => [node.close(), real.close(), real.closeAllConnections()]);
  const vote = async () => {
    const { data } = await request(`${node.url}/eth/v1/validator/attestation_data?slot=7`);
    await post(`${node.url}/eth/v2/beacon/pool/attestations`, [{ data }]);
    return Buffer.from(data.beacon_block_root.slice(2), "hex");
  };
  assert.equal(namesInvalidBlock(await vote()), false);
  node.enter(7, [fault("optimistic", [2], 7, 7)]);
  assert.equal(namesInvalidBlock(await vote()), true);
  node.enter(8, []);
  await vote();
  assert.deepEqual(node.unverified, [{ slot: 7, path: "/eth/v2/beacon/pool/attestations" }]);
});

test("the disk refuses writes while it is broken, and while it is full those to all files but one", async (t) => {
  const dir = mkdtempSync(path.join(os.tmpdir(), "disk-"));
  t.after(() => rmSync(dir, { recursive: true }));
  const env = { LD_PRELOAD: await buildDiskLibrary(new Layout({ dir })), DISK_BROKEN: "broken", DISK_FULL: "full", DISK_SPARED: "history" };
  const script = `for (const file of ["history", "journal"]) try { fs.writeSync(fs.openSync(file, "w"), "x"); console.log("ok"); } catch ({ code }) { console.log(code); }`;
  const write = async () => (await capture(process.execPath, ["-e", script], { cwd: dir, env })).stdout;
  assert.equal(await write(), "ok\nok\n");
  writeFileSync(path.join(dir, "full"), "");
  assert.equal(await write(), "ok\nENOSPC\n");
  writeFileSync(path.join(dir, "broken"), "");
  assert.equal(await write(), "EIO\nEIO\n");
  assert.equal(readFileSync(path.join(dir, "broken"), "utf8"), "..");
});
