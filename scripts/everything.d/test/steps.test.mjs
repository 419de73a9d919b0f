// That "everything" is everything.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { repository } from "../../devnet.d/lib/layout.mjs";
import { SCENARIOS } from "../../devnet.d/scenarios/list.mjs";
import { allSteps } from "../steps.mjs";

const steps = await allSteps(path.join(repository, ".everything"));
const commands = steps.map(({ command }) => command.join(" ").replace(/ --(dir|base-port|fixtures) \S+/g, ""));
const read = (file) => readFileSync(path.join(repository, file), "utf8");

test("every benchmark that the program has is a step", () => {
  const known = [...read("node/bench/src/main.rs").matchAll(/Some\("([^"]+)"\) =>/g)].map(([, name]) => name);
  // `corpus` prepares for others and measures nothing.
  const expected = known.filter((name) => name !== "corpus").map((name) => `scripts/bench ${name}`);
  assert.ok(expected.includes("scripts/bench flood"));
  // It has goals of its own.
  expected.push("scripts/bench committee --fast-arithmetic");
  assert.deepEqual(commands.filter((command) => command.startsWith("scripts/bench")).sort(), expected.sort(), "the head of scripts/bench lists the benchmarks");
});

test("the standing scenarios run together, under their deadline, and each other scenario alone", () => {
  // scripts/arm64 builds the program for its scenario, and runs that.
  const onRequest = Object.keys(SCENARIOS).filter((name) => SCENARIOS[name].isOnRequest && name !== "arm64");
  const expected = ["", " --all-duties", ...onRequest.map((name) => ` ${name}`)];
  assert.deepEqual(commands.filter((command) => command.startsWith("scripts/devnet")), expected.map((options) => `scripts/devnet check${options}`));
});

test("the simulator runs as for its published results", () => {
  const command = commands.find((text) => text.startsWith("scripts/simulate"));
  assert.ok(read("node/simulator/RESULTS.md").includes(`\`${command}\``), command);
});

test("what is too slow for CI runs here", () => {
  for (const command of ["scripts/test --full", "scripts/fuzz", "scripts/fuzz-go 60", "scripts/simulate --defects", "scripts/properties", "scripts/models", "scripts/mutants", "scripts/constant-time", "scripts/arm64", "node scripts/release.d/twice.mjs --offline"]) assert.ok(commands.includes(command), command);
});

test("no two steps have one name", () => {
  assert.equal(new Set(steps.map(({ name }) => name)).size, steps.length);
});
