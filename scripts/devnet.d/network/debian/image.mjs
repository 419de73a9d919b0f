// An image without a container engine: its files as a read-only root in namespaces.
import { mkdirSync, readFileSync } from "node:fs";
import path from "node:path";
import { run } from "./machine.mjs";

/** @typedef {{ User: string, WorkingDir: string, Env: string[], Entrypoint: string[], Cmd: string[], Healthcheck: { Test: string[] } }} Declared */

/**
 * Unpacks its files into `root` in the folder.
 * @param {string} archive
 * @param {string} folder
 * @returns {Promise<Declared>}
 */
export async function unpack(archive, folder) {
  const read = (/** @type {string} */ name) => JSON.parse(readFileSync(path.join(folder, name), "utf8"));
  mkdirSync(path.join(folder, "root/proc"), { recursive: true });
  await run("tar", "-xf", archive, "-C", folder);
  const [{ Config, Layers }] = read("manifest.json");
  for (const layer of Layers) await run("tar", "--numeric-owner", "-xf", path.join(folder, layer), "-C", path.join(folder, "root"));
  return read(Config).config;
}

/**
 * The arguments of `unshare` that come before a command in the image.
 * @param {string} folder
 * @param {Pick<Declared, "User" | "WorkingDir" | "Env">} settings
 * @param {Record<string, string>} mounts folders of this machine, by their place in the image
 */
export function entering(folder, { User, WorkingDir, Env }, mounts) {
  const [user, group] = User.split(":");
  for (const place of Object.keys(mounts)) mkdirSync(path.join(folder, "root", place), { recursive: true });
  const binds = Object.entries(mounts).map(([place, source]) => `mount --bind '${source}' root${place}`);
  const script = ['cd "$0"', "mount -o bind,ro root root", "mount -t proc proc root/proc", "mount -t tmpfs tmp root/tmp", ...binds, 'exec "$@"'].join("\n");
  return ["--mount", "--pid", "--kill-child", "sh", "-ec", script, folder, "env", "-i", ...Env, "unshare", "--root=root", `--wd=${WorkingDir}`, `--setuid=${user}`, `--setgid=${group}`];
}
