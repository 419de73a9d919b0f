import assert from "node:assert/strict";
import { test } from "node:test";
import { capture } from "../lib/command.mjs";
import { repository } from "../lib/layout.mjs";

process.env.LODESTAR_PRESET = "minimal";
const { SCENARIOS } = await import("../scenarios/list.mjs");
const { countOfChanges } = await import("../scenarios/upkeep/run.mjs");

test("the usage names every scenario", async () => {
  const { stdout } = await capture("scripts/devnet", ["--help"], { cwd: repository });
  assert.deepEqual(/--part ([\w|-]+)/.exec(stdout)[1].split("|").sort(), Object.keys(SCENARIOS).sort());
});

test("the scenario upkeep refuses a count that would leave out a kind of change", () => {
  assert.equal(countOfChanges("20"), 20);
  for (const text of ["twenty", "0", "2", "-3", "4.5"]) assert.throws(() => countOfChanges(text), /UPKEEP_CHANGES/);
});
