// Holds what commands print against the published schemas, for the tests of the program.
// Each line of input is a command's arguments and its documents, and is answered by a line: empty, or the misfit.
import { existsSync, readFileSync } from "node:fs";
import { Ajv2020 } from "ajv/dist/2020.js";

const ajv = new Ajv2020({ validateFormats: false, strictTypes: false });

/** @param {string} name */
const fileOf = (name) => new URL(`../../deploy/commands/${name}.json`, import.meta.url);

/** The longest run of leading words that has a schema. @param {string[]} args */
function commandOf(args) {
  const words = args.filter((word) => word !== "--json");
  const names = [3, 2, 1].map((length) => words.slice(0, length).join("-"));
  return names.find((name) => /^[a-z-]+$/.test(name) && existsSync(fileOf(name)));
}

/** @param {string[]} args @param {object} printed */
function misfit(args, printed) {
  const name = "error" in printed ? "error" : commandOf(args);
  if (!name) return "the command has no schema";
  if (!ajv.getSchema(name)) ajv.addSchema(JSON.parse(readFileSync(fileOf(name), "utf8")), name);
  return ajv.validate(name, printed) ? "" : `${name}.json: ${ajv.errorsText()}`;
}

/** `readline` would also end a line at Unicode's separators, which JSON leaves in its strings. */
async function* lines() {
  let rest = "";
  for await (const piece of process.stdin.setEncoding("utf8")) {
    const parts = (rest + piece).split("\n");
    rest = parts.pop() ?? "";
    yield* parts;
  }
}

for await (const line of lines()) {
  /** @type {{ args: string[], documents: object[] }} */
  const { args, documents } = JSON.parse(line);
  const found = documents.map((printed) => misfit(args, printed)).find(Boolean);
  console.log(found?.replaceAll("\n", " ") ?? "");
}
