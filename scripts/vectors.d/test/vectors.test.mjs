// Against a small repository that is made here; nothing asks the network.
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { describe, test } from "node:test";
import { fileURLToPath } from "node:url";
import { waitFor } from "../../devnet.d/lib/wait.mjs";
import { PUBLIC, placeOf } from "../git.mjs";
import { findPython } from "../gloas.mjs";
import { SETS } from "../sets.mjs";
import { shareKeys } from "../share-keys.mjs";

const PROGRAM = fileURLToPath(new URL("made-up.mjs", import.meta.url));
const ENV = { PATH: process.env.PATH, GIT_ALLOW_PROTOCOL: "file" };
/** One that takes many reads of a pipe, one without bytes, and line ends that a checkout might change. */
const FILES = { "a b.json": "1\r\n2\n", "deep/long.json": "0123456789\n".repeat(30_000), "empty.json": "" };

const sha256 = (text) => createHash("sha256").update(text).digest("hex");
const hashBelow = (folder) => sha256(Object.entries(FILES).map(([name, text]) => `${sha256(text)}  ${folder}/${name}\n`).join(""));

/** A mirror with the repository owner/spec, whose pinned commit is not its last; and an empty clone. */
function world(t) {
  const root = mkdtempSync(path.join(tmpdir(), "vectors-"));
  t.after(() => rmSync(root, { recursive: true, force: true }));
  const [mirror, origin, clone, dir] = ["mirror", "mirror/owner/spec", "clone", "clone/.vectors"].map((name) => path.join(root, name));
  const git = (...args) => execFileSync("git", ["-c", "user.name=Test", "-c", "user.email=test@example.org", ...args], { cwd: origin, env: ENV, stdio: "pipe" }).toString().trim();
  mkdirSync(path.join(origin, "tests/deep"), { recursive: true });
  mkdirSync(clone);
  for (const [name, text] of Object.entries({ ...FILES, "huge.json": "too large", "../main.go": "code" })) writeFileSync(path.join(origin, "tests", name), text);
  git("init");
  git("add", ".");
  git("commit", "-m", "pinned");
  const pin = { repository: "owner/spec", commit: git("rev-parse", "HEAD") };
  writeFileSync(path.join(origin, "tests/a b.json"), "later");
  git("commit", "-am", "later");
  const set = (name, more) => ({ name, pin, take: { [`${name}/`]: "tests/" }, leave: ["huge"], sha256: hashBelow(name), ...more });
  const start = (sets, ...args) => {
    const child = spawn(process.execPath, [PROGRAM, "--dir", dir, ...args], { env: { ...ENV, CAPSTAN_VECTORS_FROM: `file://${mirror}`, SETS: JSON.stringify(sets) } });
    let text = "";
    for (const stream of [child.stdout, child.stderr]) stream.on("data", (bytes) => (text += bytes));
    return { child, said: () => text, ended: new Promise((resolve) => child.on("close", (code) => resolve({ code, text }))) };
  };
  const run = (...args) => start(...args).ended;
  const succeeds = async (...args) => {
    const { code, text } = await run(...args);
    assert.equal(code, 0, text);
    return text;
  };
  /** A good set comes first, so that there is something to leave behind. */
  const refuses = async (bad, words, ...args) => {
    const { code, text } = await run([set("good"), set("bad", bad)], ...args);
    assert.equal(code, 1);
    assert.match(text, words);
    assert.deepEqual(readdirSync(clone), []);
  };
  return { mirror, origin, clone, dir, git, pin, set, start, run, succeeds, refuses, read: (name) => readFileSync(path.join(dir, name), "utf8") };
}

