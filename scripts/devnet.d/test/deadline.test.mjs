import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import os from "node:os";
import path from "node:path";
import { test } from "node:test";
import { PARTS, runAllDuties } from "../all-duties/run.mjs";

const HOUR_MILLIS = 3_600_000;

test("builds do not count towards the deadline of --all-duties", async (t) => {
  const dir = mkdtempSync(path.join(os.tmpdir(), "devnet-"));
  t.after(() => rmSync(dir, { recursive: true }));
  const release = path.join(dir, "release");
  mkdirSync(release);
  // A cargo that makes the program named last, and a clock by which each program takes two hours.
  const cargo = `#!/bin/sh\nfor name; do :; done\n[ "$name" = app ] && name=capstan\n: > "${release}/$name"\n`;
  writeFileSync(path.join(dir, "cargo"), cargo, { mode: 0o755 });
  Object.assign(process.env, { PATH: `${dir}:${process.env.PATH}`, CARGO_TARGET_DIR: dir });
  t.mock.method(Date, "now", () => readdirSync(release).length * 2 * HOUR_MILLIS);
  const log = t.mock.method(console, "log", () => {});
  PARTS.empty = { ...PARTS.chain, before: () => Promise.reject(new Error("no network is needed")) };

  await runAllDuties({ parts: ["empty"], isSlow: false, dir: path.join(dir, "network"), basePort: 19_600, secondsPerSlot: 3 });

  assert.deepEqual(readdirSync(release).sort(), ["capstan", "listener"]);
  const lines = log.mock.calls.map((call) => call.arguments[0]);
  assert.ok(lines.includes("PASS all of this in time: 0 s of at most 4200 s"), lines.join("\n"));
});
