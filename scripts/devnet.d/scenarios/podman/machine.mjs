// An operator's machine: Podman in namespaces of its own, with one cable to the local network.
// It has its own /run, so no command in it finds an engine that the user runs.
import { spawnSync } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { capture, outputOf } from "../../lib/command.mjs";
import { composeCommand } from "../../lib/compose.mjs";
import { waitFor } from "../../lib/wait.mjs";
/** @import { Network } from "../../network/network.mjs" */

/** The ends of the cable: where the clients and the other operators are, and the machine. */
export const OUTSIDE = "10.77.0.1";
export const MACHINE = "10.77.0.2";

const NAME = "podman";
const CABLE = "machine";
const SOCKET = "/run/podman.sock";
const TOOLS = ["podman", "runc", "catatonit", "iptables", "buildah", "nsenter", "curl"];
/** The end of the first process ends every container. */
const BOOT = `mount -t tmpfs run /run; mount -t tmpfs shm /dev/shm; exec catatonit -- podman system service --time 0 unix://${SOCKET}`;

/** @param {string} tool */
const isMissing = (tool) => spawnSync("sh", ["-c", 'command -v "$0"', tool]).status !== 0;

export function needsPodman() {
  if (process.getuid?.() !== 0 || TOOLS.some(isMissing)) throw new Error("the scenario podman needs root on Debian, and scripts/setup --podman");
  composeCommand();
}

/** @param {string} name of a line in /proc/self/limits */
function hardLimit(name) {
  const [, hard] = new RegExp(`^Max ${name} +\\S+ +(\\S+)`, "m").exec(readFileSync("/proc/self/limits", "utf8")) ?? [];
  return hard === "unlimited" ? Infinity : Number(hard);
}

/** Root may lack the right to raise a limit, as on a virtual server, and Podman's defaults are above most. */
export const machineLimits = () => ({ nofile: Math.min(hardLimit("open files"), 2 ** 20), nproc: Math.min(hardLimit("processes"), 2 ** 15) });

/** @param {string} word */
const quoted = (word) => `'${word.replaceAll("'", "'\\''")}'`;

export class Machine {
  #processes;
  #log;
  /** @type {number | undefined} */
  #pid;
  /** What the manual calls `docker`. */
  #docker = `docker() { if [ "$1" = compose ]; then shift; command ${composeCommand().map(quoted).join(" ")} "$@"; else podman "$@"; fi; }`;

  /** @param {Network} net */
  constructor({ layout, processes }) {
    this.#processes = processes;
    this.#log = layout.log("commands");
    this.dir = layout.path("podman");
    this.env = { CONTAINERS_CONF: this.path("containers.conf"), CONTAINERS_STORAGE_CONF: this.path("storage.conf") };
  }

  /** @param {...string} parts */
  path(...parts) {
    return path.join(this.dir, ...parts);
  }

  /** Writes Podman's settings, which keep all that it stores in the machine's folder. */
  create() {
    const { nofile, nproc } = machineLimits();
    mkdirSync(this.dir, { recursive: true });
    const settings = [
      "[containers]",
      `default_ulimits = ["nofile=${nofile}:${nofile}", "nproc=${nproc}:${nproc}"]`,
      'log_driver = "k8s-file"',
      "[engine]",
      'runtime = "runc"',
      'cgroup_manager = "cgroupfs"',
      'events_logger = "file"',
      "[network]",
      'network_backend = "netavark"',
      `network_config_dir = ${JSON.stringify(this.path("networks"))}`,
    ];
    const storage = ["[storage]", 'driver = "overlay"', `graphroot = ${JSON.stringify(this.path("storage"))}`, 'runroot = "/run/containers/storage"'];
    writeFileSync(this.env.CONTAINERS_CONF, settings.join("\n"));
    writeFileSync(this.env.CONTAINERS_STORAGE_CONF, storage.join("\n"));
  }

  async boot() {
    const args = ["--net", "--pid", "--mount-proc", "--kill-child", "sh", "-ec", BOOT];
    this.#pid = this.#processes.start(NAME, { command: "unshare", args, cwd: this.dir, env: this.env }).pid;
    // No command enters it before its /run is its own.
    await waitFor("start of Podman", () => readFileSync(`/proc/${this.#pid}/net/unix`, "utf8").includes(SOCKET));
    await outputOf("ip", ["link", "add", CABLE, "type", "veth", "peer", "name", "eth0", "netns", String(this.#pid)]);
    await outputOf("ip", ["address", "add", OUTSIDE, "peer", MACHINE, "dev", CABLE]);
    await outputOf("ip", ["link", "set", CABLE, "up"]);
    await this.shell(".", "ip link set lo up", "ip link set eth0 up", `ip address add ${MACHINE}/24 dev eth0`, `ip route add default via ${OUTSIDE}`);
  }

  /** Nothing in it is told, and neither are its peers. */
  async cutPower() {
    await outputOf("ip", ["link", "delete", CABLE]);
    await this.#processes.stop(NAME, { signal: "SIGKILL" });
  }

  /** Containers that are only killed would leave their control groups behind. */
  async end() {
    await this.attempt(".", "podman rm --all --force --time 0");
    await this.cutPower();
  }

  /**
   * Types these lines as root, until one fails. They and their output go into the log `commands`.
   * @param {string} folder in the machine's folder
   * @param {...string} lines
   */
  async attempt(folder, ...lines) {
    const enter = [`--target=${this.#pid}`, "--net", "--mount", `--pid=/proc/${this.#pid}/ns/pid_for_children`];
    const env = { ...this.env, PATH: process.env.PATH, HOME: process.env.HOME, DOCKER_HOST: `unix://${SOCKET}` };
    const variables = Object.entries(env).map(([name, value]) => `${name}=${value}`);
    const script = [this.#docker, `cd ${quoted(this.path(folder))}`, ...lines].join("\n");
    const began = new Date().toISOString();
    const answer = await capture("nsenter", [...enter, "env", "-i", ...variables, "sh", "-ec", script], { timeoutMillis: 300_000 });
    writeFileSync(this.#log, `${began} ${folder}$ ${lines.join("\n")}\n${answer.stdout}${answer.stderr}[${answer.code}]\n`, { flag: "a" });
    return answer;
  }

  /**
   * The same; returns the standard output, and throws all that was printed if a line fails.
   * @param {string} folder
   * @param {...string} lines
   */
  async shell(folder, ...lines) {
    const { code, stdout, stderr } = await this.attempt(folder, ...lines);
    if (code !== 0) throw new Error(`${lines.join("; ")} ended with ${code}:\n${stdout}${stderr}`);
    return stdout.trim();
  }

  /**
   * What a server answers to a user of the machine.
   * @template T by the caller's word
   * @param {string} url
   * @returns {Promise<T>}
   */
  async request(url) {
    return JSON.parse(await this.shell(".", `curl --silent --show-error --fail --max-time 10 ${quoted(url)}`));
  }
}
