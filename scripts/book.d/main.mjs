// scripts/book. The pages get the layout that they have in the package: beside the files that they link to.
import { cpSync, mkdirSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import { runVisibly } from "../devnet.d/lib/command.mjs";
import { repository } from "../devnet.d/lib/layout.mjs";
import { linksOf, summaryOf } from "./markdown.mjs";

const manual = path.join(repository, "deploy/manual");
const target = path.resolve(repository, process.env.CARGO_TARGET_DIR ?? "target");
const work = path.join(target, "book-source");
const source = (/** @type {string} */ file) => path.join(work, "src", file);

rmSync(work, { recursive: true, force: true });
mkdirSync(source("."), { recursive: true });
for (const name of readdirSync(manual)) {
  const page = readFileSync(path.join(manual, name), "utf8");
  for (const { file } of linksOf(page)) if (file.startsWith("../")) cpSync(path.join(manual, file), source(file.slice(3)));
  writeFileSync(source(name.replace("README", "index")), page.replaceAll("](../", "](").replaceAll("](README.md", "](index.md"));
}
writeFileSync(source("SUMMARY.md"), summaryOf(readFileSync(source("index.md"), "utf8")));
// Smart punctuation would turn the two hyphens of a flag into a dash.
writeFileSync(path.join(work, "book.toml"), '[book]\ntitle = "Capstan"\n[build]\ncreate-missing = false\n[output.html]\nsmart-punctuation = false\n');
try {
  await runVisibly("mdbook", ["build", work, "--dest-dir", path.join(target, "book")]);
} catch (error) {
  console.error(`book: ${error instanceof Error ? error.message : error}. To install mdBook: cargo install --locked mdbook`);
  process.exit(1);
}
