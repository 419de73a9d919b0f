// One container without a runtime: the image's files in namespaces, with the user, mounts, variables and commands of a pod from the API server.
import { once } from "node:events";
import { chmodSync, chownSync, existsSync, mkdirSync, readFileSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import path from "node:path";
import { outputOf } from "../devnet.d/lib/command.mjs";
/** @import { Processes } from "../devnet.d/lib/processes.mjs" */
/** @import { Cluster } from "./cluster.mjs" */
/** @import { Image, Pod, Probe, Source } from "./types.mjs" */

/** What runtimes add to an image without one. */
const PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

export class Container {
  /**
   * Its exit code, once it has ended.
   * @type {number | string | null}
   */
  code = null;
  hasStarted = false;
  isReady = false;
  failedLivenessProbes = 0;
  /** @type {Record<string, string>} */
  #env = {};
  #pid = 0;
  #cluster;
  #processes;

  /**
   * @param {{ cluster: Cluster, processes: Processes, image: Image, pod: Pod, address: string }} input
   */
  constructor({ cluster, processes, image, pod, address }) {
    this.#cluster = cluster;
    this.#processes = processes;
    this.image = image;
    this.pod = pod;
    this.address = address;
    this.spec = pod.spec.containers[0];
    this.name = `${pod.metadata.namespace}-${pod.metadata.name}-${pod.metadata.uid.slice(0, 4)}`;
    this.folder = cluster.helm.path("pods", this.name);
    /** The folders of its volumes, by their names. */
    this.volumes = /** @type {Record<string, string>} */ ({});
  }

  get log() {
    return readFileSync(this.#cluster.helm.path("..", "logs", `${this.name}.log`), "utf8");
  }

  /**
   * @template T
   * @param {string} route
   * @returns {Promise<T>}
   */
  #ask(route) {
    return this.#cluster.ask(`namespaces/${this.pod.metadata.namespace}/${route}`);
  }

  /**
   * The files of a ConfigMap or a Secret.
   * @param {Source} source
   * @returns {Promise<[string, string][]>}
   */
  async #filesOf({ configMap, secret }) {
    /** @type {{ data?: Record<string, string> }} */
    const { data = {} } = await this.#ask(secret ? `secrets/${secret.name}` : `configmaps/${configMap?.name}`);
    const items = secret?.items ?? Object.keys(data).map((key) => ({ key, path: key }));
    return items.map(({ key, path: name }) => [name, Buffer.from(data[key], secret ? "base64" : "utf8").toString()]);
  }

  /** As the kubelet makes them: root's, with links into a hidden folder, and then given to `fsGroup`. */
  async #makeVolumes() {
    const { fsGroup = 0, fsGroupChangePolicy } = this.pod.spec.securityContext;
    for (const { name, projected, persistentVolumeClaim: claim } of this.pod.spec.volumes) {
      /** @type {{ spec: { volumeName: string } } | undefined} */
      const bound = claim && (await this.#ask(`persistentvolumeclaims/${claim.claimName}`));
      const folder = (this.volumes[name] = bound ? this.#cluster.helm.path("volumes", bound.spec.volumeName) : path.join(this.folder, name));
      if (!existsSync(folder)) mkdirSync(path.join(folder, bound ? "lost+found" : ""), { recursive: true });
      if (projected) {
        for (const [file, text] of (await Promise.all(projected.sources.map((source) => this.#filesOf(source)))).flat()) {
          const [place, [top]] = [path.join(folder, "..data", file), file.split("/")];
          mkdirSync(path.dirname(place), { recursive: true });
          writeFileSync(place, text, { mode: projected.defaultMode });
          chownSync(place, 0, fsGroup);
          if (!existsSync(path.join(folder, top))) symlinkSync(path.join("..data", top), path.join(folder, top));
        }
      } else if (!bound) {
        chmodSync(folder, 0o777);
      } else if (fsGroup && (fsGroupChangePolicy !== "OnRootMismatch" || statSync(folder).gid !== fsGroup)) {
        await outputOf("sh", ["-ec", 'chgrp -R "$0" "$1"; chmod -R g+rwX "$1"; chmod g+s "$1"', String(fsGroup), folder]);
      }
    }
  }

  /** @param {string} host */
  async #makeVariables(host) {
    const { name, labels } = this.pod.metadata;
    /** @type {Record<string, string>} */
    const fields = { "metadata.name": name, "status.hostIP": host, "status.podIP": this.address };
    for (const [label, value] of Object.entries(labels)) fields[`metadata.labels['${label}']`] = value;
    const secrets = await Promise.all((this.spec.envFrom ?? []).map(({ secretRef }) => this.#filesOf({ secret: secretRef })));
    this.#env = { PATH, ...Object.fromEntries([...this.image.Env.map((pair) => pair.split("=")), ...secrets.flat()]) };
    for (const { name: variable, value = "", valueFrom } of this.spec.env) {
      this.#env[variable] = valueFrom ? fields[valueFrom.fieldRef.fieldPath] : value.replace(/\$\((\w+)\)/g, (whole, other) => this.#env[other] ?? whole);
    }
  }

  get #variables() {
    return Object.entries(this.#env).map((pair) => pair.join("="));
  }

  /**
   * @param {{ network: number, host: string, hosts: string }} input `network` is a process in the pod's network namespace
   */
  async start({ network, host, hosts }) {
    mkdirSync(this.folder, { recursive: true });
    await Promise.all([this.#makeVolumes(), this.#makeVariables(host)]);
    writeFileSync(path.join(this.folder, "hosts"), hosts);
    const { root, WorkingDir, Entrypoint } = this.image;
    const { runAsUser, runAsGroup } = this.pod.spec.securityContext;
    if (!this.spec.securityContext.readOnlyRootFilesystem) throw new Error(`the root of ${this.name} is not read-only`);
    for (const { mountPath } of this.spec.volumeMounts) mkdirSync(path.join(root, mountPath), { recursive: true });
    const script = [
      'mount -o bind,ro "$0" "$0"; mount -t proc proc "$0/proc"; mount --bind hosts "$0/etc/hosts"',
      'mount -t tmpfs dev "$0/dev"; cp -a /dev/null /dev/urandom "$0/dev"; ln -s /proc/self/fd/0 "$0/dev/stdin"',
      ...this.spec.volumeMounts.map(({ name, mountPath, readOnly }) => `mount -o bind${readOnly ? ",ro" : ""} '${this.volumes[name]}' "$0${mountPath}"`),
      ...(this.spec.stdin ? [`mkfifo stdin; chown ${runAsUser} stdin; exec 0<>stdin`] : []),
      'exec setpriv --no-new-privs env -i "$@"',
    ];
    const enter = ["unshare", `--root=${root}`, `--wd=${WorkingDir}`, `--setuid=${runAsUser}`, `--setgid=${runAsGroup}`];
    const namespaces = ["--target", String(network), "--net", "unshare", "--mount", "--pid", "--kill-child"];
    const args = [...namespaces, "sh", "-ec", script.join("\n"), root, ...this.#variables, ...enter, ...Entrypoint, ...this.spec.args];
    const child = this.#processes.start(this.name, { command: "nsenter", args, cwd: this.folder });
    this.#pid = Number(child.pid);
    this.ended = once(child, "exit").then(([code, signal]) => (this.code = code ?? signal));
  }

  /** The id of its first process, once that is the image's program. */
  get #first() {
    try {
      const first = Number(readFileSync(`/proc/${this.#pid}/task/${this.#pid}/children`, "utf8"));
      return this.code === null && readFileSync(`/proc/${first}/comm`, "utf8") === "capstan\n" ? first : null;
    } catch {
      return null;
    }
  }

  /**
   * As `kubectl exec`; throws what the command printed if it fails.
   * @param {string[]} command
   * @param {string} [input] a file for its standard input
   */
  exec(command, input = "/dev/null") {
    const { runAsUser, runAsGroup } = this.pod.spec.securityContext;
    const enter = ["nsenter", "--target", String(this.#first), "--net", "--mount", "--pid", "--root", "--wd", `--setuid=${runAsUser}`, `--setgid=${runAsGroup}`];
    // Runtimes give the pipe to the container's user.
    const script = `cat "$0" | { chown ${runAsUser} /dev/stdin; exec env -i "$@"; }`;
    return outputOf("sh", ["-c", script, input, ...this.#variables, ...enter, ...command], { timeoutMillis: 1000 * Math.max(60, this.pod.spec.terminationGracePeriodSeconds) });
  }

  /** @param {Probe} [probe] */
  async #passes(probe) {
    if (!probe) return true;
    const { httpGet, tcpSocket, timeoutSeconds } = probe;
    const port = this.spec.ports.find(({ name }) => name === (httpGet ?? tcpSocket)?.port)?.containerPort;
    try {
      if (httpGet) return (await fetch(`http://${this.address}:${port}${httpGet.path}`, { signal: AbortSignal.timeout(1000 * timeoutSeconds) })).ok;
      const socket = connect(Number(port), this.address);
      await once(socket, "connect");
      return Boolean(socket.destroy());
    } catch {
      return false;
    }
  }

  /** Asks the probes that are due, more often than their periods say, and counts a failure where the kubelet would count towards a kill. */
  async probe() {
    this.hasStarted ||= this.#first !== null && (await this.#passes(this.spec.startupProbe));
    if (this.hasStarted && !(await this.#passes(this.spec.livenessProbe))) this.failedLivenessProbes += 1;
    this.isReady = this.hasStarted && this.code === null && (await this.#passes(this.spec.readinessProbe));
  }

  /** The hook, SIGTERM, and SIGKILL when the grace period is over. */
  async stop() {
    const signal = (/** @type {NodeJS.Signals} */ name) => {
      const first = this.#first;
      if (first) process.kill(first, name);
    };
    const overdue = setTimeout(() => signal("SIGKILL"), 1000 * this.pod.spec.terminationGracePeriodSeconds);
    const hook = this.#first && this.spec.lifecycle?.preStop.exec.command;
    // It is killed when the first process ends.
    if (hook) await this.exec(hook).catch(() => {});
    signal("SIGTERM");
    await this.ended;
    clearTimeout(overdue);
  }
}
