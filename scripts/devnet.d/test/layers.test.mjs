// Which file may use which. Types count, and so do programs that are started by their path.
import assert from "node:assert/strict";
import { existsSync, readFileSync, readdirSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { packageDir } from "../lib/layout.mjs";

/** Each may use those before it. */
const LAYERS = ["lib", "network", "judge", "scenarios", "main.mjs"];
/** A quoted path from the file itself, up to where a variable begins; or a program's path from this package. */
const PATHS = /(?:from |import ?\(?|new URL\()["`](\.\.?\/[^"`$]*)|"([\w/-]+\.(?:mjs|c))"/g;

const filesIn = (folder) => readdirSync(path.join(packageDir, folder), { recursive: true }).map((name) => path.join(folder, name));
const files = ["main.mjs", ...LAYERS.slice(0, -1).flatMap(filesIn)].filter((file) => file.endsWith(".mjs"));
const uses = files.flatMap((from) => [...readFileSync(path.join(packageDir, from), "utf8").matchAll(PATHS)].map(([, near, far]) => ({ from, to: far ?? path.join(path.dirname(from), near) })));
const layerOf = (file) => LAYERS.indexOf(file.split("/")[0]);
const scenarioOf = (file) => /^scenarios\/([^/]+)\//.exec(file)?.[1];
const assertNone = (isWrong) => assert.deepEqual(uses.filter(isWrong), []);

test("every path in an import, a URL or a command line is there", () => {
  for (const known of ["lib/wait.mjs", "network/disk.c", "network/beacon/beacon.mjs", "../../deploy/events/"]) assert.ok(uses.some(({ to }) => to === known), known);
  assertNone(({ to }) => !existsSync(path.join(packageDir, to)));
});

test("no layer uses one above it", () => assertNone(({ from, to }) => layerOf(to) > layerOf(from)));

test("a scenario uses no other, and not what lists or runs them", () => assertNone(({ from, to }) => scenarioOf(from) && to.startsWith("scenarios/") && scenarioOf(to) !== scenarioOf(from)));
