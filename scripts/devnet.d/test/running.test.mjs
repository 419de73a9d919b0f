import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import os from "node:os";
import path from "node:path";
import { test } from "node:test";
import { SCENARIOS } from "../scenarios/list.mjs";
import { runScenarios, slotSecondsOf } from "../scenarios/run.mjs";

const HOUR_MILLIS = 3_600_000;

/** Runs scenarios that write a log and fail before their network starts. Each program takes two hours to build. */
async function runFailing(t, scenarios) {
  const dir = mkdtempSync(path.join(os.tmpdir(), "devnet-"));
  t.after(() => rmSync(dir, { recursive: true }));
  const [programs, network] = [path.join(dir, "debug"), path.join(dir, "network")];
  mkdirSync(programs);
  // A cargo that makes the program named last.
  const cargo = `#!/bin/sh\nfor name; do :; done\n: > "${programs}/$name"\n`;
  writeFileSync(path.join(dir, "cargo"), cargo, { mode: 0o755 });
  Object.assign(process.env, { PATH: `${dir}:${process.env.PATH}`, CARGO_TARGET_DIR: dir });
  t.mock.method(Date, "now", () => readdirSync(programs).length * 2 * HOUR_MILLIS);
  const log = t.mock.method(console, "log", () => {});
  for (const name of scenarios) {
    const before = async (net) => {
      writeFileSync(net.layout.log("beacon"), name);
      throw new Error("no network is needed");
    };
    SCENARIOS[name] = { ...SCENARIOS.chain, before };
  }
  await runScenarios({ names: scenarios, dir: network, basePort: 19_600, secondsPerSlot: 3 });
  return { programs, network, printed: log.mock.calls.map((call) => call.arguments[0]).join("\n") };
}

test("builds do not count towards the deadline of --all-duties", async (t) => {
  const { programs, printed } = await runFailing(t, ["first"]);
  assert.deepEqual(readdirSync(programs).sort(), ["capstan", "listener"]);
  assert.match(printed, /PASS all of this in time: 0 s of/);
});

test("a scenario measures the machine, and says so where it overrules the command line", async () => {
  const said = [];
  const seconds = (name, asked) => slotSecondsOf(SCENARIOS[name], asked, (line) => said.push(line));
  assert.deepEqual([await seconds("standby", 8), await seconds("standby", 3), await seconds("install", 8)], [8, 4, 3]);
  assert.deepEqual(said.map((line) => line.includes("whatever --seconds-per-slot says")), [false, true, true]);
  assert.ok((await seconds("standby")) >= 4);
  assert.match(said.at(-1), /BLS signatures a second; a slot needs 8500/);
});

test("the logs of a failed scenario outlast the next scenario", async (t) => {
  const { network, printed } = await runFailing(t, ["first", "second"]);
  const kept = path.join(network, "failed", "first");
  assert.equal(readFileSync(path.join(kept, "beacon.log"), "utf8"), "first");
  assert.ok(printed.includes(kept), printed);
});
