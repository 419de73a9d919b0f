import assert from "node:assert/strict";
import { test } from "node:test";
import { samplesOf, subjectOf, unseenLines } from "../judge/samples.mjs";

test("a page's samples are its console blocks, command by command", () => {
  const page = "```console\n$ capstan status \\\n    --json\nready\n\n$ capstan reload\nreloaded\n```\n\n```text\n$ no sample\n```\n";
  assert.deepEqual(samplesOf(page), [
    { command: "capstan status --json", lines: ["ready"] },
    { command: "capstan reload", lines: ["reloaded"] },
  ]);
});

test("a command is known without its user, flags and arguments", () => {
  for (const [command, subject] of [
    ["sudo -u capstan capstan doctor --config /etc/capstan/capstan.toml", "capstan doctor"],
    ["capstan validator request exit --keyshares keyshares.json", "capstan validator request exit"],
    ["capstan restore backup.tar", "capstan restore"],
    ["capstan duty 98", "capstan duty"],
    ["curl -s 'http://127.0.0.1:16000/v1/validators/0x80a2?limit=1' | jq", "/v1/validators/ID"],
    ["sudo journalctl -u capstan", "the log"],
  ]) {
    assert.equal(subjectOf(command), subject);
  }
});

test("figures and names of files may differ, and words may not", () => {
  const runs = [{ command: "capstan status", lines: ["ready, capstan 1.0.0-rc.1 on network local", "peers    3", "beacon http://127.0.0.1:19621: 2 shares of operators 1, 2 and 3 (0xcf97…)"] }];
  const unseen = (command, ...lines) => unseenLines({ command, lines }, runs);
  assert.deepEqual(unseen("capstan status", "ready, capstan 1.1.0 on network hoodi", "...", "peers  41", "beacon http://node:5052: 1 share of operators 7 ..."), []);
  assert.deepEqual(unseen("capstan status", "peer count 3", "ready", "NOT READY, ..."), ["peer count 3", "ready", "NOT READY, ..."]);
  assert.deepEqual(unseen("capstan doctor", "peers 3", "..."), ["peers 3", "..."]);
});
