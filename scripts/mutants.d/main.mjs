// scripts/mutants: see its head, and README.md.
import { existsSync, readFileSync } from "node:fs";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { readSources } from "../everything.d/inputs.mjs";
import { lock } from "../everything.d/lock.mjs";
import { usageOf } from "../vectors.d/usage.mjs";
import { VERSION, list, locate } from "./listing.mjs";
import { PARTS } from "./parts.mjs";
import { Results } from "./results.mjs";
import { kept, runPart } from "./run.mjs";
import { copyTo, fingerprint } from "./sources.mjs";
import { explainedIn, report } from "./table.mjs";

const here = path.dirname(fileURLToPath(import.meta.url));
const repository = path.resolve(here, "../..");

function readArguments() {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: { only: { type: "string" }, shard: { type: "string" }, table: { type: "boolean" }, dir: { type: "string" }, help: { type: "boolean", short: "h" } },
  });
  const unknown = positionals.find((word) => !PARTS.some(({ name }) => name === word));
  if (unknown) throw new Error(`there is no part ${unknown}: choose from ${PARTS.map(({ name }) => name).join(", ")}`);
  const [shard, shards] = (/^(\d+)\/(\d+)$/.exec(values.shard ?? "1/1") ?? []).slice(1).map(Number);
  if (!(shard >= 1 && shard <= shards)) throw new Error("--shard takes K/N, with K from 1 to N");
  return {
    ...values,
    parts: PARTS.filter(({ name }) => positionals.length === 0 || positionals.includes(name)),
    isWanted: (/** @type {{ file: string, key: string }} */ { file, key }, /** @type {number} */ at) => at % shards === shard - 1 && new RegExp(values.only ?? "").test(`${file} ${key}`),
    dir: path.resolve(values.dir ?? path.join(repository, "target/mutants")),
  };
}

async function main() {
  const { parts, isWanted, dir, table, help } = readArguments();
  if (help) {
    console.log(usageOf("mutants"));
    return 0;
  }
  const explained = () => explainedIn(readFileSync(path.join(here, "explained.txt"), "utf8"));
  explained(); // a slip in it shows now, and not after the run
  const [sources, tree] = [readSources(repository), path.join(dir, "copy")];
  if (!table) {
    // Whatever else lies in the copy is removed.
    if (existsSync(tree) && !existsSync(path.join(dir, "lock"))) throw new Error(`${tree} was not made by this script: choose another --dir`);
    lock(dir);
    copyTo(sources, tree);
  }
  const results = new Results(path.join(dir, "results.jsonl"));
  const standings = [];
  for (const part of parts) {
    const code = `${VERSION}-${fingerprint(sources, repository, part.crate)}`;
    // Listing changes no file, and the copy may be in use.
    const listed = await kept(path.join(dir, "kept", `${code}-${part.name}-${encodeURIComponent(part.files)}.json`), () => list(part, table ? repository : tree, dir));
    const mutants = locate(part.name, listed, sources);
    const wanted = mutants.filter(isWanted);
    const site = { crate: part.crate, folder: part.folder, tree, target: path.join(dir, "target"), textOf: (/** @type {string} */ file) => String(sources.get(file)) };
    if (!table) await runPart(site, { dir, fingerprint: code, mutants, wanted, results, filter: part.tests });
    standings.push({ name: part.name, mutants, wanted, outcomeOf: (/** @type {{ key: string }} */ { key }) => results.of(key, code)?.outcome });
  }
  if (standings.every(({ wanted }) => wanted.length === 0)) throw new Error("no mutant matches --only and --shard");
  const { lines, passed } = report(standings, explained(), PARTS.filter((part) => !parts.includes(part)).map(({ name }) => name));
  console.log(lines.join("\n"));
  return passed ? 0 : 1;
}

process.exitCode = await main().catch((error) => {
  console.error(`mutants: ${error.message}`);
  return 2;
});
