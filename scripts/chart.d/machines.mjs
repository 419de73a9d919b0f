// Stands in for the kubelets of three machines: starts the pods that the scheduler places, reports their readiness, and stops them.
// Each pod has a network namespace on one bridge. A container that ends is not started again.
import { mkdirSync, readFileSync, readlinkSync, writeFileSync } from "node:fs";
import path from "node:path";
import { outputOf } from "../devnet.d/lib/command.mjs";
import { valueOrNew } from "../devnet.d/lib/maps.mjs";
import { sleep, waitFor } from "../devnet.d/lib/wait.mjs";
import { HOST } from "./cluster.mjs";
import { Container } from "./container.mjs";
/** @import { Processes } from "../devnet.d/lib/processes.mjs" */
/** @import { Cluster, Namespace } from "./cluster.mjs" */
/** @import { Image, Pod } from "./types.mjs" */

const MACHINES = ["a", "b", "c"];
const VOLUMES = 24;
const LOOK_MILLIS = 500;

const shell = (/** @type {string} */ script) => outputOf("sh", ["-ec", script]);

export class Machines {
  /**
   * By the ids of their pods, those that have ended too.
   * @type {Map<string, Container>}
   */
  #containers = new Map();
  /** @type {Set<string>} the pods that something is being done for */
  #busy = new Set();
  /** @type {Map<string, string>} */
  #addresses = new Map();
  /** @type {Map<string, Promise<number>>} */
  #networks = new Map();
  /** @type {Image} */
  #image = { root: "", WorkingDir: "", Env: [], Entrypoint: [] };
  /** The latest thing that went wrong in the background. */
  #trouble = "";
  #cluster;
  #processes;

  /**
   * @param {Cluster} cluster
   * @param {Processes} processes
   */
  constructor(cluster, processes) {
    this.#cluster = cluster;
    this.#processes = processes;
  }

  /**
   * Unpacks the image, and makes the bridge.
   * @param {string} archive
   */
  async prepare(archive) {
    const folder = this.#cluster.helm.path("image");
    const root = path.join(folder, "root");
    const read = (/** @type {string} */ name) => JSON.parse(readFileSync(path.join(folder, name), "utf8"));
    for (const name of ["proc", "dev", "etc"]) mkdirSync(path.join(root, name), { recursive: true });
    writeFileSync(path.join(root, "etc/hosts"), "");
    await outputOf("tar", ["-xf", archive, "-C", folder]);
    const [{ Config, Layers }] = read("manifest.json");
    for (const layer of Layers) await outputOf("tar", ["--numeric-owner", "-xf", path.join(folder, layer), "-C", root]);
    this.#image = { ...read(Config).config, root };
    await shell(`ip link add pods type bridge; ip address add ${HOST}/24 dev pods; ip link set pods up`);
  }

  /** Tells the API server of machines and disks, and begins to work. */
  async join() {
    for (const name of MACHINES) {
      const labels = { "kubernetes.io/hostname": name, "kubernetes.io/os": "linux" };
      await this.#cluster.ask("nodes", "POST", { metadata: { name, labels }, status: { capacity: { cpu: "32", memory: "64Gi", pods: "32" } } });
    }
    for (let number = 0; number < VOLUMES; number++) {
      const name = `disk-${number}`;
      const spec = { capacity: { storage: "10Gi" }, accessModes: ["ReadWriteOnce"], hostPath: { path: this.#cluster.helm.path("volumes", name) } };
      await this.#cluster.ask("persistentvolumes", "POST", { metadata: { name }, spec });
    }
    void this.#work();
  }

  async #work() {
    const note = (/** @type {unknown} */ error) => (this.#trouble = String(error));
    for (;;) {
      const { items } = await /** @type {Promise<{ items: Pod[] }>} */ (this.#cluster.ask("pods")).catch((error) => (note(error), { items: [] }));
      for (const pod of items.filter(({ spec, metadata }) => spec.nodeName && !this.#busy.has(metadata.uid))) {
        this.#busy.add(pod.metadata.uid);
        this.#tend(pod).catch(note).finally(() => this.#busy.delete(pod.metadata.uid));
      }
      await sleep(LOOK_MILLIS);
    }
  }

  /** @param {Pod} pod */
  async #tend(pod) {
    const { name, namespace, uid, deletionTimestamp } = pod.metadata;
    const route = `namespaces/${namespace}/pods/${name}`;
    const report = (/** @type {Container} */ { address, isReady }) => {
      const status = { phase: "Running", podIP: address, podIPs: [{ ip: address }], conditions: [{ type: "Ready", status: isReady ? "True" : "False" }] };
      return this.#cluster.ask(`${route}/status`, "PATCH", { status });
    };
    const known = this.#containers.get(uid);
    if (deletionTimestamp) {
      await known?.stop();
      await this.#cluster.ask(route, "DELETE", { gracePeriodSeconds: 0, preconditions: { uid } });
    } else if (known) {
      const wasReady = known.isReady;
      await known.probe();
      if (known.isReady !== wasReady) await report(known);
    } else {
      const container = new Container({ cluster: this.#cluster, processes: this.#processes, image: this.#image, pod, address: this.addressOf(namespace, name) });
      const network = await valueOrNew(this.#networks, container.address, () => this.#plugIn(container.address));
      await container.start({ network, host: HOST, hosts: await this.#hosts(namespace) });
      this.#containers.set(uid, container);
      await report(container);
    }
  }

  /**
   * A pod keeps its address, which stands for that of its Service.
   * @param {string} namespace
   * @param {string} pod
   */
  addressOf(namespace, pod) {
    return valueOrNew(this.#addresses, `${namespace}/${pod}`, () => HOST.replace(/\d+$/, String(this.#addresses.size + 2)));
  }

  /**
   * In place of the cluster's DNS: the name of each Service leads to the first pod that it selects.
   * @param {string} namespace
   */
  async #hosts(namespace) {
    /** @type {{ items: { metadata: { name: string }, spec: { selector: Record<string, string> } }[] }} */
    const { items } = await this.#cluster.ask(`namespaces/${namespace}/services`);
    return items.map(({ metadata, spec }) => `${this.addressOf(namespace, `${spec.selector["app.kubernetes.io/instance"]}-0`)} ${metadata.name}.${namespace}.svc\n`).join("");
  }

  /**
   * A new network namespace with this address; returns a process in it.
   * @param {string} address
   */
  async #plugIn(address) {
    const device = `pod${address.split(".").at(-1)}`;
    const { pid } = this.#processes.start(device, { command: "unshare", args: ["--net", "sleep", "infinity"], cwd: "/" });
    await waitFor("network namespace", () => readlinkSync(`/proc/${pid}/ns/net`) !== readlinkSync("/proc/self/ns/net"), { everyMillis: 10 });
    await shell(`ip link add ${device} master pods up type veth peer name eth0 netns ${pid}
      nsenter --target ${pid} --net sh -ec 'ip link set lo up; ip address add ${address}/24 dev eth0; ip link set eth0 up'`);
    return Number(pid);
  }

  /**
   * The container of a pod, once it has started or ended; another than `before`.
   * @param {Namespace} namespace
   * @param {string} pod
   * @param {Container} [before]
   */
  started(namespace, pod, before) {
    const look = () => {
      const latest = [...this.#containers.values()].findLast(({ pod: { metadata } }) => metadata.namespace === namespace.name && metadata.name === pod);
      if (latest && latest !== before && (latest.hasStarted || latest.code !== null)) return latest;
      throw new Error(this.#trouble || "see the logs of the control plane");
    };
    return waitFor(`start of ${pod}`, look, { deadlineMillis: 90_000 });
  }
}
