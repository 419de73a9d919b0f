// The three commands that tell an operator beforehand how a start would go.
import { readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { capture } from "../../lib/command.mjs";
import { adapt } from "../../lib/pages.mjs";
/** @import { Network } from "../../network/network.mjs" */

/** @typedef {{ source: string, digest: string }} Source */

/**
 * How a command ended, whether it finds the shares in order, and what it says of them.
 * @typedef {{ code: number | string | null, isContent: boolean, text: string }} Said
 */

/** @typedef {{ checks: { grade: string, what: string, detail: string }[] }} Checks */

/** An epoch, and the start before it. */
const PATIENCE_MILLIS = 180_000;

/**
 * An operator's configuration with an empty data directory and a checkpoint, beside its own. Returns the file.
 * @param {Network} net
 * @param {number} operator
 * @param {string} name
 * @param {Source} checkpoint
 * @param {number} [place] whose ports it has
 */
export function configure({ layout }, operator, name, { source, digest }, place = operator) {
  const file = path.join(layout.operatorDir(operator), `${name}.toml`);
  const [held, free] = [layout.ports(operator), layout.ports(place)];
  const ports = Object.fromEntries(["tcp", "udp", "api"].map((kind) => [`port = ${held[kind]}`, `port = ${free[kind]}`]));
  const own = adapt(readFileSync(layout.configFile(operator), "utf8"), { 'data_dir = "data"': `data_dir = "${name}"`, ...ports });
  writeFileSync(file, `${own}\n[checkpoint]\nsources = ["${source}"]\ndigest = "${digest}"\n`);
  return file;
}

/**
 * @param {Network} net
 * @param {string} config
 * @returns {Promise<Said>}
 */
export async function runCheck({ program }, config) {
  const { code, stdout, stderr } = await capture(program, ["run", "--config", config, "--check"]);
  return { code, isContent: code === 0, text: (stdout + stderr).split("\n").filter((line) => line.includes("would sign")).join("; ") || stdout + stderr };
}

/**
 * Other checks are left aside: they also judge the machine and its speed.
 * @param {Network} net
 * @param {string[]} args
 * @returns {Promise<Said>}
 */
async function graded({ program }, args) {
  const { code, stdout, stderr } = await capture(program, [...args, "--json"], { timeoutMillis: PATIENCE_MILLIS });
  /** @type {Partial<Checks>} */
  const { checks = [] } = JSON.parse(stdout || "{}");
  const shares = checks.find(({ what }) => what === "shares");
  return { code, isContent: shares?.grade === "ok", text: shares ? `${shares.grade}: ${shares.detail}` : stdout + stderr };
}

/**
 * @param {Network} net
 * @param {string} config
 */
export const doctor = (net, config) => graded(net, ["doctor", "--config", config]);

/**
 * One epoch beside `operator`, on the ports of `place`, an operator that the plan lacks.
 * @param {Network} net
 * @param {number} operator
 * @param {number} place
 * @param {Source} checkpoint
 */
export function trial(net, operator, place, { source, digest }) {
  const { layout } = net;
  const { tcp, udp, api } = layout.ports(place);
  const flags = {
    ...{ operator, "data-dir": layout.operatorDir(place), epochs: 1, checkpoint: source, "checkpoint-digest": digest, "beacon-url": layout.beaconUrl },
    ...{ "p2p-listen": "127.0.0.1", "p2p-tcp-port": tcp, "p2p-udp-port": udp, "api-port": api },
  };
  return graded(net, ["trial", layout.configFile(operator), "--no-block", ...Object.entries(flags).flatMap(([flag, value]) => [`--${flag}`, String(value)])]);
}
