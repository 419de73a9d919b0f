// That the steps cover every check, fit their budgets, and name all that they depend on.
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { repository } from "../../devnet.d/lib/layout.mjs";
import { SCENARIOS } from "../../devnet.d/scenarios/list.mjs";
import { faultsNamed } from "../../devnet.d/scenarios/faults/run.mjs";
import { usageOf } from "../../vectors.d/usage.mjs";
import { Tree, readSources } from "../inputs.mjs";
import { hashOf, readResults } from "../results.mjs";
import { STEPS } from "../steps.mjs";
import { RELEASE, budgetOf, slicesOf } from "../table.mjs";

const sources = readSources(repository);
const tree = new Tree(repository, sources);
const read = (file) => String(sources.get(file));
const named = (name) => STEPS.find((step) => step.name === name);
const commands = STEPS.map(({ command }) => command.join(" "));
const captures = (text, pattern) => [...text.matchAll(pattern)].map(([, capture]) => capture);

/** The steps that an edit of one file makes stale. */
function staleAfter(file, edit = (text) => `${text}\nMore.\n`) {
  assert.notEqual(edit(read(file)), read(file));
  const edited = new Tree(repository, new Map(sources).set(file, Buffer.from(edit(read(file)))));
  return STEPS.filter((step) => tree.files(step.inputs).includes(file) && hashOf(edited, step) !== hashOf(tree, step)).map(({ name }) => name);
}

test("every benchmark, and every part of wide, is a step", () => {
  // `corpus` prepares for others and measures nothing.
  const known = captures(read("node/tools/bench/src/main.rs"), /Some\("([^"]+)"\) =>/g).filter((name) => !["corpus", "wide"].includes(name));
  const parts = captures(usageOf("bench"), /^ {6}([a-z][a-z-]*) {2}/gm).map((part) => `wide ${part}`);
  assert.ok(known.includes("flood") && parts.includes("wide relay"));
  const expected = [...known, ...parts, "wide strangers --slots 320"].map((words) => `scripts/bench ${words}`);
  assert.deepEqual(commands.filter((command) => command.startsWith("scripts/bench")).sort(), expected.sort());
});

test("every scenario is a step, and runs the packaged program", () => {
  for (const name of [...Object.keys(SCENARIOS), "check", "faults-once", "netns", "chart"]) {
    const { command, build } = named(name);
    assert.equal(command[command.indexOf("--binary") + 1], `${build[1]}/capstan`, name);
    assert.equal(build[0], "scripts/everything.d/unpack");
  }
  const texts = named("faults-once").command.filter((_word, at, words) => words[at - 1] === "--fault");
  assert.equal(faultsNamed(texts).length, 5);
});

test("the simulator's parts are the seeds of its published results, and what else is too slow for CI runs here", () => {
  const [secondSigner] = /--seeds \S+ --keep-going/.exec(named("second-signer").command.join(" "));
  assert.ok(read("node/tools/simulator/RESULTS.md").includes(secondSigner));
  const bounds = commands.filter((command) => !command.includes(secondSigner)).flatMap((command) => /--seeds (\d+)\.\.(\d+) --keep-going/.exec(command)?.slice(1) ?? []);
  assert.ok(bounds.slice(1, -1).every((bound, at, inner) => bound === inner[at ^ 1]), bounds.join());
  assert.ok(read("node/tools/simulator/RESULTS.md").includes(`--seeds ${bounds[0]}..${bounds.at(-1)} --keep-going`));
  for (const words of ["fuzz", "fuzz-go 60", "go-peers check", "simulate --defects", "properties", "models", "mutants", "constant-time", "arm64 vectors"]) assert.ok(commands.includes(`scripts/${words}`), words);
});

test("the release check fits into 150 minutes and each slice into 35, and a name means one thing", () => {
  for (const { name, steps } of slicesOf(STEPS)) {
    assert.ok(budgetOf(steps) <= (name === RELEASE ? 150 : 35), name);
    assert.ok(!named(name) || (steps.length === 1 && steps[0].name === name), name);
  }
  assert.equal(new Set(STEPS.map(({ name }) => name)).size, STEPS.length);
});

test("the file of results has lines of steps only", () => {
  assert.deepEqual([...readResults(repository).keys()].filter((name) => !named(name)), []);
});

test("a change of prose, of a test or of the results voids nothing, and nor does a new version", () => {
  for (const file of ["README.md", "deploy/manual/INSTALL.md", "node/tools/simulator/README.md", "node/interfaces/capstan/tests/cli/main.rs", "node/tools/bench/figures.tsv"]) assert.deepEqual(staleAfter(file), [], file);
  const [version] = captures(read("Cargo.toml"), /^version = (.*)/gm);
  for (const file of ["Cargo.toml", "Cargo.lock"]) assert.deepEqual(staleAfter(file, (text) => text.replaceAll(`version = ${version}`, 'version = "9.0.0"')), [], file);
});

test("a change of code, of a dependency or of a page's commands voids the steps that use it", () => {
  const afterVault = staleAfter("node/services/vault/src/lib.rs");
  for (const { name } of STEPS.filter(({ slice }) => slice === RELEASE || slice.startsWith("simulator"))) assert.ok(afterVault.includes(name), name);
  assert.ok(!staleAfter("node/interfaces/api/src/lib.rs").includes("simulator-1"));
  assert.equal(staleAfter("Cargo.lock", (text) => text.replace(/(name = "blst"\nversion = ")/, "$11")).length, STEPS.length);
  assert.deepEqual(staleAfter("deploy/manual/INSTALL.md", (text) => `${text}\n    another command\n`), ["package", "install", "podman", "manual"]);
  assert.deepEqual(staleAfter("deploy/manual/BACKUP.md", (text) => text.replace("\n## ", "\n## Not ")), ["install", "manual"]);
  assert.deepEqual(staleAfter("scripts/devnet.d/scenarios/kills/run.mjs"), ["kills"]);
});

test("inputs exist, and hold what the simulator compiles and what a scenario reads", () => {
  for (const { inputs } of STEPS) for (const place of inputs.paths ?? []) assert.ok(place.endsWith(".d") || existsSync(path.join(repository, place)), place);
  const build = read("node/tools/simulator/build.rs");
  const compiled = [...captures(/const CRATES[^]*?\n\];/.exec(build)[0], /"(\w+\/\w+)",/g).map((name) => `${name}/src/lib.rs`), ...captures(build, /"(\w+\/\w+\/src\/[\w/]+\.rs)"/g)];
  assert.ok(compiled.length >= 8);
  for (const file of compiled) assert.ok(tree.files(named("simulator-1").inputs).includes(`node/${file}`), file);
  for (const name of Object.keys(SCENARIOS)) {
    const files = tree.files(named(name).inputs);
    const text = files.filter((file) => file.includes(`/scenarios/${name}/`)).map(read).join("");
    for (const page of captures(text, /"([\w/-]*[A-Z]\.md|alerts\.yml)"/g)) assert.ok(files.includes(page.endsWith(".md") ? `deploy/manual/${page}` : `deploy/${page}`), `${name} reads ${page}`);
  }
});

test("inputs hold the sources that a crate takes from another's tests", () => {
  for (const step of STEPS) {
    const files = new Set(tree.files(step.inputs));
    for (const file of [...files].filter((name) => name.endsWith(".rs") && !/_tests\.rs$|\/examples\//.test(name))) {
      for (const other of captures(read(file), /^#\[path = "(.*)"\]/gm)) assert.ok(files.has(path.join(file, "..", other)), `${step.name}: ${file} has ${other}`);
    }
  }
});
