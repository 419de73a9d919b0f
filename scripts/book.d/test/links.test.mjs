import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync, readdirSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { repository } from "../../devnet.d/lib/layout.mjs";
import { anchorsOf, linksOf, summaryOf } from "../markdown.mjs";

const MANUAL = "deploy/manual";

const exists = (file) => existsSync(path.join(repository, file));
const read = (file) => readFileSync(path.join(repository, file), "utf8");
const tracked = (...patterns) => execFileSync("git", ["ls-files", ...patterns], { cwd: repository, encoding: "utf8" }).trim().split("\n").filter(exists);
const pages = readdirSync(path.join(repository, MANUAL));
const leadsSomewhere = (file, anchor) => exists(file) && (anchor === undefined || anchorsOf(read(file)).includes(anchor));

test("links and anchors are read from prose alone", () => {
  const page = '# A `b`: c\n[x](Y.md#z) [web](https://a.example) [own](#a-b-c)\n```\n# no [no](NO.md)\n```\n<a id="d_e"></a>';
  assert.deepEqual(linksOf(page), [{ file: "Y.md", anchor: "z" }, { file: "", anchor: "a-b-c" }]);
  assert.deepEqual(anchorsOf(page), ["a-b-c", "d_e"]);
});

test("no link of a page is dead", () => {
  const links = tracked("*.md").flatMap((page) => linksOf(read(page)).map(({ file, anchor }) => ({ page, anchor, file: file ? path.join(path.dirname(page), file) : page })));
  assert.ok(links.length > 500);
  assert.deepEqual(links.filter(({ file, anchor }) => !leadsSomewhere(file, anchor)).map(({ page, file, anchor }) => `${page}: ${file}#${anchor ?? ""}`), []);
});

test("the manual links only to files that the package has", () => {
  const packaged = [.../LICENSE deploy\/\{(.*)\}/.exec(read("scripts/package"))[1].split(","), "compose", "chart"];
  const outside = ({ file }) => file.startsWith("../") && !packaged.includes(file.split("/")[1]);
  assert.deepEqual(pages.flatMap((page) => linksOf(read(`${MANUAL}/${page}`)).filter(outside).map(({ file }) => `${page}: ${file}`)), []);
});

test("every page that the program or a packaged file names exists", () => {
  const withoutComments = (file) => (file.endsWith(".rs") ? read(file).replace(/^\s*\/\/.*/gm, "") : read(file));
  const files = tracked("node/*/src/*.rs", "node/interfaces/capstan/tests/help", "deploy", ":!*.md", ":!*.png", ":!deploy/chart/files", ":!*/tests/*.rs", ":!node/tools");
  const named = files.flatMap((file) => [...withoutComments(file).matchAll(/([A-Z][A-Z0-9-]+\.md)(?:#([\w-]+))?/g)].map(([, page, anchor]) => ({ file, page, anchor })));
  assert.ok(named.length > 100);
  assert.deepEqual(named.filter(({ page, anchor }) => !leadsSomewhere(`${MANUAL}/${page}`, anchor)), []);
});

test("the book has every page, once", () => {
  const chapters = linksOf(summaryOf(read(`${MANUAL}/README.md`))).map(({ file }) => file.replace("index", "README"));
  assert.deepEqual(chapters.sort(), pages.sort());
});
