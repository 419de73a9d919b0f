// The part `templates`: what helm alone can tell.
import { readFileSync } from "node:fs";
import path from "node:path";
import { outputOf } from "../devnet.d/lib/command.mjs";
import { messageOf } from "../devnet.d/lib/errors.mjs";
import { repository } from "../devnet.d/lib/layout.mjs";
import { examples } from "../devnet.d/lib/report.mjs";
import { CHART, FORMS } from "./helm.mjs";
/** @import { Report } from "../devnet.d/lib/report.mjs" */
/** @import { Helm, Values } from "./helm.mjs" */

const ANYONE = [{ podSelector: {} }];
const BY_HOST = { antiAffinityTopology: "kubernetes.io/hostname" };

/**
 * A form, a mistake in its values, and what the refusal must say.
 * @type {[keyof typeof FORMS, object, string][]}
 */
const MISTAKES = [
  ["node", { replicas: 2 }, "use form: standby"],
  ["node", { replicaCount: 2 }, "use form: standby"],
  ["node", { name: "7" }, "set name"],
  ["node", { image: { tag: "" } }, "image.tag"],
  ["node", { form: "nodes" }, "form"],
  ["node", { monitor: true }, "monitor"],
  ["node", { storage: { accessMode: "ReadWriteMany" } }, "accessMode"],
  ["node", { secrets: { operatorKey: "" } }, "no operator key"],
  ["node", { secrets: { operatorKey: '{"cipher": 1}' } }, "operatorKey"],
  ["node", { config: { network: { name: "" } } }, "config.network.name"],
  ["node", { config: { network: { file: "local.toml" } } }, "not among files"],
  ["node", { config: { beacon: { urls: [] } } }, "config.beacon.urls"],
  ["node", { config: { beacon: { urls: ["https://ann:secret@beacon.example"] } } }, "CAPSTAN__BEACON__URLS"],
  ["node", { config: { beacon: { urls: ["ann:secret@beacon.example:5052"] } } }, "CAPSTAN__BEACON__URLS"],
  ["node", { config: { execution: { history_urls: ["https://provider.example/?key=secret"] } } }, "CAPSTAN__EXECUTION__HISTORY_URLS"],
  ["node", { files: { "operator.pass": "secret" } }, "no place for secrets"],
  ["node", { files: { "key.pem": "-----BEGIN RSA PRIVATE KEY-----" } }, "no place for secrets"],
  ["node", { files: { "capstan.toml": "" } }, "Settings go under config"],
  ["node", { config: { data_dir: "/tmp" } }, "data_dir"],
  ["node", { config: { operator: { key_file: "key.json" } } }, "secrets.operatorKey takes its place"],
  ["node", { config: { proposals: { builder_boost_factor: 2 ** 64 } } }, "put it in quotes"],
  ["node", { config: { p2p: { udp_port: 12001 } } }, "12001 is no NodePort"],
  ["node", { config: { p2p: { tcp_port: 13001, external_tcp_port: 23001 } } }, "13001 is no NodePort"],
  ["node", { config: { api: { listen: "0.0.0.0" } } }, "say in api.from"],
  ["node", { api: { from: ANYONE }, p2p: { expose: "hostNetwork" } }, "open to all"],
  ["node", { config: { dkg: { enabled: true } } }, "secrets.dkgTls"],
  ["node", { config: { observer: { operators: [7] } } }, "form: observer"],
  ["node", { signer: { refuseExits: true } }, "in the signer's release"],
  ["node", { signer: { fastArithmetic: true } }, "in the signer's release"],
  ["standby", { form: "node" }, "form: standby"],
  ["standby", { config: { standby: { etcd_urls: [] } } }, "copies of one operator"],
  ["standby", { standby: { pods: 2 }, config: { p2p: { external_address: "203.0.113.7" } } }, "the same for all pods"],
  ["observer", { secrets: { operatorKey: "operator" } }, "signs nothing"],
  ["observer", { config: { observer: { operators: [] } } }, "follows nobody"],
  ["remote", { secrets: { operatorKey: "operator" } }, "must not hold the operator key"],
  ["remote", { secrets: { signerTls: "" } }, "needs secrets.signerTls"],
  ["signer", { secrets: { signerTls: "" } }, "secrets.signerTls"],
  ["signer", { signer: { from: [] } }, "signer.from"],
  ["signer", { config: { beacon: { urls: ["http://beacon.example"] } } }, "a signer has no beacon"],
  ["signer", { monitoring: { podMonitor: true } }, "no metrics"],
  ["node", { config: { proposals: { graffiti: false } } }, "config.proposals.graffiti has a text"],
  ["node", { config: { operator: { serve_last: ["0xab", 0xdead] } } }, "config.operator.serve_last has a text"],
  ["node", { config: { proposals: { builders: [{ url: "https://builder.example", auth_data: 0x1234 }] } } }, "put it in quotes"],
  ["node", { config: { p2p: { bootnodes: [null] } } }, "empty entry"],
  ["node", { config: { safety: { doppleganger: true } } }, "not a known setting"],
  ["node", { config: { safety: { slashing_brake: true } } }, "slashing_brake_release: manual"],
  ["node", { config: { safety: { second_copy: false } } }, "detect_duplicate_instance: false"],
  ["node", { config: { beacon: { urls: ["http://$(HOST_IP):5052"] } } }, "nothing expands"],
  ["node", { config: { p2p: { external_address: "$HOST_IP" } } }, "nothing expands"],
  ["node", { config: { beacon: { urls: ["https://ann:se/cret@beacon.example"] } } }, "no place for secrets"],
  ["node", { config: { metrics: { listen: "127.0.0.1" } } }, "probes"],
  ["node", { api: { from: [{ podSelector: { app: "dashboard" } }] } }, "matchLabels"],
  ["node", { env: [{ name: "CAPSTAN__P2P__UPNP", value: false }] }, "string"],
  ["node", { resources: { limits: { memory: "3000m" } } }, "Mi or Gi"],
  ["node", { image: { repository: "registry.example/capstan:1" } }, "image.repository has"],
  ["node", { ...BY_HOST, affinity: { podAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [{}] } } }, "a preferred one"],
];

