// That no failure is lost among steps and test programs that run side by side.
import assert from "node:assert/strict";
import { mkdtempSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import os from "node:os";
import path from "node:path";
import { test } from "node:test";
import { capture } from "../../devnet.d/lib/command.mjs";
import { repository } from "../../devnet.d/lib/layout.mjs";

async function run(command, args) {
  const { code, stdout } = await capture(command, args, { cwd: repository });
  return { code, stdout, last: stdout.trimEnd().split("\n").at(-1) };
}

const steps = (script) => run("bash", ["-c", `set -euo pipefail; . scripts/test.d/steps.sh; ${script}`]);

test("a run ends with a row for each step, and with what did not run", async () => {
  const { code, stdout, last } = await steps("beside step one not_run this; step two true; join_beside; complete_run");
  assert.equal(code, 0);
  for (const name of ["one", "two"]) assert.match(stdout, new RegExp(`^( +\\d+:\\d\\d){3}  passed  ${name}$`, "m"));
  assert.match(last, /^Passed in \d+ min \d+ s; NOT RUN: this$/);
});

test("a step that fails or is killed fails the run, also beside the others, and these go on", async () => {
  const { code, stdout, last } = await steps("beside step one false; join_beside; step two sh -c 'kill -9 $$'; step three true; complete_run");
  assert.deepEqual([code, last], [1, "FAILED: one; two"]);
  assert.match(stdout, /passed {2}three/);
});

test("a run has not passed if a needed step fails, the work beside it breaks off, or it ends early", async () => {
  for (const script of ["needed one false; echo went on", "work() { false; echo went on; }; beside work; join_beside", "beside sleep 600; kill $$"]) {
    const { code, stdout, last } = await steps(`${script}; complete_run`);
    assert.notEqual(code, 0, script);
    assert.match(last, /^FAILED: /);
    assert.doesNotMatch(stdout, /went on/);
  }
});

/** Runs shell scripts as the test programs of one crate. */
function programs(t, scripts, ...args) {
  const folder = realpathSync(mkdtempSync(path.join(os.tmpdir(), "test programs ")));
  t.after(() => rmSync(folder, { recursive: true }));
  const artifacts = Object.entries(scripts).map(([name, script]) => {
    writeFileSync(path.join(folder, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
    return { executable: path.join(folder, name), manifest_path: path.join(folder, "Cargo.toml"), profile: { test: name !== "product" }, target: { kind: ["test"], name } };
  });
  writeFileSync(path.join(folder, "list"), [...artifacts, { reason: "build-finished" }].map((line) => JSON.stringify(line)).join("\n"));
  return run("scripts/test.d/programs", [path.join(folder, "list"), ...args]);
}

test("test programs run side by side in their crate's folder, with the arguments, and nothing else runs", async (t) => {
  const meet = (own, other) => `echo ${own} begins; touch ${own}.up; until [ -e ${other}.up ]; do sleep 0.05; done; [ -e list ] && echo "${own} has $*"`;
  const { code, stdout, last } = await programs(t, { a: meet("a", "b"), b: meet("b", "a"), product: "exit 1" }, "--skip", "it's");
  assert.deepEqual([code, last], [0, "2 of 2 test programs passed"]);
  for (const name of ["a", "b"]) assert.ok(stdout.includes(`${name} begins\n${name} has --skip it's\n`), stdout);
});

test("a test program that fails or is killed is named, and none at all is a failure too", async (t) => {
  const { code, stdout, last } = await programs(t, { a: "exit 101", b: "true", c: "kill -9 $$" });
  assert.deepEqual([code, last], [1, "1 of 3 test programs passed"]);
  assert.match(stdout, /^FAILED with 101: .*test a$/m);
  assert.match(stdout, /^FAILED with 137: .*test c$/m);
  assert.equal((await programs(t, {})).code, 1);
});
