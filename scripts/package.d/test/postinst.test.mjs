// An upgrade by the Debian package, with stand-ins for systemd and for the commands that change the machine.
import assert from "node:assert/strict";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import os from "node:os";
import path from "node:path";
import { test } from "node:test";
import { capture } from "../../devnet.d/lib/command.mjs";
import { repository } from "../../devnet.d/lib/layout.mjs";

const RESTART = "try-restart capstan.service";
const CHECK = "start capstan-check.service";
const UNIT = readFileSync(path.join(repository, "deploy/capstan.service"), "utf8");

/** Starts a unit as if its command printed $SAID and ended with $CODE. */
const SYSTEMCTL = `
echo "$*" >>"$DPKG_ROOT/calls"
unit=$DPKG_ROOT/run/systemd/system/capstan-check.service
case $* in
  *is-active*) [ "$STATE" = active ] ;;
  "cat capstan.service") printf '%s' "$UNIT" ;;
  *"${CHECK}")
    cp -p "$unit" "$DPKG_ROOT/started"
    printf '%s' "$SAID" >"$(sed -n 's/^StandardOutput=file://p' "$unit")"
    [ "$CODE" = 0 ] || grep -qx "SuccessExitStatus=$CODE" "$unit" ;;
esac`;
const COMMANDS = { systemctl: SYSTEMCTL, "deb-systemd-invoke": 'echo "$*" >>"$DPKG_ROOT/calls"', getent: "", install: "" };

async function configure(t, env, from = "1.0.0") {
  const root = mkdtempSync(path.join(os.tmpdir(), "postinst-"));
  t.after(() => rmSync(root, { recursive: true }));
  mkdirSync(`${root}/run/systemd/system`, { recursive: true });
  mkdirSync(`${root}/bin`);
  for (const [name, script] of Object.entries(COMMANDS)) writeFileSync(`${root}/bin/${name}`, `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  const usual = { DPKG_ROOT: root, PATH: `${root}/bin:${process.env.PATH}`, UNIT, STATE: "active", CODE: "0", SAID: "" };
  const { code, stderr } = await capture("sh", [path.join(repository, "scripts/package.d/postinst"), "configure", from], { env: { ...usual, ...env } });
  assert.deepEqual(readdirSync(`${root}/run`, { recursive: true }), ["systemd", "systemd/system"], "it leaves no file");
  const read = (name) => (existsSync(`${root}/${name}`) ? readFileSync(`${root}/${name}`, "utf8") : "");
  return { code, stderr, calls: read("calls"), started: read("started").split("\n") };
}

test("the node restarts after a check that passes, or that meets only locks, taken ports and outages", async (t) => {
  for (const CODE of ["0", "1"]) {
    const { code, stderr, calls } = await configure(t, { CODE, SAID: "FAILED  beacon node  connection refused\n" });
    assert.deepEqual([code, stderr], [0, ""]);
    assert.match(calls, new RegExp(`${CHECK}\n.*${RESTART}\n$`, "s"));
  }
});

test("the node goes on if the check refuses, crashes or cannot be run, and the upgrade fails with the way on", async (t) => {
  for (const CODE of ["2", "3", "101", "203"]) {
    const { code, stderr, calls } = await configure(t, { CODE });
    assert.equal(code, 1, CODE);
    assert.doesNotMatch(calls, /restart|stop/);
    assert.match(stderr, /sudo dpkg --configure capstan/);
  }
});

test("a refusal shows what to mend, without the settings and checks that are in order", async (t) => {
  const causes = ["error: the configuration cannot be used:", "  unknown setting safety.gone", "FAILED  operator key         wrong password"];
  const others = ["p2p.tcp_port  13001  (default)", "ok      network              hoodi"];
  const { stderr } = await configure(t, { CODE: "2", SAID: [...others, ...causes, ""].join("\n") });
  for (const line of causes) assert.ok(stderr.includes(`${line}\n`), line);
  for (const line of others) assert.ok(!stderr.includes(line), line);
});

test("the check has the unit's user, variables, credentials and command line, and none of its other commands", async (t) => {
  const dropIn = [
    "# /etc/systemd/system/capstan.service.d/override.conf",
    "[Service]",
    "EnvironmentFile = /etc/default/capstan",
    "LoadCredentialEncrypted=operator.pass:/etc/credstore.encrypted/operator.pass",
    "ExecStartPre=/usr/bin/page-me \\",
    "  User=nobody",
    "ExecStart=",
    "ExecStart=/usr/bin/capstan run \\",
    "# --log-level debug \\",
    "--config /srv/node.toml",
  ];
  for (const end of ["\n", "\r\n"]) {
    const { started } = await configure(t, { UNIT: `${UNIT}\n${dropIn.join(end)}${end}` });
    assert.deepEqual(started.filter((line) => /^(User|Env|Load|Exec|Restart)/.test(line)), [
      "User=capstan",
      "ExecStart=/usr/local/bin/capstan run --config /etc/capstan/capstan.toml --check",
      "Environment=CAPSTAN__DATA_DIR=/var/lib/capstan",
      "Environment=CAPSTAN__P2P__KEY_FILE=/var/lib/capstan/network.key",
      dropIn[2],
      dropIn[3],
      "ExecStart=",
      "ExecStart=/usr/bin/capstan run  --config /srv/node.toml --check",
    ]);
  }
});

test("a first installation, and an upgrade of a stopped node, check and start nothing", async (t) => {
  for (const { code, calls } of [await configure(t, {}, ""), await configure(t, { STATE: "inactive" })]) {
    assert.equal(code, 0);
    assert.doesNotMatch(calls, /start/);
  }
});
