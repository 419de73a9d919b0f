// deploy/eth-docker and deploy/ssv-stack, set up and started as INSTALLERS.md says. The installers' own files are stand-ins from the
// folders beside this file, unless CAPSTAN_ETH_DOCKER and CAPSTAN_SSV_STACK name checkouts. Their other services stay off.
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { MOVER, bootnode } from "../../judge/installed.mjs";
import { repository } from "../../lib/layout.mjs";
import { adapt } from "../../lib/pages.mjs";
import { CLIENTS, Installation, nodeLimits, printed } from "./installation.mjs";
/** @import { Network } from "../../network/network.mjs" */
/** @import { Machine } from "./machine.mjs" */

const PAGE = "INSTALLERS.md";
const SERVICE = "ssv-node";
const DOCTOR = `docker compose run --rm ${SERVICE} doctor`;

/**
 * Copies the installer's files and ours into the node's folder, which has the installer's name.
 * @param {Network} net
 * @param {Installation} node
 * @param {{ variable: string, files: string[] }} input
 */
function copyFiles({ report }, node, { variable, files }) {
  const checkout = process.env[variable];
  if (!checkout) report.note(`with stand-ins for the files of ${node.folder}, whose checkout ${variable} names`);
  for (const name of files) cpSync(path.join(checkout || path.join(import.meta.dirname, node.folder), name), node.path(name));
  cpSync(path.join(repository, "deploy", node.folder), node.path("."), { recursive: true });
}

/**
 * Sets variables where the file has them, since later lines may use them, and otherwise at its end.
 * @param {string} file
 * @param {Record<string, string>} variables
 */
function withVariables(file, variables) {
  let text = readFileSync(file, "utf8");
  for (const [name, value] of Object.entries(variables)) {
    const line = new RegExp(`^${name}=.*`, "m");
    text = line.test(text) ? text.replace(line, `${name}=${value}`) : `${text}\n${name}=${value}\n`;
  }
  return text;
}

/**
 * Writes custom.yml: what only a local network needs, and a Prometheus in the node's network.
 * @param {Network} net
 * @param {Installation} node
 * @param {{ keys: string, mounted: string, network: string }} input the folder of the keys, its place in the container, and the network's name
 */
function writeCustomFile(net, node, { keys, mounted, network }) {
  cpSync(net.layout.networkFile, node.path(`${keys}/network.toml`));
  const scrapes = [{ job_name: "capstan", static_configs: [{ targets: [`${SERVICE}:15000`] }] }];
  writeFileSync(node.path("neighbour.yml"), JSON.stringify({ global: { scrape_interval: "3s" }, scrape_configs: scrapes }));
  const environment = { CAPSTAN__NETWORK__NAME: "", CAPSTAN__NETWORK__FILE: `${mounted}/network.toml`, CAPSTAN__P2P__BOOTNODES: bootnode(net) };
  const neighbour = {
    image: "localhost/prometheus",
    pull_policy: "never",
    command: ["--config.file=/neighbour.yml", "--storage.tsdb.path=/prometheus"],
    volumes: ["./neighbour.yml:/neighbour.yml:ro"],
    ports: ["127.0.0.1:9090:9090"],
    networks: [network],
  };
  const services = { [SERVICE]: { environment, ulimits: nodeLimits() }, neighbour };
  writeFileSync(node.path("custom.yml"), JSON.stringify({ services }));
}

/**
 * Turns off, in off.yml, the services whose images are not on the machine.
 * @param {Installation} node
 */
async function turnOffOthers(node) {
  writeFileSync(node.path("off.yml"), "services: {}\n");
  /** @type {{ services: Record<string, { image: string }> }} */
  const { services } = JSON.parse(await node.shell("docker compose config --format json"));
  const others = Object.keys(services).filter((name) => !services[name].image.startsWith("localhost/"));
  const lines = others.map((name) => `  ${name}: { profiles: [absent] }\n`);
  writeFileSync(node.path("off.yml"), `services:\n  ${SERVICE}:\n    depends_on: !reset {}\n${lines.join("")}`);
}

/**
 * @param {Network} net
 * @param {Installation} node
 * @param {string} commands which end with the doctor
 */
