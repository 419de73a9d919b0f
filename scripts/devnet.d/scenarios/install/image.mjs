// The image without a container engine: its files as a read-only root in namespaces, with the user, variables and commands that it declares.
import { cpSync, rmSync } from "node:fs";
import path from "node:path";
import { claimAtWork, claimHealthy } from "../../judge/installed.mjs";
import { claimUpgrade } from "./claims.mjs";
import { entering, unpack } from "../../network/debian/image.mjs";
import { run } from "../../network/debian/machine.mjs";
/** @import { Network } from "../../network/network.mjs" */

const NAME = "operator-image";

/**
 * @param {Network} net
 * @param {string} archive
 * @param {string} backups a folder with the mover's `move.tar` and `operator.pass`
 */
export async function runImage(net, archive, backups) {
  const { layout, processes, report } = net;
  report.section("the image");
  const folder = layout.path("install", "image");
  const declared = await unpack(archive, folder);
  const { User, Entrypoint, Cmd, Healthcheck } = declared;
  const [user] = User.split(":");
  // What compose.yaml mounts.
  const enter = entering(folder, declared, { "/etc/capstan": path.join(folder, "config"), "/var/lib/capstan": path.join(folder, "data") });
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
