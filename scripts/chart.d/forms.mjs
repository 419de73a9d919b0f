// The part `forms`: the page's values on the API server, and their pods without any client.
import { randomBytes } from "node:crypto";
import { readFileSync, statSync } from "node:fs";
import path from "node:path";
import { Capstan } from "../devnet.d/lib/capstan.mjs";
import { outputOf } from "../devnet.d/lib/command.mjs";
import { messageOf } from "../devnet.d/lib/errors.mjs";
import { adapt, blocks } from "../devnet.d/lib/pages.mjs";
import { sleep, waitFor } from "../devnet.d/lib/wait.mjs";
import { FORMS } from "./helm.mjs";
/** @import { Namespace } from "./cluster.mjs" */
/** @import { Container } from "./container.mjs" */
/** @import { Values } from "./helm.mjs" */
/** @import { Pod, World } from "./types.mjs" */

/** A change of values that replaces the pods. */
export const UPGRADE = { config: { log: { level: "info,qbft=warn" } } };
/** Two releases cannot have one NodePort. */
export const UNEXPOSED = { p2p: { expose: "none" } };
/** What a node without clients is given to die in. */
const WATCHED_MILLIS = 5_000;
const MAINNET = "0x4b363db94e286120d76eb905340fdd4e54bfe9f06bf33ff6cf5ad27f511bfe95";
const SHARE = "0xb928f3beb93519eecf0145da903b40a4c97dca00b21f12ac0df3be9116ef2ef27b2ae6bcd4c5bc2d54ef5a70627efcb7";

/**
 * The public key of an operator key's file.
 * @param {string} program
 * @param {string} key
 */
export async function publicKeyOf(program, key) {
  /** @type {{ public_key: string }} */
  const shown = await new Capstan(program).json("operator", "key", "show", "--key", key);
  return shown.public_key;
}

/** @param {World} world */
export async function checkForms(world) {
  const { helm, cluster, report, program } = world;
  report.section(`forms, on Kubernetes ${JSON.parse(await cluster.kubectl("version", "--output=json")).serverVersion.gitVersion}`);
  const [key, passwordFile] = [helm.path("operator.json"), helm.write(randomBytes(16).toString("hex"))];
  await new Capstan(program).newOperatorKey({ out: key, passwordFile });
  const publicKey = await publicKeyOf(program, key);
  const [ssv, group] = await Promise.all(["ssv", "group"].map((name) => cluster.namespace(name)));
  for (const namespace of [ssv, group]) await namespace.secret("operator", { "operator.json": key, "operator.pass": passwordFile });
  await Promise.all([group.tlsSecret("etcd-client"), ssv.tlsSecret("signer-tls", "DNS:signer.ssv.svc"), ssv.tlsSecret("node-tls")]);

  await Promise.all([
    claimTwoStarts(world, ssv, "node", FORMS.node),
    claimTwoStarts(world, ssv, "observer", FORMS.observer),
    claimTwoStarts(world, group, "standby", [...FORMS.standby, UNEXPOSED]),
    claimTwoStarts(world, ssv, "signer", FORMS.signer),
    claimTwoStarts(world, ssv, "remote", [...FORMS.remote, UNEXPOSED, { config: { operator: { public_key: publicKey } } }]),
  ]);
  await claimPeersReach(world, ssv);
  await claimNoSecondPod(world, ssv, group);
  await Promise.all([claimVolumeStays(world, ssv), claimSignerImports(world, ssv)]);
  await claimOptions(world, group);
}

/**
 * What a new volume would not have: the network key, and the very file of the signing history.
 * @param {Container} container
 */
function traceOn({ volumes: { data } }) {
  const inode = (/** @type {string} */ name) => statSync(path.join(data, name), { throwIfNoEntry: false })?.ino;
  return [path.basename(data), inode("history.redb") && `history ${inode("history.redb")}`, inode("network.key") && `key ${inode("network.key")}`].filter(Boolean).join(", ");
}

/**
 * Waits until it has opened keys and databases.
 * @param {Container} container
 */
const opened = (container) =>
  waitFor(`open ${container.name}`, () => {
    if (/answering|ready to sign/.test(container.log)) return true;
    throw new Error(container.log.slice(-600));
  }, { deadlineMillis: 30_000 });

/**
 * @param {World} world
 * @param {Namespace} namespace
 * @param {string} name
 * @param {Values} values
 */
async function claimTwoStarts({ machines, report }, namespace, name, values) {
  /** @type {Container[]} */
  const runs = [];
  const traces = [];
  for (const each of [values, [...values, UPGRADE]]) {
    await namespace.install(name, each);
    const container = await machines.started(namespace, `${name}-0`, runs[0]);
    await opened(container);
    await sleep(WATCHED_MILLIS);
    runs.push(container);
    traces.push(traceOn(container));
  }
  const [first, second] = runs;
  const hasDrained = first.log.includes("drained; stopping");
  report.check(
    `${name}: accepted as a restricted pod, and started twice on one volume`,
    first.code === 0 && second.code === null && traces[0] === traces[1] && traces[0].includes(",") && hasDrained === !["observer", "signer"].includes(name),
    `${traces[1]}; the first run ${hasDrained ? "was drained and " : ""}ended with ${first.code}`,
  );
  if (name === "signer") return;
  const failed = first.failedLivenessProbes + second.failedLivenessProbes;
  report.check(`${name}: without clients it is alive and not ready`, failed === 0 && !second.isReady, `${failed} liveness probes failed`);
}

