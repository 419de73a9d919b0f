import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { test } from "node:test";
import { capture } from "../lib/command.mjs";
import { packageDir, repository } from "../lib/layout.mjs";

process.env.LODESTAR_PRESET = "minimal";
const { SCENARIOS } = await import("../scenarios/list.mjs");
const { countOfChanges } = await import("../scenarios/upkeep/run.mjs");

const devnet = (...args) => capture("scripts/devnet", args, { cwd: repository });
const names = Object.keys(SCENARIOS);

test("the usage names every scenario, those of --all-duties first, and each has its folder", async () => {
  const [, standing, onRequest] = /of its own:\n +(.*)\n +(.*)/.exec((await devnet("--help")).stdout);
  assert.deepEqual([standing, onRequest], [undefined, true].map((kind) => names.filter((name) => SCENARIOS[name].isOnRequest === kind).join(" ")));
  assert.deepEqual(readdirSync(`${packageDir}scenarios`).filter((name) => !name.endsWith(".mjs")).sort(), [...names, "default"].sort());
});

test("an unknown name is answered with the known ones, and an option that a scenario would ignore is refused", async () => {
  for (const [line, expected] of Object.entries({ "chain nothing": `choose from ${names.join(", ")}`, "chain --short": "no shorter version", "chain --fault A": "faults alone", "chain --cause disk": "causes alone", "causes --cause disk --cause unheard": "no cause with unheard", "faults --fault unheard": "no fault with unheard" })) {
    const { code, stderr } = await devnet("check", ...line.split(" "), "--binary", "absent");
    assert.ok(code === 2 && stderr.split("\n")[0].includes(expected), `${line}: ${stderr}`);
  }
});

test("the scenario upkeep refuses a count that would leave out a kind of change", () => {
  assert.equal(countOfChanges("20"), 20);
  for (const text of ["twenty", "0", "2", "-3", "4.5"]) assert.throws(() => countOfChanges(text), /UPKEEP_CHANGES/);
});
