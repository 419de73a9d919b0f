// What a newcomer reads: the progress of the build, the last words of `up`, and the summary of `check`.
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import os from "node:os";
import path from "node:path";
import { test } from "node:test";
import { cargoBuild } from "../lib/cargo.mjs";
import { Layout } from "../lib/layout.mjs";
import { Summary } from "../lib/summary.mjs";
import { goalOf } from "../network/up.mjs";
import { welcome } from "../network/welcome.mjs";

function directory(t) {
  const dir = mkdtempSync(path.join(os.tmpdir(), "first-run-"));
  t.after(() => rmSync(dir, { recursive: true }));
  return dir;
}

test("a build shows its progress and its errors, and no line for each crate", async (t) => {
  const dir = directory(t);
  // It ends once its progress was seen.
  const cargo = `printf '   Compiling hex v0.4.3\\n    Building [==>  ] 7/20: hex  \\r' >&2; until [ -e ${dir}/seen ]; do sleep 0.05; done; echo 'error: no linker' >&2; exit 101`;
  writeFileSync(path.join(dir, "cargo"), `#!/bin/sh\n${cargo}\n`, { mode: 0o755 });
  process.env.PATH = `${dir}:${process.env.PATH}`;
  const errors = t.mock.method(console, "error", () => {});
  const step = (text) => text === "7 of 20 build steps are done" && writeFileSync(path.join(dir, "seen"), "");
  await assert.rejects(cargoBuild([], { step, everyMillis: 10, signal: AbortSignal.timeout(60_000) }), /the build failed: cargo ended with 101/);
  assert.deepEqual(errors.mock.calls.map((call) => call.arguments[0]), ["error: no linker"]);
});

test("up waits for attestations of every operator in a block, or for finality if asked to", () => {
  const now = (finalized, ...counts) => ({ finalized, operators: counts.map((included) => ({ included })) });
  assert.deepEqual([now(0, 0, 0), now(0, 12, 0), now(0, 12, 12)].map(goalOf(undefined).isDone), [false, false, true]);
  assert.deepEqual([now(1, 12, 12), now(2, 12, 12)].map(goalOf(2).isDone), [false, true]);
});

test("the commands that up suggests are for the network that it started", () => {
  const running = { program: "/opt/capstan", secondsPerSlot: 4 };
  assert.doesNotMatch(welcome(new Layout(), running), /--dir/);
  const text = welcome(new Layout({ dir: "/my networks/one", basePort: 21_000 }), running);
  assert.match(text, /http:\/\/127\.0\.0\.1:21051\//);
  assert.match(text, /^ {2}\/opt\/capstan status --config '\/my networks\/one\/operators\/1\/capstan.toml'$/m);
  assert.equal(text.match(/scripts\/devnet .* --dir '\/my networks\/one'$/gm).length, 3);
});

test("the summary has the main results and every failure, and the file has all", async (t) => {
  const [file, printed] = [path.join(directory(t), "check.log"), []];
  const report = new Summary(file, (line) => printed.push(line));
  report.section("blocks");
  await report.mainResults(async () => report.check("main", true, "1 of 1"));
  report.check("minor", true, "2 of 2");
  report.check("broken", false, "0 of 3");
  report.note("a figure");
  report.note("NOT RUN: a part");
  assert.equal(report.finish(), 1);
  assert.deepEqual(printed.slice(1).map((line) => line.trim()), ["checking: blocks", "PASS main: 1 of 1", "FAIL broken: 0 of 3", "NOT RUN: a part", "2 passed, 1 failed"]);
  assert.match(readFileSync(file, "utf8"), /PASS minor: 2 of 2\n.*\n +a figure/);
});
