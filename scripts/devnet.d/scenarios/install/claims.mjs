// What must hold of an installed node, whether it comes from the package or from the image.
import { readFileSync, renameSync, writeFileSync } from "node:fs";
import path from "node:path";
import { NEWCOMER } from "../../judge/installed.mjs";
import { repository } from "../../lib/layout.mjs";
import { adapt } from "../../lib/pages.mjs";
import { waitFor } from "../../lib/wait.mjs";
import { run } from "../../network/debian/machine.mjs";
/** @import { Network } from "../../network/network.mjs" */

/**
 * An installed node. `config` and `data` are its folders on this machine; `capstan` runs a command on it.
 * @typedef {object} Installed
 * @property {string} config
 * @property {string} data
 * @property {(...args: string[]) => Promise<string>} capstan
 * @property {() => unknown} start
 */

const RELEASED = path.join(repository, "node/interfaces/capstan/tests/released/data/7183740.tar.xz");

/**
 * Starts an installation with empty folders on the files of an earlier release. Their execution chain is gone, so the node gets no client for it.
 * @param {Network} net
 * @param {Installed} node
 */
export async function claimUpgrade({ layout, report }, node) {
  await run("tar", "-xf", RELEASED, "-C", node.config, "--transform", String.raw`s|^released/\(operator-1/\)\?|./|`, "--no-overwrite-dir");
  await run("cp", "--recursive", `${node.config}/data/.`, node.data);
  renameSync(path.join(node.config, "network.key"), path.join(node.data, "network.key"));
  for (const folder of [node.config, node.data]) await run("chown", "--recursive", "--reference", node.data, folder);
  const file = path.join(node.config, "capstan.toml");
  const { execution, tcp, udp, api } = layout.ports(NEWCOMER);
  const ports = { ":19611": `:${execution}`, ":19621": `:${layout.beaconPort}`, " 19631": ` ${tcp}`, " 19641": ` ${udp}`, " 19651": ` ${api}` };
  writeFileSync(file, adapt(readFileSync(file, "utf8"), { ...ports, "../../": "", '"data"': '"/var/lib/capstan"' }));

  const history = () => node.capstan("history", "show");
  const before = await history();
  await node.start();
  const block = await waitFor("registry of the release", async () => JSON.parse(await node.capstan("status", "--json")).registry.block);
  await node.capstan("drain");
  report.check("it starts on an earlier release's data and keeps the history", before === (await history()), `registry at block ${block}, ${before.split("\n").at(-1)}`);
}
