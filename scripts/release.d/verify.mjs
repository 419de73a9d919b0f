// The two ends of a signature, for checks: a maintainer's key, and an operator who verifies as the manual says.
import { execFileSync, spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { adapt, blocks } from "../devnet.d/lib/pages.mjs";

/**
 * Makes a key in a keyring of its own, which `env` selects. A subkey signs, as on a smart card.
 * @param {string} [name]
 */
export function throwawayKey(name = "Test key") {
  const env = { GNUPGHOME: mkdtempSync(path.join(tmpdir(), "keyring-")) };
  const run = (/** @type {string} */ program, /** @type {string[]} */ args) => execFileSync(program, args, { env: { ...process.env, ...env }, encoding: "utf8", stdio: "pipe" });
  const gpg = (/** @type {string[]} */ ...args) => run("gpg", ["--batch", "--passphrase", "", ...args]);
  const fingerprint = /KEY_CREATED . (\w+)/.exec(gpg("--status-fd", "1", "--quick-generate-key", name, "ed25519", "cert"))?.[1] ?? "";
  gpg("--quick-add-key", fingerprint, "ed25519", "sign");
  const remove = () => {
    run("gpgconf", ["--kill", "all"]);
    rmSync(env.GNUPGHOME, { recursive: true, force: true });
  };
  return { env, fingerprint, remove };
}

/**
 * Whether the commands of the install page accept the files in `directory`.
 * @param {string} directory
 * @param {string} fingerprint
 */
export function isVerified(directory, fingerprint) {
  const commands = adapt(blocks("INSTALL.md", "Verify")[0], { FINGERPRINT: fingerprint });
  const { status, stdout, stderr } = spawnSync("sh", ["-c", commands], { cwd: directory, encoding: "utf8" });
  if ((status === 0) !== stdout.endsWith("\nverified\n")) throw new Error(`exit code ${status} contradicts the output: ${stdout}${stderr}`);
  return status === 0;
}

/**
 * The same while one byte in the middle of a file is changed.
 * @param {string} file
 * @param {string} fingerprint
 */
export function isVerifiedWhenChanged(file, fingerprint) {
  const bytes = readFileSync(file);
  const middle = bytes.length >> 1;
  writeFileSync(file, bytes.with(middle, bytes[middle] ^ 1));
  try {
    return isVerified(path.dirname(file), fingerprint);
  } finally {
    writeFileSync(file, bytes);
  }
}
