// scripts/upstream as it is called: the kinds of clones, the list of commits, accepted differences and the exit codes.
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { World } from "./fixtures.mjs";

const SOURCE = "eth-docker";
const RENAMED = "DIFFERENT variable EPBS_MIN_BID: theirs absent; ours present";

const dropVariable = (world) => world.change(SOURCE, "default.env", "EPBS_MIN_BID=\n", "");
const day = (offset) => new Date(Date.now() + offset * 86_400_000).toISOString().slice(0, 10);

function assertEnds({ status, stdout, stderr }, code, says) {
  assert.ok(status === code && (stdout + stderr).includes(says), `${status}: ${stdout}${stderr}`);
}

test("commits that touch the protocol are listed, and are no difference", (t) => {
  const world = new World(t, "contracts");
  for (const [file, subject] of [["README.md", "Reword"], ["contracts/A.sol", "Charge \u001b[2Jmore"], ["contracts/test/B.sol", "Test"]]) {
    world.write("clones/owner/contracts", { [file]: "" });
    world.commit("contracts", subject);
  }
  world.git("contracts", "tag", "v1.1.0");
  const result = world.run(["Contracts"]);
  assertEnds(result, 0, "The upstreams: no difference in 6 values, and 1 commit to read.");
  assert.match(result.stdout, /\n {2}released since: v1\.1\.0\n {2}to read: \w+ 2026-01-01 Charge {2}\[2Jmore\nThe/);
  world.agree("contracts");
  assert.doesNotMatch(world.run(["contracts"]).stdout, /to read:|released/);
});

test("a difference is found in a bare clone, in one that was only fetched, and at a URL", (t) => {
  const world = new World(t, SOURCE);
  world.git(SOURCE, "clone", ".", `../../../fetched/owner/${SOURCE}`);
  dropVariable(world);
  assertEnds(world.run([SOURCE], { from: "fetched" }), 0, "no difference");
  world.git(SOURCE, "-C", `../../../fetched/owner/${SOURCE}`, "fetch");
  world.git(SOURCE, "clone", "--bare", ".", `../../../bare/owner/${SOURCE}.git`);
  world.git(SOURCE, "clone", "--bare", ".", `../../../mirror/owner+${SOURCE}/repo`);
  for (const from of ["clones", "fetched", "bare", "mirror/{owner}+{name}/repo", pathToFileURL(path.join(world.root, "bare")).href]) {
    assertEnds(world.run([SOURCE], { from }), 1, RENAMED);
  }
  assert.deepEqual(readdirSync(path.join(world.root, "tmp")), [".keep"]);
});

test("a large source is read through a clone without its files", (t) => {
  const world = new World(t, "ssv-spec");
  world.git("ssv-spec", "config", "uploadpack.allowFilter", "true");
  world.change("ssv-spec", "types/domain_type.go", "0x1a}", "0x1b}");
  const from = pathToFileURL(path.join(world.root, "clones")).href;
  assertEnds(world.run(["ssv-spec"], { from }), 1, "domain of the last fork: theirs 0x0000051b");
});

test("only the branch counts, not what is checked out", (t) => {
  const world = new World(t, SOURCE);
  world.git(SOURCE, "switch", "--create", "other");
  dropVariable(world);
  assertEnds(world.run([SOURCE]), 0, "no difference");
});

test("a watched folder that has moved is a difference", (t) => {
  const world = new World(t, SOURCE);
  world.change(SOURCE, "ssv-config");
  assertEnds(world.run([SOURCE]), 1, "DIFFERENT path ssv-config");
});

test("files with a byte order mark and CRLF are read", (t) => {
  const world = new World(t, SOURCE);
  world.write(`clones/owner/${SOURCE}`, { "default.env": "\uFEFFNETWORK=hoodi\r\nEPBS_MIN_BID=\r\n" });
  world.commit(SOURCE, "Save on Windows");
  assertEnds(world.run([SOURCE], { page: world.page().replaceAll("\n", "\r\n") }), 0, "no difference");
});

test("a difference is accepted for its source and values, and until its last day", (t) => {
  const world = new World(t, SOURCE);
  const accepting = (source, theirs, until) => {
    world.accepted = [`| ${source} | variable EPBS_MIN_BID | ${theirs} | present | ${until} | a reason |`];
    return world.run([SOURCE]);
  };
  assertEnds(accepting(SOURCE, "absent", day(1)), 0, "no longer different: variable EPBS_MIN_BID");
  dropVariable(world);
  assertEnds(accepting(SOURCE, "absent", day(1)), 0, "  accepted until");
  assertEnds(accepting(SOURCE, "absent", day(-1)), 1, `${RENAMED} (accepted only until`);
  assertEnds(accepting(SOURCE, "renamed", day(1)), 1, RENAMED);
  assertEnds(accepting("ssv-stack", "absent", day(1)), 1, RENAMED);
  assertEnds(accepting(SOURCE, "absent", "for ever"), 2, "no last day");
});

test("a source that cannot be read is never fine, and hides no other", (t) => {
  const world = new World(t, SOURCE);
  dropVariable(world);
  const result = world.run([]);
  assertEnds(result, 2, "ssv: NOT COMPARED: no clone of owner/ssv at clones/owner/ssv");
  assertEnds(result, 2, RENAMED);
  assertEnds(world.run([SOURCE], { from: pathToFileURL(path.join(world.root, "nowhere")).href }), 2, "git clone failed");
  world.agree(SOURCE);
  world.git(SOURCE, "reset", "--hard", "HEAD^");
  assertEnds(world.run([SOURCE]), 2, "lacks our revision");
  world.git(SOURCE, "branch", "--move", "renamed");
  assertEnds(world.run([SOURCE]), 2, "has no branch work");
});

test("wrong usage and a damaged page end with 2", (t) => {
  const world = new World(t);
  assertEnds(world.run(["--help"]), 0, "--from PLACE");
  assertEnds(world.run(["--form"]), 2, "--form");
  assertEnds(world.run(["prysm"]), 2, "unknown source prysm: choose from ssv,");
  assertEnds(world.run(["--checkout", "tmp"]), 2, "not a checkout of Capstan");
  assertEnds(world.run([], { page: world.page().replace(/^\| anchor.*\n/m, "") }), 2, "needs one row each");
  assertEnds(world.run([], { page: world.page().replace("0".repeat(12), "main") }), 2, "no commit for ssv");
});
