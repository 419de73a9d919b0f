// Makes the release's files for this processor, signs them with a throwaway key, and verifies them as the manual says.
//   node scripts/release.d/check.mjs DIRECTORY
import { execFileSync } from "node:child_process";
import { readdirSync, rmSync } from "node:fs";
import path from "node:path";
import { repository } from "../devnet.d/lib/layout.mjs";
import { Report } from "../devnet.d/lib/report.mjs";
import { isVerified, isVerifiedWhenChanged, throwawayKey } from "./verify.mjs";

const out = path.resolve(process.argv[2]);
const key = throwawayKey();
const report = new Report();
/** @param {...string} args */
const gpg = (...args) => execFileSync("gpg", ["--batch", ...args], { cwd: out, env: { ...process.env, ...key.env } });

try {
  rmSync(out, { recursive: true, force: true });
  execFileSync(path.join(repository, "scripts/package"), ["--release", "--out", out], { stdio: "inherit" });
  gpg("--armor", "--detach-sign", "SHA256SUMS");
  const files = readdirSync(out);
  gpg("--output", "release-key.gpg", "--export", key.fingerprint);
  report.check("the manual's commands verify the release", isVerified(out, key.fingerprint), `${files.length} files`);
  for (const name of files) report.check("a changed byte fails them", !isVerifiedWhenChanged(path.join(out, name), key.fingerprint), name);
} catch (error) {
  report.broken("the release's files", error);
} finally {
  key.remove();
}
process.exitCode = report.finish();