/**
 * @param {World} world
 * @param {Namespace} ssv
 */
async function claimPeersReach({ report }, ssv) {
  const template = "{range .items[*]}{.endpoints[*].conditions.ready}{range .ports[*]} {.port}/{.protocol}{end}{end}";
  const found = await ssv.kubectl("get", "endpointslices", "--selector=kubernetes.io/service-name=node-p2p", `--output=jsonpath=${template}`);
  report.check("the Service leads peers to a node that is not ready", found.split(" ").sort().join(" ") === "30012/UDP 30013/TCP true", found);
}

/**
 * @param {World} world
 * @param {Namespace} ssv
 * @param {Namespace} group
 */
async function claimNoSecondPod({ cluster, machines, report }, ssv, group) {
  /** @type {(claim: string, namespace: Namespace, pod: string) => Promise<void>} */
  const claimWaits = async (claim, namespace, pod) => {
    const verdict = await waitFor(`verdict of the scheduler on ${pod}`, async () => {
      /** @type {Pod} */
      const { spec, status } = await cluster.ask(`namespaces/${namespace.name}/pods/${pod}`);
      return spec.nodeName ? `placed on ${spec.nodeName}` : status.conditions?.[0].message?.match(/^.*?anti-affinity rules/)?.[0];
    });
    report.check(claim, !verdict.startsWith("placed"), verdict);
  };
  await group.install("standby", [...FORMS.standby, UNEXPOSED, UPGRADE, { standby: { pods: 2 } }]);
  const members = await Promise.all([0, 1].map((index) => machines.started(group, `standby-${index}`)));
  const places = members.map(({ pod }) => pod.spec.nodeName);
  report.check("a group's pods run on two machines", new Set(places).size === 2 && members.every(({ code }) => code === null), places.join(" and "));

  await ssv.kubectl("scale", "statefulset", "node", "signer", "--replicas=2");
  await Promise.all([ssv, group].map((namespace) => namespace.install("twin", [...FORMS.node, UNEXPOSED])));
  await claimWaits("kubectl scale starts no second node", ssv, "node-1");
  await claimWaits("nor a second signer", ssv, "signer-1");
  await claimWaits("nor does a second release with the key", ssv, "twin-0");
  await claimWaits("nor one beside a group", group, "twin-0");
  await ssv.kubectl("scale", "statefulset", "node", "signer", "--replicas=1");
  await Promise.all([ssv.uninstall("twin"), group.uninstall("twin"), group.uninstall("standby"), ssv.uninstall("remote"), ssv.uninstall("observer")]);
}

/**
 * @param {World} world
 * @param {Namespace} ssv
 */
async function claimVolumeStays({ helm, machines, report }, ssv) {
  const before = await machines.started(ssv, "node-0");
  const trace = traceOn(before);
  await ssv.uninstall("node");
  await before.ended;
  await ssv.install("node", [...FORMS.node, { maintenance: true }]);
  const idle = await machines.started(ssv, "node-0", before);
  report.check("the volume outlasts an uninstall", traceOn(idle) === trace, traceOn(idle));
  const shown = await idle.exec(["capstan", "history", "show", "--config", "capstan.toml"]);
  report.check("in maintenance the pod waits, and commands have the history", idle.code === null, shown.trim().split("\n").at(-1) ?? "");
  const [debug] = blocks("KUBERNETES.md", "Backup and restore");
  await outputOf("sh", ["-ec", adapt(debug, { "capstan-0": "node-0 --namespace=ssv" })], { cwd: helm.folder, env: helm.env });
  const mounted = await ssv.kubectl("get", "pod", "node-0", "--output=jsonpath={.spec.ephemeralContainers[*].volumeMounts[*].mountPath}");
  report.check("the page's container for copying is accepted", mounted === "/tmp", `it mounts ${mounted}`);

  await ssv.install("node", [...FORMS.node, { podSecurityContext: { fsGroup: null } }]);
  const denied = await machines.started(ssv, "node-0", idle);
  await waitFor("end of the node", () => denied.code !== null);
  report.check("control: without fsGroup the node cannot read its files", denied.code !== 0 && denied.log.includes("ermission denied"), denied.log.trim().slice(0, 120));
  await ssv.uninstall("node");
}

/**
 * @param {World} world
 * @param {Namespace} ssv
 */
