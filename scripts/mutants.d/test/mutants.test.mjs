// The score is no better than this: the switches, the limits, the results and the table, on a small crate and on small programs.
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { appendFileSync, mkdirSync, mkdtempSync, readFileSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import test from "node:test";
import { runLimited } from "../limits.mjs";
import { locate } from "../listing.mjs";
import { Results } from "../results.mjs";
import { runPart } from "../run.mjs";
import { copyTo, fingerprint, update } from "../sources.mjs";
import { readSources } from "../../everything.d/inputs.mjs";
import { explainedIn, report } from "../table.mjs";

function directory(t) {
  const dir = mkdtempSync(path.join(tmpdir(), "mutants-test-"));
  t.after(() => rmSync(dir, { recursive: true, force: true }));
  return dir;
}

const LIB = "node/toy/src/lib.rs";
const CODE = `const ADULT: u32 = 9 + 9;
pub fn is_adult(âge: u32) -> bool {
    âge >= ADULT
}
pub fn double(n: u32) -> u32 {
    n * 2
}
#[test]
fn adults() {
    assert!(is_adult(18) && !is_adult(17));
}
`;

/** A workspace of three crates, as a repository has it. */
function workspace(dir, code = CODE) {
  const manifest = (name) => `[package]\nname = "${name}"\nedition = "2024"\n[lib]\ntest = ${name === "toy"}\n`;
  const files = { "Cargo.toml": '[workspace]\nresolver = "3"\nmembers = ["node/*"]\n', [LIB]: code, "node/feature-set/src/lib.rs": "", "node/base/src/lib.rs": "" };
  for (const name of ["toy", "base", "feature-set"]) files[`node/${name}/Cargo.toml`] = manifest(name);
  files["node/toy/Cargo.toml"] += '[dependencies]\nbase = { path = "../base" }\n';
  files["rust-toolchain.toml"] = readFileSync(new URL("../../../rust-toolchain.toml", import.meta.url));
  const repository = path.join(dir, "repository");
  mkdirSync(repository);
  copyTo(new Map(Object.entries(files).map(([file, text]) => [file, Buffer.from(text)])), repository);
  execFileSync("git", ["init", "--quiet"], { cwd: repository });
  execFileSync("cargo", ["generate-lockfile", "--offline", "--quiet"], { cwd: repository });
  return repository;
}

/** A mutant of the first place with this text, as cargo-mutants lists it. */
function listed(code, text, replacement, genre = "BinaryOperator") {
  const before = code.slice(0, code.indexOf(text)).split("\n");
  const start = { line: before.length, column: [...before.at(-1)].length + 1 };
  const span = { start, end: { ...start, column: start.column + [...text].length } };
  return { name: `${LIB}:${start.line}:${start.column}: ${text} by ${replacement}`, file: LIB, genre, replacement, span };
}

test("each mutant gets the outcome that a build of its own would give, once, and the work tree stays", async (t) => {
  const dir = directory(t);
  const [repository, tree] = [workspace(dir), path.join(dir, "copy")];
  const sources = readSources(repository);
  copyTo(sources, tree);
  const cases = [
    [listed(CODE, "âge >= ADULT", "true", "FnValue"), "caught"],
    [listed(CODE, "âge >= ADULT", "7", "FnValue"), "unviable"],
    [listed(CODE, ">=", ">"), "caught"],
    [listed(CODE, ">=", "=="), "survived"],
    [listed(CODE, "n * 2", "0", "FnValue"), "survived"],
    [listed(CODE, "+", "-"), "caught"],
  ];
  const mutants = locate("toy", cases.map(([one]) => one), sources);
  const file = path.join(dir, "results.jsonl");
  const site = { crate: "toy", folder: "node/toy", tree, target: path.join(dir, "target"), textOf: (name) => String(sources.get(name)) };
  const log = t.mock.method(console, "log", () => {});
  const run = (wanted) => runPart(site, { dir, fingerprint: "a", mutants, wanted, results: new Results(file) });

  await run(mutants.slice(0, 3));
  appendFileSync(file, '\n{"key":"cut short by a ki');
  await run(mutants);
  const results = new Results(file);
  assert.deepEqual(mutants.map(({ key }) => results.of(key, "a").outcome), cases.map(([, outcome]) => outcome));
  assert.equal(log.mock.calls.filter((call) => !call.arguments[0].startsWith("toy: ")).length, cases.length);
  assert.equal(results.of(mutants[0].key, "other code"), undefined);
  assert.deepEqual(readSources(repository), sources);
  assert.deepEqual(readdirSync(repository).sort(), [".git", "Cargo.lock", "Cargo.toml", "node", "rust-toolchain.toml"]);
});

test("results are void after a change of the crate or of what it uses, and after no other", (t) => {
  const repository = workspace(directory(t));
  const after = (file) => {
    const before = fingerprint(readSources(repository), repository, "toy");
    update(path.join(repository, file), Buffer.from("// changed\n"));
    return fingerprint(readSources(repository), repository, "toy") === before ? "kept" : "void";
  };
  assert.deepEqual([LIB, "node/base/src/new.rs", "node/feature-set/src/lib.rs", "node/base/tests/new.rs", "node/toy/README.md"].map(after), ["void", "void", "kept", "kept", "kept"]);
});

test("a mutant keeps its key when its code moves", () => {
  const key = (code) => locate("toy", [listed(code, ">=", "<")], new Map([[LIB, code]]))[0].key;
  assert.equal(key(`\n\n${CODE.replaceAll("\n", "\n  ")}`), key(CODE));
});

test("computing and sleeping for ever time out, and a kill from outside is no verdict", async () => {
  const end = async (script, seconds) => (await runLimited(["sh", "-c", script], { seconds })).end;
  assert.deepEqual([await end("exit 0", 9), await end("exit 101", 9)], ["passed", "failed"]);
  assert.deepEqual([await end("while :; do :; done", 1), await end("exec sleep 600", 0.1)], ["timed out", "timed out"]);
  await assert.rejects(end("kill -KILL $$", 9), /SIGKILL/);
});

test("it passes only if all has run, every survivor has its line, and every line its survivor", () => {
  const judged = (outcome, explained, others = []) => {
    const mutants = [{ key: "toy: a", file: LIB, line: 1 }];
    const { lines, passed } = report([{ name: "toy", mutants, wanted: mutants, outcomeOf: () => outcome }], explained, others);
    return passed || lines[0] || lines.at(-1);
  };
  assert.equal(judged("caught", []), true);
  assert.equal(judged("survived", ["toy: a"]), true);
  assert.equal(judged("caught", ["other: b"], ["other"]), true);
  assert.match(judged("survived", []), /^survives at/);
  assert.match(judged("caught", ["toy: a"]), /^caught, so remove/);
  assert.match(judged("caught", ["toy: b"]), /^no such mutant/);
  assert.match(judged(undefined, []), /1 not run$/);
});

test("a line without a reason is refused", () => {
  assert.deepEqual(explainedIn("# head\n\ntoy: a\ntoy: b\n  why\n"), ["toy: a", "toy: b"]);
  assert.throws(() => explainedIn("toy: a\n\ntoy: b\n  why\n"), /toy: a/);
  assert.ok(explainedIn(readFileSync(new URL("../explained.txt", import.meta.url), "utf8")).length > 0);
});

test("a slip in the command says what is right", (t) => {
  const taken = directory(t);
  mkdirSync(path.join(taken, "copy"));
  for (const [words, advice] of [[["vaults"], /choose from qbft/], [["--shard", "0/4"], /from 1 to N/], [["--dir", taken], /not made by this script/]]) {
    const { status, stderr } = spawnSync(new URL("../../mutants", import.meta.url).pathname, words, { encoding: "utf8" });
    assert.deepEqual([status, advice.test(stderr)], [2, true], stderr);
  }
});
