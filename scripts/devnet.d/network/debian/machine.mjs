// A fresh Debian under its own systemd, with an ordinary user who may use sudo. It shares this machine's network.
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import { outputOf } from "../../lib/command.mjs";
import { waitFor } from "../../lib/wait.mjs";
/** @import { Network } from "../network.mjs" */

const NAME = "machine";
const USER = "ann";
const TIMEOUT_MILLIS = 1_200_000;

/**
 * Runs a program and returns its output; throws what it printed if it fails.
 * @param {...string} words
 */
export async function run(...words) {
  const stdout = await outputOf(words[0], words.slice(1), { timeoutMillis: TIMEOUT_MILLIS });
  return stdout.trim();
}

export function needsContainers() {
  const isMissing = (/** @type {string} */ tool) => spawnSync(tool, ["--version"]).error;
  if (process.getuid?.() !== 0 || ["debootstrap", "systemd-nspawn", "buildah", "pgrep", "openssl"].some(isMissing)) {
    throw new Error("this scenario needs root on Debian, and scripts/setup --install");
  }
}

export class Machine {
  #net;
  #root;
  /** The process id of its systemd. */
  #init = "";

  /** @param {Network} net */
  constructor(net) {
    this.#net = net;
    this.#root = net.layout.path("install", NAME);
  }

  /** Makes its root folder, of this machine's Debian release. The download is kept for the next run. */
  async create() {
    const pristine = this.#net.layout.path("debian");
    if (!existsSync(pristine)) {
      const release = await run("sh", "-c", '. /etc/os-release; echo "$VERSION_CODENAME"');
      rmSync(`${pristine}.part`, { recursive: true, force: true });
      await run("unshare", "--mount", "debootstrap", "--variant=minbase", "--include=systemd,systemd-sysv,dbus,sudo", release, `${pristine}.part`);
      renameSync(`${pristine}.part`, pristine);
    }
    await run("cp", "--archive", pristine, this.#root);
    await run("chroot", this.#root, "useradd", "--create-home", "--shell", "/bin/bash", USER);
    writeFileSync(this.path(`/etc/sudoers.d/${USER}`), `${USER} ALL=(ALL) NOPASSWD: ALL\n`, { mode: 0o440 });
    writeFileSync(this.path("/etc/hostname"), `${NAME}\n`);
    writeFileSync(this.path("/etc/hosts"), `127.0.0.1 localhost ${NAME}\n`);
    // A reader answers apt's question, and this clock is the host's.
    writeFileSync(this.path("/etc/apt/apt.conf.d/unattended"), 'APT::Get::Assume-Yes "true";\nAPT::Install-Recommends "false";\n');
  }

  /** It is shut down with the network. */
  async boot() {
    const { layout, processes } = this.#net;
    writeFileSync(this.path("/srv/network.toml"), readFileSync(layout.networkFile));
    const args = ["--boot", "--directory", this.#root, "--register=no", "--keep-unit", "--link-journal=no", "--console=read-only"];
    processes.start(NAME, { command: "systemd-nspawn", args, cwd: layout.dir });
    const { pid } = JSON.parse(readFileSync(path.join(layout.runDir, `${NAME}.json`), "utf8"));
    this.#init = await waitFor("systemd in the container", () => run("pgrep", "--parent", String(pid), "--exact", "systemd"));
    await waitFor("booted container", () => this.shell("systemctl is-active multi-user.target"));
  }

  /**
   * Where one of its files is on this machine. Relative names start in the user's home.
   * @param {string} name
   */
  path(name) {
    return path.join(this.#root, path.resolve("/home", USER, name));
  }

  /**
   * Types lines into the user's shell, which stops at the first that fails.
   * @param {...string} lines
   */
  shell(...lines) {
    return run("nsenter", "--all", "--target", this.#init, "runuser", "--login", USER, "--command", `bash -e <<'TYPED'\n${lines.join("\n")}\nTYPED`);
  }

  /**
   * What systemd says of the unit.
   * @param {string} property
   */
  unit(property) {
    return this.shell(`systemctl show --value --property ${property} capstan`);
  }
}
