import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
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
  mkdirSync(at("scripts"));
  mkdirSync(at("manual"));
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
  test("a result is written with inputs, commit, date, processor, minutes and closing line, and is not measured twice", async (t) => {
    const p = project(t, [good("b"), { name: "a", shell: "echo 0 violations; echo a table; echo '  NOT RUN: the upgrade'", closing: "violations$" }]);
    const { code, text, last } = await p.run();
    assert.deepEqual([code, last], [0, "2 passed, 0 failed"]);
    const commit = p.git("rev-parse", "--short=8", "HEAD").trim();
    assert.match(text, new RegExp(`^b +b +passed +${commit} .* 7 passed, 0 failed$`, "m"));
    assert.match(p.read("scripts/results.tsv").split("\n")[1], new RegExp(`^a\tpassed\t\\w{16}\t${commit}\t\\d{4}-\\d\\d-\\d\\d\t\\d+ x .+\t\\d+\\.\\d\t0 violations; NOT RUN: the upgrade$`));
    assert.equal(p.read(/^b, .*log: (.*)$/m.exec(text)[1]), "working\n7 passed, 0 failed\n\n");
    assert.equal((await p.run()).code, 0);
    await p.run("--again", "a");
    assert.deepEqual(p.ran(), ["b", "a", "a"]);
  });

  test("a result outlasts commits and the machine, and is stale only while its inputs differ", async (t) => {
    const p = project(t, [good("a")]);
    await p.run();
    for (const file of ["manual/page.md", "other code"]) writeFileSync(p.at(file), "new");
    p.git("add", ".");
    p.git("commit", "-m", "second");
    rmSync(p.at(".everything"), { recursive: true });
    assert.equal((await p.run("--table", "a")).code, 0);
    writeFileSync(p.at("code"), "two");
    const stale = await p.run("--table");
    assert.deepEqual([stale.code, stale.last, (await p.run("--table", "a")).code], [0, "0 passed, 0 failed; stale: a", 1]);
    writeFileSync(p.at("code"), "one");
    assert.deepEqual([(await p.run()).last, p.ran()], ["1 passed, 0 failed", ["a"]]);
  });

  test("red stays red until the step passes, and stops no other", async (t) => {
    const p = project(t, [{ name: "a", shell: "sh out/a" }, good("b")]);
    const runWith = (script) => (writeFileSync(p.at("out/a"), script), p.run());
    const first = await runWith("echo broken; exit 1");
    assert.deepEqual([first.code, first.last], [1, "1 passed, 1 failed; FAILED: a"]);
    assert.equal((await runWith("exit 130")).last, "1 passed, 1 failed; FAILED: a");
    writeFileSync(p.at("code"), "two");
    const changed = await p.run("--table");
    assert.deepEqual([changed.code, changed.last], [1, "0 passed, 1 failed; FAILED: a; stale: b"]);
    writeFileSync(p.at("code"), "one");
    const { code, text } = await runWith("echo fine");
    assert.deepEqual([code, p.ran()], [0, ["a", "b", "a", "a"]]);
    assert.match(text, /^a +a +passed .* fine; it failed before on the same inputs$/m);
  });

  test("a damaged file of results is refused, since it could hide a failure", async (t) => {
    const p = project(t, [{ name: "a", shell: "exit 1" }]);
    await p.run();
    const whole = p.read("scripts/results.tsv");
    for (const damage of ["=======\n", whole.split("\n")[1].replace("failed", "passed"), whole.split("\n")[1].replace("a", "renamed")]) {
      writeFileSync(p.at("scripts/results.tsv"), whole + damage);
      const { code, text } = await p.run("--table");
      assert.ok(code === 1 && /results.tsv (is damaged|has a line for renamed)/.test(text), text);
    }
  });

  test("a step whose inputs change while it runs has no result", async (t) => {
    const p = project(t, [{ name: "a", shell: "echo more >>code" }, { name: "b", shell: "echo more >>manual/page.md" }]);
    const { code, text, last } = await p.run();
    assert.deepEqual([code, last], [1, "1 passed, 0 failed; not run: a"]);
    assert.match(text, /its inputs changed while it ran/);
  });

  test("what cannot run here has no result", async (t) => {
    const p = project(t, [
      good("root", { lacks: "it takes root", build: ["touch", "out/built"] }),
      good("tool", { setup: ["sh", "-c", "echo no Go; exit 1"] }),
      good("absent", { command: ["./no-such-program"] }),
      { name: "slow", shell: "echo not measured: too slow; exit 2", declines: "^not measured" },
    ]);
    const { code, text, last } = await p.run();
    assert.deepEqual([code, last, p.ran(), existsSync(p.at("out/built"))], [1, "0 passed, 0 failed; not run: root, tool, absent, slow", ["slow"], false]);
    assert.match(text, /cannot run: it takes root$/m);
    assert.match(text, /cannot run: .*failed: no Go$/m);
  });

  test("a step that is told to end has no result; one that crashes, or is killed as for lack of memory, has failed", async (t) => {
    const p = project(t, [{ name: "killed", shell: "kill -KILL $$" }, { name: "told", shell: "exit 130" }, { name: "crash", shell: "ulimit -c 0; kill -SEGV $$" }]);
    assert.equal((await p.run()).last, "0 passed, 2 failed; FAILED: killed, crash; not run: told");
  });

  test("a repetition that was interrupted keeps the earlier result, but does not end with 0", async (t) => {
    const p = project(t, [{ name: "a", shell: "[ ! -e out/once ] || kill -TERM $$; touch out/once" }]);
    assert.equal((await p.run()).code, 0);
    const { code, last } = await p.run("--again");
    assert.deepEqual([code, last], [1, "1 passed, 0 failed"]);
  });

  test("steps are named alone or by slice", async (t) => {
    const p = project(t, [good("a"), good("b"), good("x", { slice: "both" }), good("y", { slice: "both" })]);
    const { code, last } = await p.run("both", "a");
    assert.deepEqual([code, last], [0, "3 passed, 0 failed"]);
    const wrong = await p.run("b", "c");
    assert.equal(wrong.code, 2);
    assert.match(wrong.text, /there is no slice or step c/);
    assert.deepEqual(p.ran(), ["a", "x", "y"]);
  });

  test("--minutes runs the slices that fit: red ones, then those without a result, then the oldest", async (t) => {
    const p = project(t, [good("newer"), good("older"), good("never"), good("red"), good("long", { minutes: 31 }), good("package", { slice: "release" })]);
    const line = (step, result, date) => [step, result, "other", "commit", date, "processor", "1", "line"].join("\t");
    writeFileSync(p.at("scripts/results.tsv"), ["head", line("newer", "passed", "2026-02-01"), line("older", "passed", "2026-01-01"), line("red", "failed", "2026-03-01")].join("\r\n"));
    const { code, last } = await p.run("--minutes", "30");
    assert.deepEqual([code, last, p.ran()], [0, "4 passed, 0 failed; not run: long, package", ["red", "never", "older", "newer"]]);
    assert.equal((await p.run("--minutes", "soon")).code, 2);
  });

  test("a second run is refused; after a kill in the middle the next cleans up and goes on", async (t) => {
    const p = project(t, [good("a"), LONG, good("c")]);
    const first = p.start();
    const pids = await pidsOfLong(p);
    const second = await p.run();
    assert.equal(second.code, 1);
    assert.match(second.text, new RegExp(`another run is going on \\(process ${first.child.pid}\\)`));
    first.child.kill("SIGKILL");
    await first.ended;
    assert.deepEqual(pids.map(isRunning), [true, true]);

    const bystander = spawn("sleep", ["300"]);
    t.after(() => bystander.kill());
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
      assert.deepEqual([(await p.run("--table")).last, p.ran()], ["0 passed, 0 failed; not run: long, b", ["long"]]);
    });
  }
});
