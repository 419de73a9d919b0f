// scripts/list-release. It reads the commit's generated files, which that commit's tests held against its program.
import { execFileSync } from "node:child_process";
import { appendFileSync, readFileSync } from "node:fs";
import path from "node:path";
import { repository } from "../devnet.d/lib/layout.mjs";
import { fieldsOf } from "./schema.mjs";
/** @import { Schema } from "./schema.mjs" */

/** @typedef {{ parameters?: { name: string }[], responses: Record<string, { content?: Record<string, { schema?: Schema }> }> }} Operation */

if (process.argv.length !== 3 || process.argv[2].startsWith("-")) {
  console.error("usage: scripts/list-release COMMIT");
  process.exit(2);
}
const commit = process.argv[2];
const git = (/** @type {string[]} */ ...args) => execFileSync("git", args, { cwd: repository, encoding: "utf8" });
// The first releases kept the manual's pages in deploy/ itself.
const manual = git("ls-tree", commit, "deploy/manual") ? "deploy/manual/" : "deploy/";
const read = (/** @type {string} */ file) => git("show", `${commit}:${file.replace("deploy/manual/", manual)}`);
const filesIn = (/** @type {string} */ directory) => git("ls-tree", "--name-only", commit, `${directory}/`).trim().split("\n");
/** @type {(text: string, pattern: RegExp) => string[]} */
const captures = (text, pattern) => [...text.matchAll(pattern)].map(([, first]) => first);

/**
 * Appends the lines that a list lacks.
 * @param {string} crate
 * @param {string} list
 * @param {string[]} lines
 */
function add(crate, list, lines) {
  if (lines.length === 0) throw new Error(`found no ${list} in ${commit}: has the form of their page changed?`);
  const file = path.join(repository, "node", crate, "tests/released", `${list}.txt`);
  const known = new Set(readFileSync(file, "utf8").split("\n"));
  const added = [...new Set(lines)].filter((line) => !known.has(line));
  appendFileSync(file, added.map((line) => `${line}\n`).join(""));
  console.log(`${list}: ${lines.length}, of which ${added.length} are new`);
}

/**
 * A command, then each flag as `--flag`, `--flag=VALUE` for each value that it names, and `--flag:DEFAULT`.
 * @param {string} file its help
 */
function command(file) {
  const flags = [...read(file).matchAll(/^ {2}(?:-\w, | {4})(--[\w-]+)(?:[ [.].*)?\n((?: {10}.*\n|\n)+)/gm)].flatMap(([, flag, help]) => {
    const values = [...captures(help, /\[possible values:\s+([^\]]+)\]/g).flatMap((list) => list.split(/,\s+/)), ...captures(help, /^ +- ([\w-]+)/gm)];
    return [flag, ...values.map((value) => `${flag}=${value}`), ...captures(help, /^ +\[default: (\S+)\]/gm).map((value) => `${flag}:${value}`)];
  });
  return [...path.basename(file, ".txt").split("_").slice(1), ...flags.filter((flag) => flag !== "--help")].join(" ");
}

/** Where codes are listed, and how. */
const CODES = {
  "deploy/manual/REASONS.md": /^\| `(\w+)` \|/gm,
  "deploy/manual/TROUBLESHOOTING.md": /^\| <a id="(\w+)">/gm,
  "deploy/alerts.yml": /- alert: (\w+)/g,
  "node/validation/RULES.md": /^\| \w+ \|[^|]+\| `(\w+)` \|/gm,
};

/** @param {string} line of METRICS.md */
function metric(line) {
  const [name] = captures(line, /`(\w+)`/g);
  const type = line.includes("` (histogram)") ? "histogram" : name.endsWith("_total") ? "counter" : "gauge";
  return `${name.replace(/_total$/, "")} ${type}`;
}

/** @param {string} file an event's schema */
function event(file) {
  const schema = JSON.parse(read(file));
  return [path.basename(file, ".json"), ...fieldsOf(schema, schema.$defs)].join(" ");
}

/** @type {{ paths: Record<string, Record<string, Operation>>, components: { schemas: Record<string, Schema> } }} */
const api = JSON.parse(read("deploy/openapi.json"));
const routes = Object.entries(api.paths).flatMap(([route, methods]) => Object.entries(methods).map(([method, operation]) => ({ route, method, ...operation })));
const settings = [...read("deploy/manual/SETTINGS.md").matchAll(/^\* `([\w.]+)`(?: \([^)]*?\*\*`([^`]+)`\*\*)?/gm)];

add("app", "commands", filesIn("node/app/tests/help").map(command));
add("app", "settings", settings.map(([, name, value]) => (value ? `${name} = ${value}` : name)));
add("app", "codes", Object.entries(CODES).flatMap(([file, pattern]) => captures(read(file), pattern).map((code) => `${file} ${code}`)));
add("api", "routes", routes.map(({ method, route, parameters = [] }) => [method.toUpperCase(), route, ...parameters.map(({ name }) => name).sort()].join(" ")));
add("api", "fields", routes.flatMap(({ route, responses }) => fieldsOf(responses[200]?.content?.["application/json"]?.schema ?? {}, api.components.schemas).map((field) => `${route}.${field}`)));
add("api", "events", filesIn("deploy/events").filter((file) => file.endsWith(".json")).map(event));
add("api", "metrics", captures(read("deploy/manual/METRICS.md"), /^\* (.*)/gm).map(metric));
