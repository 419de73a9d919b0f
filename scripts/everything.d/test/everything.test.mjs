import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { appendFileSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { describe, test } from "node:test";
import { fileURLToPath } from "node:url";
import { waitFor } from "../../devnet.d/lib/wait.mjs";

const PROGRAM = fileURLToPath(new URL("made-up.mjs", import.meta.url));
const ENV = { PATH: process.env.PATH };

/** A repository with these steps. They may write in `out`, which git ignores. */
function project(t, steps) {
  const root = mkdtempSync(path.join(tmpdir(), "everything-"));
  t.after(() => rmSync(root, { recursive: true, force: true }));
  const at = (name) => path.join(root, name);
  const git = (...args) => execFileSync("git", ["-c", "user.name=Test", "-c", "user.email=test@example.org", ...args], { cwd: root, env: ENV, stdio: "pipe" }).toString();
  mkdirSync(at("out"));
  writeFileSync(at(".gitignore"), "/out\n/.everything\n");
  writeFileSync(at("code"), "one");
  git("init");
  git("add", ".");
  git("commit", "-m", "first");
  const start = (...args) => {
    // One pipe for both streams: two would be read in any order.
    const child = spawn("sh", ["-c", 'exec "$@" 2>&1', "sh", process.execPath, PROGRAM, ...args], { cwd: root, env: { ...ENV, STEPS: JSON.stringify(steps) } });
    let text = "";
    child.stdout.on("data", (bytes) => (text += bytes));
    const ended = new Promise((resolve) => child.on("close", (code) => resolve({ code, text, last: text.trim().split("\n").at(-1) })));
    return { child, ended };
  };
  const read = (name) => (existsSync(at(name)) ? readFileSync(at(name), "utf8") : "");
  return { at, git, read, start, run: (...args) => start(...args).ended, ran: () => read("out/ran").split("\n").filter(Boolean) };
}

function isRunning(pid) {
  try {
    return !/\) Z /.test(readFileSync(`/proc/${pid}/stat`, "utf8"));
  } catch {
    return false;
  }
}

/** A process that is ending is still listed for a moment. */
const untilEnded = (pids) => waitFor("end of the step's processes", () => !pids.some(isRunning), { everyMillis: 20 });

const good = (name, more) => ({ name, shell: "echo working; echo '7 passed, 0 failed'; echo", ...more });
/** The first time it starts a detached process, as a network does, and waits; told to end, it ends with 0. */
const LONG = { name: "long", shell: "[ -e out/pids ] && exit; trap 'exit 0' TERM; setsid sleep 300 & echo $$ $! >out/pids; wait" };
const pidsOfLong = async (p) => (await waitFor("start of the step", () => /^(\d+) (\d+)\n/.exec(p.read("out/pids")))).slice(1).map(Number);

