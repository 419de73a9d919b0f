// The steps that run a local network, on the packaged program.
import { readdirSync } from "node:fs";
import path from "node:path";
import { Layout, packageDir, repository } from "../devnet.d/lib/layout.mjs";
import { installPackages } from "../devnet.d/lib/packages.mjs";
import { Processes, endAll } from "../devnet.d/lib/processes.mjs";
/** @import { Inputs } from "./inputs.mjs" */
/** @import { Work } from "./steps.mjs" */

/** Where `unpack` leaves the archive's program, and those of the test kit. */
export const PROGRAMS = ".everything/programs";
/** Beside the ports of `scripts/devnet up` and of `scripts/test`. */
const BASE_PORT = "20000";
const SCENARIOS = "scripts/devnet.d/scenarios";

export const PACKAGING = ["scripts/package", "scripts/package.d"];
const SIGNER_PAGES = ["deploy/manual/SIGNER.md"];
const UNITS = ["deploy/capstan.service", "deploy/capstan-signer.service", "deploy/capstan.example.toml"];
const INSTALL_PAGES = ["QUICK-START.md", "INSTALL.md", "SWITCHING.md", "BACKUP.md"].map((page) => `deploy/manual/${page}`);

/**
 * What scenarios need beyond the usual: an option of scripts/setup, and files that they read.
 * @type {Record<string, { option?: string, reads?: string[] } | undefined>}
 */
const EXTRAS = {
  causes: { option: "--browser", reads: ["deploy/alerts.yml", "scripts/page.d", ...SIGNER_PAGES] },
  clients: { reads: ["node/tools/test-support/habits"] },
  events: { reads: ["deploy/manual/EVENTS.md", "deploy/manual/WEBHOOKS.md"] },
  geth: { option: "--geth" },
  "go-and-back": { reads: ["deploy/manual/SWITCHING.md"] },
  "go-peers": { option: "--go", reads: ["scripts/go-peers", "scripts/go-peers.d"] },
  income: { option: "--geth" },
  manual: { reads: readdirSync(path.join(repository, "deploy/manual")).map((page) => `deploy/manual/${page}`) },
  newcomer: { option: "--machine", reads: [...PACKAGING, ...UNITS, "deploy/manual/QUICK-START.md", "deploy/eth-docker"] },
  install: { option: "--install", reads: [...INSTALL_PAGES, ...UNITS, "deploy/compose", "node/interfaces/capstan/tests/released/data"] },
  large: { option: "--geth" },
  lighthouse: { option: "--geth", reads: ["deploy/alerts.yml"] },
  monitoring: { option: "--browser", reads: ["deploy/alerts.yml", "deploy/grafana", "scripts/page.d"] },
  podman: { option: "--podman", reads: ["deploy/compose", "deploy/eth-docker", "deploy/ssv-stack", "deploy/alerts.yml", "deploy/manual/INSTALL.md", "deploy/manual/INSTALLERS.md", "scripts/netns.d/relay.mjs"] },
  prysm: { option: "--geth", reads: ["deploy/alerts.yml"] },
  "pool-script": { reads: ["deploy/manual/POOLS.md"] },
  signer: { reads: SIGNER_PAGES },
  standby: { reads: ["deploy/alerts.yml"] },
};

/**
 * What a network depends on. No scenario uses another, so the others are left out.
 * @param {string | null} scenario
 * @param {string[]} [reads]
 * @returns {Inputs}
 */
export const networkInputs = (scenario, reads = []) => ({
  crates: ["capstan", "testkit"],
  paths: [...PACKAGING, "scripts/everything.d/unpack", "scripts/devnet", "scripts/devnet.d", "scripts/etcd", "scripts/geth", "deploy/events", ...reads],
  without: readdirSync(path.join(packageDir, "scenarios")).filter((name) => name !== scenario && !name.endsWith(".mjs")).map((name) => `${SCENARIOS}/${name}`),
});

/**
 * Each network has a directory of its own, so that its logs are still there at the end.
 * @param {string} name of the step
 */
export const placeOf = (name) => ["--dir", `.everything/${name}`, "--base-port", BASE_PORT];

/**
 * @param {string} name
 * @param {number} minutes
 * @param {string[]} [words] of `scripts/devnet check`, the scenario's name first; none for the check without a name
 * @returns {Work}
 */
export function network(name, minutes, words = [name]) {
  const [scenario = "default"] = words;
  const { option, reads } = EXTRAS[scenario] ?? {};
  return {
    name,
    minutes,
    command: ["scripts/devnet", "check", ...words, "--verbose", "--binary", `${PROGRAMS}/capstan`, ...placeOf(name)],
    inputs: networkInputs(scenario, reads),
    setup: ["scripts/setup", ...(option ? [option] : [])],
    async needs() {
      // Not before: the table and the list do without the npm packages.
      await installPackages();
      await (await import("../devnet.d/scenarios/list.mjs")).SCENARIOS[scenario]?.needs?.();
    },
    build: ["scripts/everything.d/unpack", PROGRAMS],
    cleanUp: () => endAll(new Processes(new Layout({ dir: path.join(repository, ".everything", name) }))),
  };
}