/**
 * A kind of cluster, its values, what the manifests must have (on one line), what they must not, and Helm's options.
 * @type {[string, Values, RegExp[], RegExp, ...string[]][]}
 */
const CLUSTERS = [
  ["IPv4, with any domain", FORMS.node, [/enableServiceLinks: false/, /runAsUser: 10001/, /--halt-file=/], /::|ipFamil|cluster\.local/],
  ["IPv6 by p2p.listen", [...FORMS.node, { api: { from: ANYONE }, config: { p2p: { listen: "::" } } }], [/\[metrics] listen = "::"/], /0\.0\.0\.0/],
  ["IPv6 only", [...FORMS.node, { ipFamilies: ["IPv6"] }], [/\[p2p] listen = "::"/, /SingleStack type: NodePort/], /0\.0\.0\.0/],
  ["IPv6 only, a signer", [...FORMS.signer, { ipFamilies: ["IPv6"] }], [/--listen=\[::]:16100/], /0\.0\.0\.0/],
  ["dual-stack", [...FORMS.node, { ipFamilies: ["IPv6", "IPv4"] }], [/\[p2p] listen_ipv6 = "::"/, /RequireDualStack type: NodePort/], /0\.0\.0\.0/],
  ["anti-affinity by host only", [...FORMS.node, BY_HOST], [/podAffinity: (required.*?hostname) podAntiAffinity: \1/], /topologyKey: \S+os /],
  ["the same for a group", [...FORMS.standby, BY_HOST], [/podAntiAffinity/], /topologyKey: \S+os |podAffinity/],
  ["OpenShift", [...FORMS.node, { assignedUser: true }], [/runAsNonRoot: true/], /10001/, "--api-versions=security.openshift.io/v1"],
  ["other NodePorts", [...FORMS.node, { p2p: { nodePortRange: [9000, 9999] }, config: { p2p: { tcp_port: 9001, external_udp_port: 9002 } } }], [/nodePort: 9001.*nodePort: 9002/], /nodePort: 3/],
  [
    "a private registry, its own resolver, and volumes without a class",
    [...FORMS.node, { image: { repository: "registry.example:5000/capstan", pullSecrets: ["a", { name: "b" }] }, dnsConfig: { searches: ["lan"] }, storage: { className: "-" } }],
    [/- name: "a" - name: "b"/, /dnsConfig/, /storageClassName: ""/],
    /map\[/,
  ],
  [
    "an API with token and TLS, and a CA file",
    [...FORMS.node, "monitoring.yaml", { secrets: { apiTls: "a", apiToken: "b" }, files: { "ca.pem": "" }, config: { ca_file: "ca.pem" } }],
    [/ca_file = "ca.pem" \[api]/, /require_token = true/, /"api\/token".*path: api\/token/, /"api\/tls.key".*path: api\/tls.key/, /credentials: \{"key":"token","name":"b"}/],
    /port: api|api\/ca.crt/,
  ],
  [
    "an API behind its Service and an ingress",
    [...FORMS.node, "monitoring.yaml", { name: "a", api: { from: ANYONE }, config: { api: { allowed_hosts: ["api.example"] } } }],
    [/allowed_hosts = \["api.example", "a", "a.b", "a.b.svc", "a.b.svc.cluster.local", "a-pods", .*"a-0.a-pods.b.svc"/],
    /authorization/,
    "--namespace=b",
  ],
];

/**
 * @param {Helm} helm
 * @param {Report} report
 */
export async function checkTemplates(helm, report) {
  report.section(`templates, with helm ${(await helm.run(["version", "--short"])).trim()}`);
  for (const [form, values] of Object.entries(FORMS)) {
    const linted = await helm.run(["lint", "--strict", CHART], values).catch(messageOf);
    // Lint passes values that the templates refuse.
    const kinds = [...(await helm.template(values)).matchAll(/^kind: (.*)/gm)].map(([, kind]) => kind);
    report.check(`${form} passes helm lint --strict`, linted.includes(" 0 chart(s) failed") && kinds.includes("StatefulSet"), `${linted.trim().split("\n").at(-1)}; ${kinds.join(" ")}`);
  }

  const missed = [];
  for (const [form, mistake, words] of MISTAKES) {
    const said = await helm.template([...FORMS[form], mistake]).then(() => "", (error) => messageOf(error).split("Error: ").at(-1) ?? "");
    if (!said.includes(words)) missed.push(JSON.stringify(mistake));
  }
  report.check("mistakes are refused with cause or remedy", missed.length === 0, `${MISTAKES.length - missed.length} of ${MISTAKES.length}${examples(missed)}`);

  for (const [cluster, values, wanted, unwanted, ...options] of CLUSTERS) {
    const rendered = (await helm.template(values, ...options).catch(messageOf)).replace(/\s+/g, " ");
    const faults = [...wanted.filter((one) => !one.test(rendered)).map((one) => `lacks ${one}`), ...(unwanted.exec(rendered) ?? [])];
    report.check(`renders for ${cluster}`, rendered.includes("kind: StatefulSet") && faults.length === 0, faults.join(", ") || "as expected");
  }

  // The UDP port is a router's, which forwards it to the NodePort.
  const p2p = { tcp_port: 13001, external_tcp_port: 31001, external_udp_port: 12001, external_address: "203.0.113.7" };
  const outer = await helm.template([...FORMS.node, { config: { p2p } }]).catch(messageOf);
  const nodePorts = [...outer.matchAll(/port: (\d+), targetPort: \S+ nodePort: (\d+)/g)].map(([, inside, outside]) => `${outside} to ${inside}`).join(", ");
  report.check("an external port becomes the NodePort, if it can be one", nodePorts === "31001 to 13001, 30012 to 30012", nodePorts);

  const group = (await helm.template(FORMS.standby)).replace(/\s+/g, " ");
  const isAlone = /key: app.kubernetes.io\/instance operator: NotIn values: - capstan matchLabels: capstan\/operator: \S+ topologyKey: kubernetes.io\/os/.test(group);
  report.check("a group bears no pod of its operator from another release", isAlone, "by its anti-affinity");
  await checkScaling(helm, report);
  await checkRules(helm, report);
}

/**
 * A change of the pods' template restarts the active pod, perhaps before it has a spare.
 * @param {Helm} helm
 * @param {Report} report
 */
async function checkScaling(helm, report) {
  /** @type {number} */
  const most = JSON.parse(readFileSync(path.join(CHART, "values.schema.json"), "utf8")).properties.standby.properties.pods.maximum;
  const render = (/** @type {number} */ pods) => helm.template([...FORMS.standby, { standby: { pods } }]);
  const [one, all] = await Promise.all([1, most].map(render));
  const setOf = (/** @type {string} */ rendered) => rendered.split(/^---$/m).find((text) => text.includes("kind: StatefulSet"));
  const isSame = setOf(one)?.replace("replicas: 1", `replicas: ${most}`) === setOf(all);
  report.check("a group gets more pods without a restart, and the last has its name", isSame && all.includes(`"capstan-${most - 1}.capstan-pods"`), `from 1 to ${most}`);
}

/**
 * @param {Helm} helm
 * @param {Report} report
 */
async function checkRules(helm, report) {
  const rendered = await helm.template([...FORMS.standby, "monitoring.yaml", { standby: { pods: 2 } }], "--namespace", "ssv");
  const documents = rendered.split(/^---$/m).filter((text) => text.includes("kind: PrometheusRule"));
  const [pods, all] = documents.map((text) => helm.write(text.split(/^spec:\n/m)[1]));
  const promtool = (/** @type {string} */ file) => outputOf(path.join(repository, "scripts/promtool"), ["test", "rules", file]).catch(messageOf);

  const tests = readFileSync(path.join(repository, "deploy/tests/alerts.yml"), "utf8");
  const said = await promtool(helm.write(tests.replace("../alerts.yml", all)));
  report.check("the rendered rules pass the tests of alerts.yml", tests.includes("../alerts.yml") && !said.includes("ended with"), `${readFileSync(all, "utf8").match(/alert: /g)?.length} rules, ${said.trim().split(/\s+/).at(-1)}`);

  const linked = await helm.template([...FORMS.standby, "monitoring.yaml", { monitoring: { manualUrl: "https://wiki.example.org/capstan" } }]);
  const links = linked.split("https://wiki.example.org/capstan").length - 1;
  report.check("every alert links to the manual at monitoring.manualUrl", links === linked.match(/- alert: /g)?.length && !linked.includes("file:///"), `${links} links`);

  const job = /targetLabel: job, replacement: "(.*?)"/.exec(rendered)?.[1];
  const up = (/** @type {number} */ pod, /** @type {string} */ values) => ({ series: `up{job="${job}",instance="${pod}"}`, values });
  const firing = (/** @type {string} */ time, /** @type {string[]} */ alerts) => ({
    expr: 'count by (alertname) (ALERTS{alertstate="firing"})',
    eval_time: time,
    exp_samples: alerts.map((name) => ({ labels: `{alertname="${name}"}`, value: 1 })),
  });
  const test = {
    interval: "1m",
    input_series: [up(0, "1+0x19 0+0x9 stale"), up(1, "1+0x9 stale")],
    promql_expr_test: [firing("9m", []), firing("15m", ["CapstanPodMissing"]), firing("25m", ["CapstanDown", "CapstanPodMissing"]), firing("40m", ["CapstanPodMissing"])],
  };
  const missing = await promtool(helm.write({ rule_files: [pods, all], tests: [test] }));
  report.check("under the monitor's job, a pod that is down or missing raises an alert", !missing.includes("ended with"), `job ${job}, ${missing.trim()}`.replace(/\s+/g, " "));
}
