// The image without a container engine: its files as a read-only root in namespaces, with the user, variables and commands that it declares.
import { cpSync, mkdirSync, readFileSync, rmSync } from "node:fs";
import path from "node:path";
import { claimAtWork, claimHealthy, claimUpgrade } from "./claims.mjs";
import { run } from "./machine.mjs";
/** @import { Network } from "../../network/network.mjs" */

/** @typedef {{ User: string, WorkingDir: string, Env: string[], Entrypoint: string[], Cmd: string[], Healthcheck: { Test: string[] } }} Declared */

const NAME = "operator-image";
/** What compose.yaml mounts. Its arguments are the image's folder and a command. */
const MOUNT = `cd "$0"
mount -o bind,ro root root
mount -t proc proc root/proc
mount -t tmpfs tmp root/tmp
mount --bind config root/etc/capstan
mount --bind data root/var/lib/capstan
exec "$@"`;

/**
 * @param {string} archive
 * @param {string} folder
 * @returns {Promise<Declared>}
 */
async function unpack(archive, folder) {
  const read = (/** @type {string} */ name) => JSON.parse(readFileSync(path.join(folder, name), "utf8"));
  mkdirSync(path.join(folder, "root/proc"), { recursive: true });
  await run("tar", "-xf", archive, "-C", folder);
  const [{ Config, Layers }] = read("manifest.json");
  for (const layer of Layers) await run("tar", "--numeric-owner", "-xf", path.join(folder, layer), "-C", path.join(folder, "root"));
  return read(Config).config;
}

/**
 * @param {Network} net
 * @param {string} archive
 * @param {string} backups a folder with the mover's `move.tar` and `operator.pass`
 */
export async function runImage(net, archive, backups) {
  const { layout, processes, report } = net;
  report.section("the image");
  const folder = layout.path("install", "image");
  const { User, WorkingDir, Env, Entrypoint, Cmd, Healthcheck } = await unpack(archive, folder);
  const [user, group] = User.split(":");
  const namespaces = ["--mount", "--pid", "--kill-child", "sh", "-ec", MOUNT, folder];
  const enter = [...namespaces, "env", "-i", ...Env, "unshare", "--root=root", `--wd=${WorkingDir}`, `--setuid=${user}`, `--setgid=${group}`];
  const node = {
    config: path.join(folder, "config"),
    data: path.join(folder, "data"),
    capstan: (/** @type {string[]} */ ...args) => run("unshare", ...enter, ...Entrypoint, ...args, "--config", "capstan.toml"),
    async start() {
      await processes.stop(NAME);
      processes.start(NAME, { command: "unshare", args: [...enter, ...Entrypoint, ...Cmd], cwd: folder });
    },
  };
  const health = () => run("unshare", ...enter, ...Healthcheck.Test.slice(1)).then(() => "healthy", () => "unhealthy");
  // A new volume begins as a copy of the image's folder, with its owner.
  const empty = (/** @type {string} */ volume) => {
    rmSync(volume, { recursive: true, force: true });
    return run("cp", "--archive", path.join(folder, "root/var/lib/capstan"), volume);
  };

  await Promise.all([node.config, node.data].map(empty));
  await claimUpgrade(net, node);
  await Promise.all([node.config, node.data].map(empty));
  for (const name of ["move.tar", "operator.pass"]) cpSync(path.join(backups, name), path.join(node.config, name));
  await run("chown", "--recursive", User, node.config);
  await node.capstan("restore", "move.tar");
  await node.start();
  await claimAtWork(net, `it works from the package's backup, as user ${user}`);
  claimHealthy(net, await node.capstan("doctor"));
  await node.capstan("backup", "--out", "backup.tar");
  const states = [await health(), await node.capstan("drain"), await health()];
  report.check("it is healthy until a second container drains it", states[0] === "healthy" && states[2] === "unhealthy", states.join(", "));
  await empty(node.data);
  await node.capstan("restore", "backup.tar");
  await node.start();
  await claimAtWork(net, "it works from its own backup in a new volume");
  await node.capstan("drain");
}
