// deploy/compose, set up and started as INSTALL.md says.
import { cpSync, readFileSync, readdirSync, writeFileSync } from "node:fs";
import path from "node:path";
import { MOVER, bootnode, claimHealthy } from "../../judge/installed.mjs";
import { repository } from "../../lib/layout.mjs";
import { adapt } from "../../lib/pages.mjs";
import { CLIENTS, Installation, nodeLimits, printed } from "./installation.mjs";
/** @import { Network } from "../../network/network.mjs" */
/** @import { Machine } from "./machine.mjs" */

const DEPLOY = path.join(repository, "deploy");

/** @param {string} word */
const command = (word) => printed("INSTALL.md", "Running the image with Compose", word);

/**
 * Not the whole folder: people keep their keys there.
 * @param {Installation} node
 */
function copyFiles(node) {
  const files = readdirSync(path.join(DEPLOY, "compose")).filter((name) => /^[\w-]+\.ya?ml$/.test(name));
  for (const name of files) cpSync(path.join(DEPLOY, "compose", name), node.path(name));
  cpSync(path.join(DEPLOY, "alerts.yml"), node.path("../alerts.yml"));
  const services = {
    node: { ulimits: nodeLimits() },
    prometheus: { image: "localhost/prometheus", pull_policy: "never" },
    alertmanager: { image: "localhost/alertmanager", pull_policy: "never" },
    // Debian has no Grafana.
    grafana: { profiles: ["absent"] },
  };
  writeFileSync(node.path("compose.override.yaml"), JSON.stringify({ services }));
}

/**
 * @param {Network} net
 * @param {Machine} machine
 */
export async function startCompose(net, machine) {
  const keyFiles = { key: "config/operator.json", password: "config/operator.pass" };
  const node = new Installation(machine, { folder: "deploy/compose", service: "node", user: 10_001, keyFiles, stop: command("compose stop"), drain: "drain --config capstan.toml", resume: "rm config/halted" });
  copyFiles(node);
  const init = "docker compose run --rm node init";
  const local = `--network network.toml --beacon-url http://${CLIENTS.beacon} --execution-url http://${CLIENTS.execution}`;
  cpSync(net.layout.networkFile, node.path("network.toml"));
  await node.shell(adapt(command(init), { [init]: `install -o ${node.user} network.toml config\n${init} ${local}` }));

  // A key that has validators, and a local network's bootnode.
  node.giveKeyOf(net, MOVER);
  const file = node.path("config/capstan.toml");
  writeFileSync(file, adapt(readFileSync(file, "utf8"), { "[p2p]": `[p2p]\nbootnodes = [${bootnode(net)}]` }));
  await node.shell(command("up -d").split("\n")[0]);
  return node;
}

/**
 * @param {Network} net
 * @param {Installation} node
 */
export async function useCompose(net, node) {
  const { report } = net;
  const [, doctor, backup] = command("up -d").split("\n");
  claimHealthy(net, await node.shell(doctor));
  await node.shell(backup);
  const files = await node.shell("tar -tf config/backup.tar");
  report.check("its backup appears in config/", files.includes("history"), files.replaceAll("\n", ", "));

  /** @type {{ data: { groups: { rules: { name: string, health: string }[] }[] } }} */
  const { data } = await node.machine.request("http://127.0.0.1:9090/api/v1/rules");
  const rules = data.groups.flatMap((group) => group.rules);
  const failed = rules.filter(({ health }) => health === "err").map(({ name }) => name);
  report.check("Prometheus has the alert rules", rules.some(({ name }) => name === "CapstanDown") && failed.length === 0, `${rules.length} rules, ${failed.length} fail ${failed.join(" ")}`.trim());

  /** @type {{ data: { activeAlertmanagers: { url: string }[] } }} */
  const { data: known } = await node.machine.request("http://127.0.0.1:9090/api/v1/alertmanagers");
  /** @type {{ name: string }[]} */
  const receivers = await node.machine.request(new URL("receivers", known.activeAlertmanagers[0].url).href);
  const names = receivers.map(({ name }) => name).sort().join(", ");
  report.check("Alertmanager runs where Prometheus sends to", names === "page, ticket", `receivers ${names}`);
}
