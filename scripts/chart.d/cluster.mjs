// Kubernetes' own API server, scheduler and controllers on the loopback device, and releases in them.
import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import path from "node:path";
import { outputOf } from "../devnet.d/lib/command.mjs";
import { request } from "../devnet.d/lib/http.mjs";
import { repository } from "../devnet.d/lib/layout.mjs";
import { waitFor } from "../devnet.d/lib/wait.mjs";
import { CHART } from "./helm.mjs";
/** @import { Processes } from "../devnet.d/lib/processes.mjs" */
/** @import { Helm, Values } from "./helm.mjs" */

/** The API without TLS and token, through `kubectl proxy`. */
const API = "http://127.0.0.1:8001/api/v1";
/** The address of this machine among the pods. */
export const HOST = "10.244.0.1";
const CONTROLLERS = "statefulset,persistentvolume-binder,pvc-protection,garbagecollector,serviceaccount,endpointslice";

export class Cluster {
  #processes;

  /**
   * @param {Helm} helm
   * @param {Processes} processes
   */
  constructor(helm, processes) {
    this.helm = helm;
    this.#processes = processes;
  }

  /**
   * @param {string} name
   * @param {string} command
   * @param {string} args
   */
  #start(name, command, args) {
    this.#processes.start(name, { command, args: args.trim().split(/\s+/), cwd: this.helm.folder, env: this.helm.env });
  }

  /**
   * @param {string} name
   * @param {number} port and the next
   * @param {string} [listen]
   * @param {string} [more]
   */
  startEtcd(name, port, listen = `http://127.0.0.1:${port}`, more = "") {
    const peer = `http://127.0.0.1:${port + 1}`;
    const args = `--listen-client-urls ${listen} --advertise-client-urls ${listen} --listen-peer-urls ${peer} --initial-advertise-peer-urls ${peer}`;
    this.#start(name, path.join(repository, "scripts/etcd"), `--name ${name} --initial-cluster ${name}=${peer} ${args} ${more}`);
  }

  /**
   * Makes NAME.crt and NAME.key: the authority `ca`, or a certificate from it.
   * @param {string} name
   * @param {string} [subject] an alternative name
   */
  certify(name, subject = `DNS:${name}`) {
    const issued = name === "ca" ? "" : ` -CA ca.crt -CAkey ca.key -addext basicConstraints=CA:FALSE -addext subjectAltName=${subject}`;
    const args = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=${name} -keyout ${name}.key -out ${name}.crt${issued}`;
    return outputOf("openssl", args.split(" "), { cwd: this.helm.folder });
  }

  async start() {
    const token = randomBytes(16).toString("hex");
    await this.certify("ca");
    await this.certify("api", "IP:127.0.0.1");
    writeFileSync(this.helm.path("tokens.csv"), `${token},admin,admin,system:masters\n`, { mode: 0o600 });
    const config = {
      apiVersion: "v1",
      kind: "Config",
      clusters: [{ name: "own", cluster: { server: "https://127.0.0.1:6443", "certificate-authority": this.helm.path("ca.crt") } }],
      users: [{ name: "admin", user: { token } }],
      contexts: [{ name: "own", context: { cluster: "own", user: "admin" } }],
      "current-context": "own",
    };
    writeFileSync(this.helm.env.KUBECONFIG, JSON.stringify(config), { mode: 0o600 });
    this.startEtcd("kube-etcd", 2479);
    // Without kubelets, nothing would take the taint off a new machine.
    this.#start("kube-apiserver", "kube-apiserver", `
      --etcd-servers=http://127.0.0.1:2479 --bind-address=127.0.0.1 --advertise-address=127.0.0.1 --endpoint-reconciler-type=none
      --tls-cert-file=api.crt --tls-private-key-file=api.key --token-auth-file=tokens.csv --authorization-mode=RBAC --service-cluster-ip-range=10.96.0.0/24
      --service-account-issuer=own --service-account-key-file=api.crt --service-account-signing-key-file=api.key --disable-admission-plugins=TaintNodesByCondition`);
    this.#start("kube-proxy", "kubectl", "proxy --port=8001");
    await waitFor("API server", () => request(`${API}/namespaces/default`), { deadlineMillis: 120_000, everyMillis: 500 });
    const client = "--kubeconfig=kubeconfig --leader-elect=false --secure-port=0";
    this.#start("kube-controller-manager", "kube-controller-manager", `${client} --controllers=${CONTROLLERS} --pvclaimbinder-sync-period=1s`);
    this.#start("kube-scheduler", "kube-scheduler", client);
  }

  /**
   * @template T
   * @param {string} route below /api/v1
   * @param {string} [method]
   * @param {object} [value]
   * @returns {Promise<T>}
   */
  ask(route, method = "GET", value = undefined) {
    const headers = method === "PATCH" ? { "content-type": "application/merge-patch+json" } : undefined;
    return request(`${API}/${route}`, { method, headers, body: value && JSON.stringify(value) });
  }

  /** @param {...string} args */
  kubectl(...args) {
    return outputOf("kubectl", args, { env: this.helm.env });
  }

  /**
   * A namespace that takes only pods of Kubernetes' strictest standard.
   * @param {string} name
   */
  async namespace(name) {
    await this.ask("namespaces", "POST", { metadata: { name, labels: { "pod-security.kubernetes.io/enforce": "restricted" } } });
    await waitFor("service account", () => this.ask(`namespaces/${name}/serviceaccounts/default`));
    return new Namespace(this, name);
  }
}

export class Namespace {
  /**
   * @param {Cluster} cluster
   * @param {string} name
   */
  constructor(cluster, name) {
    this.cluster = cluster;
    this.name = name;
  }

  /** @param {...string} args */
  kubectl(...args) {
    return this.cluster.kubectl("--namespace", this.name, ...args);
  }

  /**
   * @param {string} name
   * @param {Record<string, string>} files by their names in the Secret
   */
  secret(name, files) {
    return this.kubectl("create", "secret", "generic", name, ...Object.entries(files).map(([key, file]) => `--from-file=${key}=${file}`));
  }

  /**
   * A Secret with a new certificate.
   * @param {string} name
   * @param {string} [subject]
   */
  async tlsSecret(name, subject) {
    const { helm } = this.cluster;
    await this.cluster.certify(name, subject);
    await this.secret(name, { "ca.crt": helm.path("ca.crt"), "tls.crt": helm.path(`${name}.crt`), "tls.key": helm.path(`${name}.key`) });
  }

  /**
   * Installs or upgrades.
   * @param {string} release
   * @param {Values} values
   */
  install(release, values) {
    return this.cluster.helm.run(["upgrade", "--install", release, CHART, "--namespace", this.name], values);
  }

  /** @param {string} release */
  uninstall(release) {
    return this.cluster.helm.run(["uninstall", release, "--namespace", this.name]);
  }
}
