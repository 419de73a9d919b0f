// Makes the release of this commit in two fresh clones, compares the bytes, and verifies it as the manual says.
//   node scripts/release.d/twice.mjs [OPTIONS OF scripts/release]
import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { repository } from "../devnet.d/lib/layout.mjs";
import { Report } from "../devnet.d/lib/report.mjs";
import { isVerified, isVerifiedWhenChanged, throwawayKey } from "./verify.mjs";

const work = mkdtempSync(path.join(tmpdir(), "release-"));
const key = throwawayKey();
const report = new Report();

/** @param {string} name of the clone's directory */
function release(name) {
  const clone = path.join(work, name);
  const out = `${clone}-files`;
  execFileSync("git", ["clone", "--quiet", repository, clone]);
  // The clones share the dependencies of the tests alone: each builds the program in its own directory.
  const env = { ...process.env, ...key.env, CARGO_TARGET_DIR: path.join(work, "tests") };
  execFileSync(path.join(clone, "scripts/release"), ["--key", key.fingerprint, "--out", out, ...process.argv.slice(2)], { env, stdio: "inherit" });
  return { out, sums: readFileSync(path.join(out, "SHA256SUMS"), "utf8") };
}

try {
  const first = release("first");
  const second = release("another-path");
  const files = readdirSync(first.out).filter((name) => name !== "release-key.gpg");
  report.check("two builds give the same bytes", first.sums === second.sums, `${first.sums.trim().split("\n").length} files`);
  report.check("the manual's commands verify the release", isVerified(first.out, key.fingerprint), key.fingerprint);
  for (const name of files) report.check("a changed byte fails them", !isVerifiedWhenChanged(path.join(first.out, name), key.fingerprint), name);
} catch (error) {
  report.broken("the release", error);
} finally {
  key.remove();
  rmSync(work, { recursive: true, force: true });
}
process.exitCode = report.finish();
