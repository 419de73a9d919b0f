// That the lints of a first build miss no kind of target, and leave the built programs alone.
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import os from "node:os";
import path from "node:path";
import { test } from "node:test";
import { capture } from "../../devnet.d/lib/command.mjs";
import { repository } from "../../devnet.d/lib/layout.mjs";

const SOURCES = {
  "build.rs": "fn main() {}",
  "src/lib.rs": "pub const ANSWER: u8 = 7;",
  "src/main.rs": 'fn main() { println!("{}", small::ANSWER); }',
  "tests/whole.rs": "#[test] fn answers() { assert_eq!(small::ANSWER, 7); }",
};
const NEEDLESS_RETURN = "pub fn one() -> u8 { return 1; }";

test("a lint fails the build in each kind of target, and the program that was built stays", async (t) => {
  const folder = mkdtempSync(path.join(os.tmpdir(), "lints "));
  t.after(() => rmSync(folder, { recursive: true }));
  const write = (file, text) => writeFileSync(path.join(folder, file), text);
  const build = (wrapper) => capture("env", [`RUSTC_WORKSPACE_WRAPPER=${wrapper}`, "cargo", "build", "--all-targets", "--manifest-path", `${folder}/Cargo.toml`, "--target-dir", `${folder}/target`], { cwd: repository });
  const lint = () => build(path.join(repository, "scripts/test.d/clippy"));
  for (const part of ["src", "tests"]) mkdirSync(path.join(folder, part));
  write("Cargo.toml", '[package]\nname = "small"\nedition = "2024"\n');
  for (const [file, text] of Object.entries(SOURCES)) write(file, text);

  assert.equal((await build("")).code, 0);
  assert.equal((await lint()).code, 0);
  assert.equal((await capture(`${folder}/target/debug/small`, [])).stdout, "7\n");
  for (const [file, text] of Object.entries(SOURCES)) {
    write(file, `${text}\n${NEEDLESS_RETURN}`);
    const { code, stderr } = await lint();
    assert.notEqual(code, 0, file);
    assert.match(stderr, /needless_return/, file);
    write(file, text);
  }
});
