// Makes the release's files for this processor, signs them with a throwaway key, and verifies them as the manual says.
// It also asks the program for its allocator, which the tests build without.
//   node scripts/release.d/check.mjs DIRECTORY
import { execFileSync, spawnSync } from "node:child_process";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { repository } from "../devnet.d/lib/layout.mjs";
import { Report } from "../devnet.d/lib/report.mjs";
import { isVerified, isVerifiedWhenChanged, throwawayKey } from "./verify.mjs";

const out = path.resolve(process.argv[2]);
const key = throwawayKey();
const report = new Report();
/** @param {...string} args */
const gpg = (...args) => execFileSync("gpg", ["--batch", ...args], { cwd: out, env: { ...process.env, ...key.env } });

/** The allocator's settings reach it through the linker, which would not complain if they did not. */
function checkAllocator() {
  const cwd = mkdtempSync(path.join(tmpdir(), "archive-"));
  const commands = 'tar -xzf "$0"/capstan-*-linux.tar.gz && env _RJEM_MALLOC_CONF=stats_print:true capstan-*/capstan --version';
  const settings = String(spawnSync("sh", ["-c", commands, out], { cwd, encoding: "utf8" }).stderr.match(/opt\.(narenas|tcache_max): \d+/g));
  rmSync(cwd, { recursive: true });
  report.check("the archive's program runs jemalloc with our settings", settings === "opt.narenas: 1,opt.tcache_max: 1024", settings);
}

try {
  rmSync(out, { recursive: true, force: true });
  execFileSync(path.join(repository, "scripts/package"), ["--release", "--out", out], { stdio: "inherit" });
  checkAllocator();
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
