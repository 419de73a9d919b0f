// The scenario `newcomer`: the quick start in a fresh Debian until the new operator attests, and one operator in the image as eth-docker would run it.
import { cpSync, mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import { MOVER, NEWCOMER, bootnode, claimAtWork, followQuickStart } from "../../judge/installed.mjs";
import { composeCommand } from "../../lib/compose.mjs";
import { range, repository } from "../../lib/layout.mjs";
import { CLUSTER } from "../../lib/plans.mjs";
import { waitFor } from "../../lib/wait.mjs";
import { entering, unpack } from "../../network/debian/image.mjs";
import { Machine, needsContainers, run } from "../../network/debian/machine.mjs";
import { assignValidators } from "../../network/setup/validators.mjs";
/** @import { Plan } from "../../lib/types.mjs" */
/** @import { Network } from "../../network/network.mjs" */

/** @typedef {{ user: string, entrypoint?: string[] | null, command: string[], environment: Record<string, string>, volumes: { type: string, source: string, target: string }[] }} Service */

/** Nobody signs for these until they are assigned to the newcomer. */
const ASSIGNED = range({ first: 16, last: 39 });
const OWNER = 6;

/** @satisfies {Plan} */
export const NEWCOMER_PLAN = { ...CLUSTER, name: "newcomer", helper: { first: 40, last: 255 }, clusters: [{ account: 7, operators: [1, 2, 3, 4], first: 0, last: 15 }], forks: { fulu: 0 }, isTimed: false };

export function needsNewcomer() {
  needsContainers();
  composeCommand();
}

/**
 * Makes the machine and the packages before the chain needs the processor.
 * @param {Network} net
 */
export async function beforeNewcomer(net) {
  rmSync(net.layout.path("install"), { recursive: true, force: true });
  mkdirSync(net.layout.path("install"), { mode: 0o700 });
  const machine = new Machine(net);
  await machine.create();
  await run(path.join(repository, "scripts/package"), "--binary", net.program, "--out", machine.path("."), "deb", "image");
}

/**
 * Lays out eth-docker's directory for the mover, and returns the service as Compose renders it.
 * @param {Network} net
 * @param {string} folder
 * @returns {Promise<Service>}
 */
async function render(net, folder) {
  const { layout } = net;
  const { tcp, udp, api, dkg } = layout.ports(MOVER);
  const at = (/** @type {string} */ name) => path.join(folder, name);
  cpSync(path.join(repository, "deploy/eth-docker"), folder, { recursive: true });
  cpSync(path.join(layout.operatorDir(MOVER), "operator.json"), at("ssv-config/encrypted_private_key.json"));
  cpSync(path.join(layout.operatorDir(MOVER), "operator.pass"), at("ssv-config/password.pass"));
  cpSync(layout.networkFile, at("ssv-config/network.toml"));
  await run("chown", "12000:12000", at("ssv-config/encrypted_private_key.json"), at("ssv-config/password.pass"));
  const variables = { COMPOSE_FILE: "ssv.yml:capstan.yml:custom.yml", NETWORK: "", CL_NODE: layout.beaconUrl, EL_RPC_NODE: layout.executionUrl, SSV_P2P_PORT: tcp, SSV_P2P_PORT_UDP: udp, EPBS_BUILD_FACTOR: "always" };
  writeFileSync(at(".env"), Object.entries(variables).map(([name, value]) => `${name}=${value}\n`).join(""));
  // The old node's service, as far as Capstan must undo it.
  const old = { image: "old-node", entrypoint: ["/bin/sh", "-c"], command: ["exit 1"], environment: ["CONFIG_PATH=/config/config.yaml"], volumes: ["./old-data:/tmp"] };
  writeFileSync(at("ssv.yml"), JSON.stringify({ services: { "ssv-node": old } }));
  // What only a local network needs.
  const environment = {
    CAPSTAN__NETWORK__FILE: "/config/network.toml",
    CAPSTAN__P2P__BOOTNODES: bootnode(net),
    CAPSTAN__P2P__LISTEN: "127.0.0.1",
    CAPSTAN__METRICS__LISTEN: "127.0.0.1",
    CAPSTAN__METRICS__PORT: String(dkg),
    CAPSTAN__API__LISTEN: "127.0.0.1",
    CAPSTAN__API__PORT: String(api),
  };
  writeFileSync(at("custom.yml"), JSON.stringify({ services: { "ssv-node": { environment } } }));
  return JSON.parse(await run("env", "--chdir", folder, ...composeCommand(), "config", "--format", "json")).services["ssv-node"];
}

/**
 * @param {Network} net
 * @param {string} archive
 */
async function runInEthDocker(net, archive) {
  const { layout, processes, report } = net;
  report.section("the image, as capstan.yml runs it");
  const [folder, volume] = ["image", "volume"].map((name) => layout.path("install", name));
  const [image, service] = [await unpack(archive, folder), await render(net, layout.path("install", "eth-docker"))];
  const isTakenOver = !service.entrypoint && !("CONFIG_PATH" in service.environment) && !service.volumes.some(({ target }) => target === "/tmp");
  report.check("nothing is left of the old node's service", isTakenOver, JSON.stringify(service.command));
  // A new volume begins as a copy of the image's folder, with its owner and mode.
  await run("cp", "--archive", path.join(folder, "root/var/lib/capstan"), volume);
  const mounts = Object.fromEntries(service.volumes.map(({ type, source, target }) => [target, type === "volume" ? volume : source]));
  const Env = [...image.Env, ...Object.entries(service.environment).map(([name, value]) => `${name}=${value}`)];
  const enter = entering(folder, { User: service.user, WorkingDir: image.WorkingDir, Env }, mounts);
  const isHealthy = () => run("unshare", ...enter, ...image.Healthcheck.Test.slice(1)).then(() => true, () => false);

  await net.stopOperator(MOVER);
  const wasHealthy = await isHealthy();
  processes.start("operator-image", { command: "unshare", args: [...enter, ...image.Entrypoint, ...service.command], cwd: folder });
  try {
    await waitFor("healthy container", isHealthy, { deadlineMillis: 40 * net.slotMillis, everyMillis: 1_000 });
    const user = await run("stat", "--format=%u", path.join(volume, "history.redb"));
    report.check("it turns healthy as user 12000, without a configuration file", !wasHealthy && user === "12000", `its database belongs to ${user}`);
    await claimAtWork(net, "it attests");
  } finally {
    // The change of user undoes --kill-child, so the node would outlive the network.
    await run("unshare", ...enter, ...image.Entrypoint, "drain");
  }
}

/** @param {Network} net */
export async function runNewcomer(net) {
  const machine = new Machine(net);
  await machine.boot();
  await followQuickStart(net, machine);
  await assignValidators(net.layout, net.capstan, { account: OWNER, address: net.state.accounts[OWNER], indices: ASSIGNED, operators: [1, 2, 4, NEWCOMER] });
  await net.reachEndOf(net.epoch + 1);
  await claimAtWork(net, "the newcomer attests", (validator) => ASSIGNED.includes(validator));
  await runInEthDocker(net, machine.path(readdirSync(machine.path(".")).find((name) => name.endsWith("-image.tar")) ?? "no image"));
}