async function claimDoctor({ report }, node, commands) {
  const said = await node.shell(commands);
  const hasClients = Object.values(CLIENTS).every((address) => said.includes(address));
  const others = said.match(/^(WARNING|FAILED).*/gm) ?? [];
  const measured = [`${said.match(/^ok/gm)?.length} ok`, ...others].join("; ").replace(/ +/g, " ");
  report.check("before the start the doctor finds both clients, and nothing fails", hasClients && !said.includes("FAILED"), measured);
}

/**
 * @param {Machine} machine
 * @param {Pick<Installation, "folder" | "user" | "keyFiles">} input
 */
function installation(machine, input) {
  const stop = printed(PAGE, "Stopping the container", "compose stop");
  return new Installation(machine, { ...input, service: SERVICE, stop, drain: "drain", resume: `docker compose up -d --force-recreate ${SERVICE}` });
}

/**
 * @param {Network} net
 * @param {Machine} machine
 */
export async function startEthDocker(net, machine) {
  const keyFiles = { key: "ssv-config/encrypted_private_key.json", password: "ssv-config/password.pass" };
  const node = installation(machine, { folder: "eth-docker", user: 12_000, keyFiles });
  copyFiles(net, node, { variable: "CAPSTAN_ETH_DOCKER", files: ["default.env", "ssv.yml", "ssv-config/config.yaml.sample"] });
  const variables = {
    CORE_FILES: "ssv.yml",
    CUSTOM_FILES: "capstan.yml:custom.yml:off.yml",
    CL_NODE: `http://${CLIENTS.beacon}`,
    EL_RPC_NODE: `http://${CLIENTS.execution}`,
    // Podman takes a tag only for journald, which the machine does not have.
    LOG_TAG: "",
  };
  writeFileSync(node.path(".env"), withVariables(node.path("default.env"), variables));
  writeCustomFile(net, node, { keys: "ssv-config", mounted: "/config", network: "default" });
  cpSync(node.path("ssv-config/config.yaml.sample"), node.path("ssv-config/config.yaml"));
  node.giveKeyOf(net, MOVER);
  await turnOffOthers(node);
  await claimDoctor(net, node, printed(PAGE, "eth-docker", DOCTOR));
  // What `./ethd up` comes to.
  await node.shell("docker compose up -d --remove-orphans");
  return node;
}

/**
 * @param {Network} net
 * @param {Machine} machine
 */
export async function startSsvStack(net, machine) {
  const keyFiles = { key: "ssv-node-data/private_key", password: "ssv-node-data/password" };
  const node = installation(machine, { folder: "ssv-stack", user: 0, keyFiles });
  copyFiles(net, node, { variable: "CAPSTAN_SSV_STACK", files: ["ssv.example.env", "docker-compose.yaml"] });
  const files = "docker-compose.yaml:docker-compose.override.yaml:custom.yml:off.yml";
  const variables = { COMPOSE_FILE: files, BEACON_NODE_ADDR: `http://${CLIENTS.beacon}`, ETH_1_ADDR: `ws://${CLIENTS.execution}` };
  writeFileSync(node.path("ssv.env"), withVariables(node.path("ssv.example.env"), variables));
  writeCustomFile(net, node, { keys: "ssv-node-data", mounted: "/data", network: "local-docker" });
  node.giveKeyOf(net, MOVER);
  await node.shell(adapt(printed(PAGE, "ssv-stack", DOCTOR), { [DOCTOR]: "" }));
  await turnOffOthers(node);
  await claimDoctor(net, node, DOCTOR);
  await node.shell("docker compose up -d");
  return node;
}

/**
 * @param {Network} net
 * @param {Installation} node
 */
export async function useInstaller({ report }, node) {
  const status = `docker compose exec ${SERVICE} capstan status`;
  const answers = {
    "in its container": await node.shell(status),
    "in another, by name": await node.shell(`docker compose run --rm ${SERVICE} status --api-url http://${SERVICE}:16000`),
  };
  for (const [where, said] of Object.entries(answers)) report.check(`capstan status finds it ready ${where}`, said.startsWith("ready"), said.split("\n")[0]);
  /** @type {{ ready: boolean }} */
  const { ready } = await node.machine.request("http://127.0.0.1:16000/v1/status");
  report.check("its API answers on the machine", ready, `ready: ${ready}`);
}
