// An etcd of three members that asks its clients for certificates.
import { mkdirSync, rmSync } from "node:fs";
import path from "node:path";
import { outputOf } from "../lib/command.mjs";
import { repository } from "../lib/layout.mjs";
/** @import { Layout } from "../lib/layout.mjs" */
/** @import { Network } from "./network.mjs" */

export const MEMBERS = [1, 2, 3];
const ETCD = path.join(repository, "scripts", "etcd");

/**
 * @param {Layout} layout
 * @param {number} member
 */
export const clientPort = (layout, member) => layout.basePort + 80 + member;

/**
 * @param {Network} net
 * @param {number} member
 */
export function startMember({ layout, processes }, member) {
  /** @param {number} each */
  const peer = (each) => `http://127.0.0.1:${layout.basePort + 90 + each}`;
  const client = `https://127.0.0.1:${clientPort(layout, member)}`;
  const args = [
    ...["--name", `m${member}`, "--initial-cluster", MEMBERS.map((each) => `m${each}=${peer(each)}`).join(",")],
    ...["--listen-peer-urls", peer(member), "--initial-advertise-peer-urls", peer(member), "--listen-client-urls", client, "--advertise-client-urls", client],
    ...["--cert-file", "server.pem", "--key-file", "server.key", "--trusted-ca-file", "ca.pem", "--client-cert-auth", "--auto-compaction-retention", "1m"],
  ];
  processes.start(`etcd-${member}`, { command: ETCD, args, cwd: layout.path("etcd") });
}

/**
 * @param {Network} net
 * @param {number} member
 */
export const killMember = (net, member) => net.processes.stop(`etcd-${member}`, { signal: "SIGKILL" });

/** @param {Network} net */
export async function startEtcd(net) {
  const cwd = net.layout.path("etcd");
  rmSync(cwd, { recursive: true, force: true });
  mkdirSync(cwd, { recursive: true });
  /** @type {(command: string, args: string) => Promise<string>} */
  const run = (command, args) => outputOf(command, args.split(" "), { cwd });
  const signed = " -CA ca.pem -CAkey ca.key -addext basicConstraints=CA:FALSE -addext subjectAltName=IP:127.0.0.1";
  for (const name of ["ca", "server", "client"]) {
    await run("openssl", `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=${name} -keyout ${name}.key -out ${name}.pem${name === "ca" ? "" : signed}`);
  }
  // Unpacks it, once.
  await run(ETCD, "--version");
  for (const member of MEMBERS) startMember(net, member);
}