async function claimSignerImports({ helm, machines, report }, ssv) {
  const before = await machines.started(ssv, "signer-0");
  await ssv.install("signer", [...FORMS.signer, { maintenance: true }]);
  const idle = await machines.started(ssv, "signer-0", before);
  const history = { metadata: { interchange_format_version: "5", genesis_validators_root: MAINNET }, data: [{ pubkey: SHARE, signed_blocks: [{ slot: "7" }], signed_attestations: [] }] };
  await idle.exec(["capstan", "history", "import", "--data-dir", "/var/lib/capstan", "--new", "/dev/stdin"], helm.write(history));
  const shown = await idle.exec(["capstan", "history", "show", "--json", "--data-dir", "/var/lib/capstan"]);
  report.check("a signer in maintenance takes a history from kubectl exec -i", shown.includes(SHARE), `${JSON.parse(shown).shares.length} share`);
  await ssv.uninstall("signer");
}

/**
 * Gives the API server the definitions of the Prometheus Operator, or some that take anything.
 * @param {World} world
 */
async function defineMonitoring({ helm, cluster, report }) {
  const folder = process.env.CAPSTAN_PROMETHEUS_CRDS;
  if (!folder) report.note("NOT RUN: the fields of PodMonitor and PrometheusRule against their definitions (CAPSTAN_PROMETHEUS_CRDS)");
  for (const kind of ["PodMonitor", "PrometheusRule"]) {
    const [group, plural] = ["monitoring.coreos.com", `${kind.toLowerCase()}s`];
    const versions = [{ name: "v1", served: true, storage: true, schema: { openAPIV3Schema: { type: "object", "x-kubernetes-preserve-unknown-fields": true } } }];
    const lax = { apiVersion: "apiextensions.k8s.io/v1", kind: "CustomResourceDefinition", metadata: { name: `${plural}.${group}` }, spec: { group, scope: "Namespaced", names: { kind, plural }, versions } };
    await cluster.kubectl("create", "--filename", folder ? path.join(folder, `${group}_${plural}.yaml`) : helm.write(lax));
    await waitFor(`definition of ${kind}`, () => cluster.kubectl("get", plural).then(() => true));
  }
}

/**
 * @param {World} world
 * @param {Namespace} group
 */
async function claimOptions(world, group) {
  const { helm, cluster, machines, report } = world;
  await defineMonitoring(world);
  const url = "https://ann:unheard@provider.example/";
  const token = randomBytes(32).toString("hex");
  await Promise.all([group.tlsSecret("dkg"), group.secret("settings", { CAPSTAN__EXECUTION__URLS: helm.write(url) }), group.secret("files", { token: helm.write(token) })]);
  const all = {
    secrets: { dkgTls: "dkg", settings: "settings", files: "files" },
    api: { from: [{ podSelector: { matchLabels: { app: "dashboard" } } }] },
    config: {
      api: { token_file: "/run/secrets/capstan/token" },
      dkg: { enabled: true },
      p2p: { external_address: "203.0.113.1$(POD_INDEX)" },
      proposals: { graffiti: 'a "b" & ü', gas_limit: 60_000_000, builder_boost_factor: "18446744073709551615", builders: [{ url: "https://builder.example", max_execution_payment_gwei: 0, min_bid_gwei: 1 }] },
    },
    image: { digest: `sha256:${"0".repeat(64)}`, pullSecrets: ["registry"] },
    tolerations: [{ key: "ssv", operator: "Exists" }],
    podLabels: { team: "staking" },
  };
  for (const expose of ["NodePort", "LoadBalancer", "hostPort", "hostNetwork"]) {
    const more = { standby: { pods: 2 }, p2p: { expose, loadBalancerIPs: ["203.0.113.10"], annotations: { name: "$(POD_NAME)" } }, ...(expose === "hostNetwork" && { api: { from: [] } }) };
    const manifests = helm.write(await helm.template([...FORMS.standby, "monitoring.yaml", all, more], "--namespace", "default"));
    const said = await cluster.kubectl("create", "--dry-run=server", "--validate=strict", "--filename", manifests).catch(messageOf);
    const count = readFileSync(manifests, "utf8").match(/^kind:/gm)?.length;
    report.check(`a group with every option and ${expose} is accepted`, !said.includes("ended with"), said.includes("ended with") ? said : `${count} objects`);
  }

  await group.install("all", [...FORMS.node, "monitoring.yaml", UNEXPOSED, all]);
  const container = await machines.started(group, "all-0");
  await opened(container);
  // It ends with 1, as no client answers.
  const settings = await container.exec(["capstan", "run", "--check", "--config", "capstan.toml"]).catch((error) => messageOf(error).split("ended with")[1]);
  const lacking = ["203.0.113.10", "provider.example", "60000000", "18446744073709551615", "builder.example", "& ü"].filter((text) => !settings.includes(text));
  const answer = await fetch(`http://${container.address}:16000/v1/status`, { headers: { authorization: `Bearer ${token}` } });
  report.check("a node starts with every option, and has them", lacking.length === 0 && answer.ok, `API ${answer.status}${lacking.map((text) => `, lacks ${text}`).join("")}`);
  await group.uninstall("all");
}