describe("scripts/vectors", { concurrency: 4 }, () => {
  test("the pinned files are fetched, loose or packed, and a second run does nothing", async (t) => {
    const w = world(t);
    const sets = [w.set("loose"), w.set("packed", { archive: "packed.tar.xz" })];
    await w.succeeds(sets);
    assert.deepEqual(readdirSync(w.clone), [".vectors"]);
    assert.deepEqual(readdirSync(w.dir).sort(), ["loose", "manifest.json", "packed.tar.xz"]);
    for (const [name, text] of Object.entries(FILES)) {
      assert.equal(w.read(`loose/${name}`), text);
      assert.equal(execFileSync("tar", ["-xJOf", path.join(w.dir, "packed.tar.xz"), `packed/${name}`]).toString(), text);
    }
    const { ino } = statSync(w.dir);
    rmSync(w.mirror, { recursive: true });
    assert.match(await w.succeeds(sets), /already\n$/);
    assert.equal(statSync(w.dir).ino, ino);
  });

  test("one repository gives two commits, the older one second", async (t) => {
    const w = world(t);
    const pin = { ...w.pin, commit: w.git("rev-parse", "HEAD") };
    await w.succeeds([w.set("new", { pin, take: { "new.json": "tests/a b.json" }, sha256: sha256(`${sha256("later")}  new.json\n`) }), w.set("old")]);
    assert.deepEqual([w.read("new.json"), w.read("old/a b.json")], ["later", FILES["a b.json"]]);
  });

  test("a set can be a few files of a folder", async (t) => {
    const w = world(t);
    await w.succeeds([w.set("few", { only: "empty", sha256: sha256(`${sha256("")}  few/empty.json\n`) })]);
    assert.deepEqual(readdirSync(path.join(w.dir, "few")), ["empty.json"]);
  });

  test("a damaged folder is made anew, here from a local copy; a failure leaves the folder as it was", async (t) => {
    const w = world(t);
    await w.succeeds([w.set("one")], "--from", w.mirror);
    writeFileSync(path.join(w.dir, "one/a b.json"), "damaged");
    await w.succeeds([w.set("one")], "--from", `${w.mirror}/owner/{name}`);
    assert.equal((await w.run([w.set("one", { sha256: sha256("another pin") })])).code, 1);
    assert.equal(w.read("one/a b.json"), FILES["a b.json"]);
  });

  test("Gloas can be left out, which is said, and added later", async (t) => {
    const w = world(t);
    const sets = [w.set("one"), w.set("gloas")];
    assert.match(await w.succeeds(sets, "--without-gloas"), /, without gloas\n$/);
    assert.ok(!existsSync(path.join(w.dir, "gloas")));
    assert.doesNotMatch(await w.succeeds(sets), /without|already/);
    assert.equal(w.read("gloas/empty.json"), "");
  });

  test("a wrong hash", (t) => world(t).refuses({ sha256: sha256("other") }, /bad has the wrong hash: its 3 files give \w{64}.*--from/s));

  test("a missing revision", async (t) => {
    const w = world(t);
    const pin = { ...w.pin, commit: "1".repeat(40) };
    await w.refuses({ pin }, /cannot fetch commit 1{40} from file:.*--from/s);
    await w.refuses({ pin }, /does not have commit 1{40}.*Fetch it there/s, "--from", w.mirror);
  });

  test("a file that the commit or the copy lacks", async (t) => {
    const w = world(t);
    await w.refuses({ take: { "x.json": "tests/x.json" } }, /has no tests\/x.json/);
    const id = w.git("rev-parse", "HEAD:tests/huge.json");
    rmSync(path.join(w.origin, ".git/objects", id.slice(0, 2), id.slice(2)));
    await w.refuses({ leave: [] }, /lacks tests\/huge.json\. Name a complete one/, "--from", w.mirror);
  });

  test("an origin that is not there", async (t) => {
    const w = world(t);
    await w.refuses({}, /cannot fetch .*Check the network/s, "--from", `file://${w.mirror}/nowhere`);
    await w.refuses({}, /there is no copy of owner\/spec/, "--from", `${w.mirror}/nowhere`);
  });

  test("someone else's folder is not replaced", async (t) => {
    const w = world(t);
    mkdirSync(w.dir);
    writeFileSync(path.join(w.dir, "mine"), "mine");
    assert.match((await w.run([w.set("one")])).text, /did not make it/);
    assert.deepEqual(readdirSync(w.dir), ["mine"]);
    writeFileSync(path.join(w.dir, "manifest.json"), '{"name":"my app"}');
    assert.match((await w.run([w.set("one")])).text, /did not make it/);
    assert.deepEqual(readdirSync(w.dir).sort(), ["manifest.json", "mine"]);
  });

  for (const signal of ["SIGINT", "SIGKILL"]) {
    test(`${signal} in the middle leaves no vectors, and the next run no trace of it`, async (t) => {
      const w = world(t);
      const { child, said, ended } = w.start([w.set("one"), w.set("two", { waits: true })]);
      await waitFor("second set", () => said().includes("waiting"));
      child.kill(signal);
      await ended;
      assert.deepEqual(readdirSync(w.clone), signal === "SIGKILL" ? [`.vectors.partial-${child.pid}`] : []);
      await w.succeeds([w.set("one"), w.set("two")]);
      assert.deepEqual(readdirSync(w.clone), [".vectors"]);
    });
  }
});

test("every set that the conformance program lists is fetched", () => {
  const lists = readdirSync(new URL("../../../node/tools/conformance/published", import.meta.url));
  const listed = lists.map((file) => path.basename(file, ".txt"));
  assert.deepEqual(listed.filter((list) => !SETS.some(({ name }) => name === list)), []);
});

test("where a repository is", () => {
  assert.equal(placeOf(PUBLIC, "a/b"), "https://github.com/a/b.git");
  assert.equal(placeOf("git@mirror.example:vectors/", "a/b"), "git@mirror.example:vectors/a/b");
});

test("a Python that does not fit is told with both remedies", () => assert.rejects(findPython({ python: "false" }), /tried: false.*--python.*--without-gloas/s));

test("shares are read from the table in Go, in any order, for the first 30 validators", () => {
  const entry = (index) =>
    `\t${index}: {\n\t\tValidatorSK:      skFromHex("a${index}"),\n\t\tValidatorPK:      pkFromHex("b${index}"),\n\t\tShareCount: 2,\n` +
    `\t\tShares: map[ID]*Key{\n\t\t\t2: skFromHex("d${index}"),\n\t\t\t1: skFromHex("c${index}"),\n\t\t},\n\t},\n`;
  const expected = (index) => ({ validator_sk: `a${index}`, validator_pk: `b${index}`, shares: { 1: `c${index}`, 2: `d${index}` } });
  assert.deepEqual(JSON.parse(shareKeys([1, 30, 31].map(entry).join(""))), { validators: { 1: expected(1), 30: expected(30) } });
});
