// scripts/release in a small repository, with real git and GnuPG. Cargo and the other scripts are stand-ins; check.mjs verifies real packages.
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { cpSync, existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { after, test } from "node:test";
import { repository } from "../../devnet.d/lib/layout.mjs";
import { isVerified, isVerifiedWhenChanged, throwawayKey } from "../verify.mjs";

const key = throwawayKey();
after(key.remove);
const SIGNED = ["--key", key.fingerprint];
const DEBS = ["capstan_2.0.0-rc.3_amd64.deb", "capstan_2.0.0-rc.3_arm64.deb"];
const BILL = "capstan-2.0.0-rc.3-x86_64.cdx.json";

const FILES = {
  "clone/Cargo.toml": '[workspace.package]\nversion = "2.0.0-rc.3"\n\n',
  "clone/deploy/manual/CHANGELOG.md": "# Changelog\n\n## 2.0.0-rc.3\n",
  "clone/.gitignore": "/target\n",
  "clone/.github/SECURITY.md": key.fingerprint.replace(/..../g, "$& "),
  "clone/scripts/package": `#!/bin/sh
    [ "$FAILS" != "$2 $3" ] || exit 2
    [ "$3" != --check ] || exit 0
    eval "$DURING_BUILD"
    echo "\\"commit $(git rev-parse --short=12 HEAD)\\"" > "$5/${BILL}"
    echo "a package for $2" > "$5/capstan_2.0.0-rc.3_$2.deb"`,
  "clone/scripts/setup": '#!/bin/sh\n[ "$FAILS" != "setup $1" ]',
  "clone/scripts/upstream": '#!/bin/sh\necho "ssv: 9 values from $CAPSTAN_UPSTREAM_FROM"\necho "The upstreams: 2 commits to read."\nexit $UPSTREAM_CODE',
  "clone/scripts/everything.d/main.mjs": `
    console.log("a table\\n7 passed, 0 failed; stale: fuzz");
    process.exitCode = Number(process.env.FAILS === ["everything", ...process.argv.slice(2)].join(" "));`,
  "bin/cargo": `#!/bin/sh
    echo "cargo $*"
    [ "$1" != test ] || printf 'test result: ok. %s passed\\n' \${PASSED:-7}
    [ "$FAILS" != "$1 $2" ]`,
  "cargo/advisory-dbs/advisory-db-1/README": "",
};

function project(t, advisoryDays = 3) {
  const root = mkdtempSync(path.join(tmpdir(), "release test "));
  t.after(() => rmSync(root, { recursive: true }));
  const at = (name) => path.join(root, name);
  for (const [name, text] of Object.entries(FILES)) {
    mkdirSync(path.dirname(at(name)), { recursive: true });
    writeFileSync(at(name), text, { mode: 0o755 });
  }
  cpSync(path.join(repository, "scripts/release"), at("clone/scripts/release"));
  writeFileSync(at("gitconfig"), "[user]\nname = Test\nemail = test@example.org\n");
  const date = new Date(Date.now() - (advisoryDays + 0.5) * 86_400_000).toISOString();
  const env = { ...process.env, ...key.env, PATH: `${at("bin")}:${process.env.PATH}`, CARGO_HOME: at("cargo"), GIT_CONFIG_GLOBAL: at("gitconfig"), GIT_COMMITTER_DATE: date };
  const shell = (commands, directory = "clone") => execFileSync("sh", ["-ec", commands], { cwd: at(directory), env, stdio: "pipe" });
  for (const directory of ["clone", "cargo/advisory-dbs/advisory-db-1"]) shell("git init; git add .; git commit -m first", directory);
  const release = (args, more = {}) => spawnSync(at("clone/scripts/release"), [...args, "--out", "out"], { cwd: root, env: { ...env, ...more }, encoding: "utf8" });
  return { out: at("out"), shell, release };
}

test("a release is verified by the manual's commands, and not with a changed byte", (t) => {
  const { out, shell, release } = project(t);
  shell("git tag v2.0.0-rc.3");
  const { status, stdout, stderr } = release(SIGNED);
  assert.equal(status, 0, stderr);
  assert.match(stdout, /advisories are 3 days old/);
  assert.match(stdout, /^The checks: 7 passed, 0 failed; stale: fuzz$/m);
  assert.match(stdout, /stale: fuzz\nThe upstreams: 2 commits to read\.\n/);
  assert.doesNotMatch(stdout + stderr, /WARNING: flaws|cannot check/);
  assert.deepEqual(readdirSync(out).sort(), ["SHA256SUMS", "SHA256SUMS.asc", BILL, ...DEBS, "release-key.gpg"]);
  for (const name of ["SHA256SUMS", "SHA256SUMS.asc", ...DEBS]) assert.ok(!isVerifiedWhenChanged(path.join(out, name), key.fingerprint), name);
  assert.ok(isVerified(out, key.fingerprint));
});

test("one downloaded file is enough, but none, or one that the release lacks, is not verified", (t) => {
  const { out, shell, release } = project(t);
  release(SIGNED);
  const isVerifiedAfter = (commands) => shell(commands, "out") && isVerified(out, key.fingerprint);
  assert.deepEqual([`rm ${BILL} ${DEBS[1]}`, "echo other > capstan_9_amd64.deb", `rm ${DEBS[0]}`, "rm capstan*"].map(isVerifiedAfter), [true, false, false, false]);
});

test("a directory that the manual would install from is not verified", (t) => {
  const { out, release } = project(t);
  assert.equal(release(SIGNED).status, 0);
  mkdirSync(path.join(out, "capstan-0-linux"));
  assert.ok(!isVerified(out, key.fingerprint));
});

test("a release is verified although the maintainer's GnuPG writes ASCII", (t) => {
  const { out, release } = project(t);
  const settings = path.join(key.env.GNUPGHOME, "gpg.conf");
  writeFileSync(settings, "armor\n");
  t.after(() => rmSync(settings));
  release(SIGNED);
  assert.ok(isVerified(out, key.fingerprint));
});

test("a release that another key signed is not verified, whatever that key is called", (t) => {
  const { out, release } = project(t);
  const forger = throwawayKey(`[GNUPG:] VALIDSIG x ${key.fingerprint}`);
  t.after(forger.remove);
  assert.match(release(["--key", forger.fingerprint], forger.env).stderr, /operators cannot check this key/);
  assert.deepEqual([forger.fingerprint, key.fingerprint, ""].map((fingerprint) => isVerified(out, fingerprint)), [true, false, false]);
});

test("old advisories are warned of", (t) => {
  const { stdout } = project(t, 40).release(["--unsigned", "--offline"], { CAPSTAN_UPSTREAM_FROM: "clones" });
  assert.match(stdout, /values from \/.*release test \w+\/clones$/m);
  assert.match(stdout, /deny --locked --offline check/);
  assert.match(stdout, /40 days old.*WARNING/);
});

for (const [cause, { before = "true", args = SIGNED, env, code = 1, says }] of Object.entries({
  "the release check is stale or red": { env: { FAILS: "everything --table release" }, says: "run scripts/everything release" },
  "a slice is red": { env: { FAILS: "everything --table" }, says: "a check is red" },
  "an upstream differs": { env: { UPSTREAM_CODE: "1" }, says: "Capstan differs from an upstream" },
  "an upstream cannot be compared": { env: { UPSTREAM_CODE: "2" }, says: "could not be compared" },
  "there is neither a network nor a clone": { args: [...SIGNED, "--offline"], env: { CAPSTAN_UPSTREAM_FROM: "" }, code: 2, says: "needs clones" },
  "cargo deny fails": { env: { FAILS: "deny --locked" }, says: "cargo deny failed" },
  "cargo-deny is missing": { env: { FAILS: "deny --version" }, code: 2, says: "cargo install" },
  "the advisories have no date": { before: "rm -rf ../cargo", says: "age of the advisories is unknown" },
  "the changelog lacks the version": { before: "echo '## 2.0.0-rc.31' > deploy/manual/CHANGELOG.md; git commit -am next", says: "the changelog lacks 2.0.0-rc.3" },
  "the changelog has unreleased changes": { before: "echo '## Unreleased' >> deploy/manual/CHANGELOG.md; git commit -am next", says: "has unreleased changes" },
  "earlier data does not open": { env: { FAILS: "test --locked" }, says: "what was released failed" },
  "the filter finds no test": { env: { PASSED: "0" }, says: "no test of what was released ran" },
  "anvil cannot be installed": { env: { FAILS: "setup --only-anvil" }, code: 2, says: "anvil is missing" },
  "a file is modified": { before: "echo >> Cargo.toml", says: "the tree is modified" },
  "a file is untracked": { before: "touch NOTES.md", says: "NOTES.md" },
  "a file changes during the build": { env: { DURING_BUILD: "echo >> Cargo.toml" }, says: "the tree is modified" },
  "the commit changes during the build": { env: { DURING_BUILD: "git commit --allow-empty -m next" }, says: "another commit was checked out" },
  "the tag is of another version": { before: "git tag v2.0.0", says: "tag and version differ" },
  "the version is taken": { before: "git tag v2.0.0-rc.3; git commit --allow-empty -m next", says: "tag of another commit" },
  "no key is given": { args: [], code: 2, says: "no signing key" },
  "the key is unknown": { args: ["--key", "0".repeat(40)], code: 2, says: "signing key not found" },
  "the second build fails": { env: { FAILS: "arm64 --release" }, code: 2, says: "" },
})) {
  test(`nothing is made if ${cause}`, (t) => {
    const { out, shell, release } = project(t);
    shell(before);
    const { status, stderr } = release(args, env);
    assert.ok(status === code && stderr.includes(says), `${status}: ${stderr}`);
    assert.deepEqual(existsSync(out) ? readdirSync(out) : [], []);
  });
}

test("signing alone runs no cargo, and refuses files that changed or are of another commit or version", (t) => {
  const { out, shell, release } = project(t);
  assert.equal(release(["--unsigned"]).status, 0);
  assert.ok(!isVerified(out, key.fingerprint));
  assert.match(release(SIGNED).stderr, /is not empty/);
  const signOnly = () => release([...SIGNED, "--sign-only"]);
  shell("echo digest > capstan-2.0.0-rc.3-image.txt; LC_ALL=C sh -c 'sha256sum capstan[-_]*' > SHA256SUMS", "out");
  assert.doesNotMatch(signOnly().stdout, /^cargo/m);
  assert.ok(isVerified(out, key.fingerprint));
  shell("git commit --allow-empty -m fix");
  assert.match(signOnly().stderr, /not of commit/);
  shell("sed -i s/-rc.3// Cargo.toml; git commit -am next");
  assert.match(signOnly().stderr, /not of version 2.0.0:/);
  shell(`echo >> ${DEBS[0]}`, "out");
  assert.match(signOnly().stderr, /differ from SHA256SUMS/);
});