describe("scripts/everything", { concurrency: 4 }, () => {
  test("a result is noted with commit, time, closing line and log, and is not measured twice", async (t) => {
    const p = project(t, [good("a"), { name: "b", shell: "echo 0 violations; echo a table", closing: "violations$" }]);
    const { code, text, last } = await p.run();
    assert.deepEqual([code, last], [0, "2 passed, 0 failed"]);
    assert.match(text, /^a +passed +\d+ s {2}7 passed, 0 failed$/m);
    assert.match(text, /^b +passed +\d+ s {2}0 violations$/m);
    const entry = JSON.parse(p.read(".everything/results.jsonl").split("\n")[1]);
    assert.equal(entry.revision, p.git("rev-parse", "HEAD").trim());
    assert.equal(p.read(entry.log), "working\n7 passed, 0 failed\n\n");
    assert.equal((await p.run()).code, 0);
    assert.deepEqual(p.ran(), ["a", "b"]);
    await p.run("--again", "b");
    assert.deepEqual(p.ran(), ["a", "b", "b"]);
  });

  test("a failure stops nothing, is run again only on request, and stays in the table", async (t) => {
    const p = project(t, [{ name: "flaky", shell: "[ -e out/once ] || { touch out/once; echo broken >&2; exit 1; }" }, good("b")]);
    const first = await p.run();
    assert.deepEqual([first.code, first.last], [1, "1 passed, 1 failed"]);
    assert.equal((await p.run()).code, 1);
    const { code, text } = await p.run("--failed");
    assert.equal(code, 0);
    assert.deepEqual(p.ran(), ["flaky", "b", "flaky"]);
    assert.match(text, /^flaky +passed \(failed once before\)/m);
    assert.equal(p.read(/^flaky failed: (.*)$/m.exec(text)[1]), "broken\n");
  });

  test("a result counts for its commit alone, and a modified tree is not that commit", async (t) => {
    const p = project(t, [good("a")]);
    const NONE = "0 passed, 0 failed; 1 did not run: a";
    await p.run();
    writeFileSync(p.at("code"), "two");
    assert.match((await p.run()).text, /Results of a modified tree/);
    assert.deepEqual(p.ran(), ["a", "a"]);
    writeFileSync(p.at("code"), "three");
    assert.equal((await p.run("--table")).last, NONE);
    writeFileSync(p.at("code"), "one");
    assert.equal((await p.run("--table")).code, 0);
    writeFileSync(p.at("new"), "");
    assert.equal((await p.run("--table")).last, NONE);
    p.git("add", ".");
    p.git("commit", "-m", "second");
    const { code, last } = await p.run("--table");
    assert.deepEqual([code, last, p.ran().length], [1, NONE, 2]);
  });

  test("a change of the tree leaves the step without a result and ends the run", async (t) => {
    const p = project(t, [{ name: "a", shell: "echo more >>code" }, good("b")]);
    const { code, text, last } = await p.run();
    assert.deepEqual([code, last, p.ran()], [1, "0 passed, 0 failed; 2 did not run: a, b", ["a"]]);
    assert.match(text, /the tree changed while it ran/);
  });

  test("what cannot run here has not passed, and what a step leaves out is told", async (t) => {
    const p = project(t, [
      good("root", { lacks: "it takes root" }),
      good("tool", { setup: ["sh", "-c", "echo no Go; exit 1"] }),
      good("absent", { command: ["./no-such-program"] }),
      { name: "most", shell: "echo '   NOT RUN: the upgrade'; echo 'Passed in 1 min 2 s; NOT RUN: vectors; NOT RUN: old data'" },
    ]);
    const { code, text, last } = await p.run();
    assert.deepEqual([code, last, p.ran()], [1, "1 passed, 0 failed; 3 did not run: root, tool, absent; with checks left out: most", ["most"]]);
    assert.match(text, /^root +cannot run .*it takes root$/m);
    assert.match(text, /^tool +cannot run .*failed: no Go$/m);
    assert.match(text, /^most left out: the upgrade\nmost left out: vectors\nmost left out: old data$/m);
  });

  test("a step that is killed has no result; one that crashes has failed", async (t) => {
    const p = project(t, [{ name: "killed", shell: "kill -KILL $$" }, { name: "told", shell: "exit 130" }, { name: "crash", shell: "ulimit -c 0; kill -SEGV $$" }]);
    assert.equal((await p.run()).last, "0 passed, 1 failed; 2 did not run: killed, told");
    await p.run();
    assert.deepEqual(p.ran(), ["killed", "told", "crash", "killed", "told"]);
  });

  test("an earlier result does not stand in for a repetition that was killed", async (t) => {
    const p = project(t, [{ name: "a", shell: "[ ! -e out/once ] || kill -KILL $$; touch out/once" }]);
    assert.equal((await p.run()).code, 0);
    const { code, last } = await p.run("--again");
    assert.deepEqual([code, last], [1, "0 passed, 0 failed; 1 did not run: a"]);
  });

  test("steps are named alone or by group", async (t) => {
    const p = project(t, [good("a"), good("b"), good("bench-x", { group: "bench" }), good("bench-y", { group: "bench" })]);
    const { code, last } = await p.run("bench", "a");
    assert.deepEqual([code, last], [0, "3 passed, 0 failed; 1 not asked for"]);
    const wrong = await p.run("b", "c");
    assert.equal(wrong.code, 2);
    assert.match(wrong.text, /there is no step c/);
    assert.deepEqual(p.ran(), ["a", "bench-x", "bench-y"]);
  });

  test("a second run is refused; after a kill in the middle the next cleans up and goes on", async (t) => {
    const p = project(t, [good("a"), LONG, good("c")]);
    const first = p.start();
    const pids = await pidsOfLong(p);
    const second = await p.run();
    assert.equal(second.code, 1);
    assert.match(second.text, new RegExp(`another run is going on \\(process ${first.child.pid}\\)`));
    assert.match((await p.run("--table")).text, /^long +unfinished/m);
    first.child.kill("SIGKILL");
    await first.ended;
    assert.deepEqual(pids.map(isRunning), [true, true]);

    const bystander = spawn("sleep", ["300"]);
    t.after(() => bystander.kill());
    appendFileSync(p.at(".everything/results.jsonl"), '{"step":"long","outc');
    const { code, text, last } = await p.run();
    assert.match(text, /ended 2 processes that an earlier run left/);
    await untilEnded(pids);
    assert.ok(isRunning(bystander.pid));
    assert.ok(existsSync(p.at(`out/cleaned-${pids[0]}`)));
    assert.deepEqual([code, last, p.ran()], [0, "3 passed, 0 failed", ["a", "long", "long", "c"]]);
  });

  for (const signal of ["SIGINT", "SIGHUP"]) {
    test(`${signal} ends the step and its network, and is no result though the step ends with 0`, async (t) => {
      const p = project(t, [LONG, good("b")]);
      const { child, ended } = p.start();
      const pids = await pidsOfLong(p);
      child.kill(signal);
      assert.equal((await ended).code, 130);
      await untilEnded(pids);
      const { text, last } = await p.run("--table");
      assert.match(text, /^long +interrupted/m);
      assert.deepEqual([last, p.ran()], ["0 passed, 0 failed; 2 did not run: long, b", ["long"]]);
    });
  }
});
