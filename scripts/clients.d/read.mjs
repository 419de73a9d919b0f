// Generates a Python and a TypeScript client from a running node's description, and reads every route with each.
//   node read.mjs URL TOKEN [OPERATION.LIST...]
// The node must serve checkpoints. The lists that are named, such as get_duties.duties, must not be empty.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { mkdtempDisposable, readFile, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import path from "node:path";
import { promisify } from "node:util";

/** @typedef {{ id: string, method: string, route: string, statuses: number[], media?: string, query?: object, body?: object }} Call */
/** @typedef {{ operationId: string, responses: Record<string, { content: object }> }} Operation */

const here = (/** @type {string} */ name) => path.join(import.meta.dirname, name);
const PYTHON = here(".venv/bin/python");

const [url, token, ...filled] = process.argv.slice(2);
await using work = await mkdtempDisposable(path.join(tmpdir(), "capstan-clients-"));

/** @param {string} program @param {string[]} args */
async function run(program, args) {
  const options = { cwd: work.path, maxBuffer: 2 ** 26 };
  const ended = await promisify(execFile)(program, args, options).catch((error) => assert.fail(`${args.join(" ")}\n${error.stdout}${error.stderr}`));
  return ended.stdout;
}

/** @param {string} name @param {string} text */
const write = (name, text) => writeFile(path.join(work.path, name), text);

/** @param {string} route */
const ask = (route) => fetch(url + route, { headers: { authorization: `Bearer ${token}` } });

/** What routes need, or what makes their answers full, by their ids. @returns {Promise<Record<string, Partial<Call>>>} */
async function inputs() {
  const { checkpoints } = await (await ask("/v1/checkpoints")).json();
  const slots = { from_slot: 33, to_slot: 40 };
  return {
    get_readyz: { statuses: [200, 503] },
    get_checkpoint: { query: { block: checkpoints[0].block } },
    get_duties: { query: slots },
    get_slots: { query: slots },
    get_events: { query: { after: "oldest", limit: 1000 } },
    get_events_stream: { query: { after: "oldest" } },
    get_exporter_decideds: { query: { from: 33, to: 40, roles: "ATTESTER" } },
    post_exporter_decideds: { body: { from: 33, to: 40, roles: ["ATTESTER"] } },
    get_rewards: { query: { from_epoch: 0, to_epoch: 4, each_validator: true } },
    get_stakes: { query: { pubkeys: `0x${"ab".repeat(48)}` } },
  };
}

/** A call of every operation, and one that is refused. @param {Record<string, Record<string, Operation>>} routes @returns {Promise<Call[]>} */
async function callsOf(routes) {
  const given = await inputs();
  const calls = Object.entries(routes).flatMap(([route, methods]) =>
    Object.entries(methods).map(([method, { operationId: id, responses }]) => {
      const [media] = Object.keys(responses[200].content);
      return { id, method, route, media, statuses: [200], ...given[id] };
    }),
  );
  const refused = { id: "get_validators", method: "get", route: "/v1/validators", media: "application/json", statuses: [400], query: { limit: 0 } };
  return [...calls, refused];
}

async function readWithPython() {
  await write("generator.yaml", "post_hooks: []\n");
  const options = ["--path", "openapi.json", "--config", "generator.yaml", "--output-path", "client", "--meta", "none", "--fail-on-warning"];
  await run(PYTHON, ["-m", "openapi_python_client", "generate", ...options]);
  await write("read.py", await readFile(here("read.py"), "utf8"));
  process.stdout.write(await run(PYTHON, ["read.py", url, token]));
}

/** @param {Call} call */
function typedCall({ method, route, media, query, body }) {
  const parseAs = { "application/json": "json", "text/event-stream": "stream" }[media ?? ""] ?? "text";
  return `await keep(await client.${method.toUpperCase()}("${route}", ${JSON.stringify({ params: { query }, body, parseAs })}));`;
}

/** Types are gone when a program runs. So the answers become constants, which the compiler holds against them. @param {Call[]} calls */
async function readWithTypeScript(calls) {
  await symlink(here("node_modules"), path.join(work.path, "node_modules"));
  await run("node", [here("node_modules/openapi-typescript/bin/cli.js"), "openapi.json", "--output", "api.mts"]);
  const program = await readFile(here("read.mts"), "utf8");
  const settings = `const client = connect(${JSON.stringify(url)}, ${JSON.stringify(token)});`;
  await write("read.mts", [program, settings, ...calls.map(typedCall)].join("\n"));
  const answers = (await run("node", ["read.mts"])).trimEnd().split("\n").map((line) => JSON.parse(line));
  assert.equal(answers.length, calls.length);
  for (const [id, list] of filled.map((name) => name.split("."))) {
    assert.ok(answers[calls.findIndex((call) => call.id === id)].body[list].length > 0, `${id} has no ${list}`);
  }

  const constants = calls.map(({ id, statuses, media }, at) => {
    const { status, body } = answers[at];
    assert.ok(statuses.includes(status), `${id}: ${status} ${JSON.stringify(body)}`);
    const response = `operations["${id}"]["responses"][${status === 400 ? '"default"' : status}]["content"]["${media}"]`;
    const type = media === "text/event-stream" ? 'components["schemas"]["Event"]' : response;
    return `export const ${id}_${status}: ${type} = ${JSON.stringify(body, null, 1)};`;
  });
  await write("answers.mts", ['import type { components, operations } from "./api.mts";', ...constants].join("\n"));
  const options = ["--noEmit", "--strict", "--skipLibCheck", "--allowImportingTsExtensions", "--module", "nodenext", "--target", "es2025"];
  await run("node", [here("node_modules/typescript/bin/tsc"), ...options, "read.mts", "answers.mts"]);
  console.log(`TypeScript read ${calls.length} answers`);
}

assert.ok(existsSync(PYTHON), "the generators are missing: run scripts/setup");
const description = await (await ask("/openapi.json")).text();
const calls = await callsOf(JSON.parse(description).paths);
await write("openapi.json", description);
await write("calls.json", JSON.stringify(calls));
await readWithPython();
await readWithTypeScript(calls);
