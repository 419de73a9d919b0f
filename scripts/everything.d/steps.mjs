// What "everything" is. Scenarios and benchmarks are read from where they are defined, so that a new one is not forgotten.
import { existsSync, readFileSync } from "node:fs";
import { homedir } from "node:os";
import path from "node:path";
import { needsChartTools } from "../chart.d/needs.mjs";
import { Layout, repository } from "../devnet.d/lib/layout.mjs";
import { installPackages } from "../devnet.d/lib/packages.mjs";
import { Processes, endAll } from "../devnet.d/lib/processes.mjs";
import { Namespaces, needsNamespaces } from "../netns.d/namespaces.mjs";
import { usageOf } from "../vectors.d/usage.mjs";

/**
 * @typedef {object} Step
 * @property {string} name
 * @property {string[]} command run in the repository; it has passed if it ends with 0
 * @property {string} [group] a name for several steps
 * @property {string[]} [setup] a command that installs what it needs
 * @property {() => unknown} [needs] throws where it cannot run
 * @property {NodeJS.ProcessEnv} [env] `undefined` takes a variable away
 * @property {RegExp} [closing] the line that sums it up, where that is not the last
 * @property {(pid: number) => unknown} [cleanUp] removes what may be left of it once the processes that inherited its environment have ended
 */

/** Beside the ports of `scripts/devnet up` and of `scripts/test`. */
const BASE_PORT = 20000;

const WITH_GETH = ["scripts/setup", "--geth"];
const WITH_BROWSER = ["scripts/setup", "--browser"];
const WITH_ARM64 = ["scripts/setup", "--arm64"];
const WITH_GO = ["scripts/setup", "--go"];
/** @type {Record<string, string[] | undefined>} */
const SETUPS = { geth: WITH_GETH, large: WITH_GETH, income: WITH_GETH, prysm: WITH_GETH, "go-peers": WITH_GO, monitoring: WITH_BROWSER, causes: WITH_BROWSER };

/** The results are those of the full counts, whatever the shell has from a shorter run. */
const FULL_COUNTS = {
  CAPSTAN_PROPERTY_INPUTS: undefined,
  CAPSTAN_PROPERTY_HISTORIES: undefined,
  CAPSTAN_PROPERTY_POOLS: undefined,
  CAPSTAN_PROPERTY_SEED: undefined,
  CAPSTAN_REGISTRY_SEED: undefined,
  CAPSTAN_REGISTRY_MIXES: undefined,
  CAPSTAN_REGISTRY_CRASHES: undefined,
  CAPSTAN_STANDBY_FAULTS: undefined,
  UPKEEP_CHANGES: undefined,
  CAPSTAN_EMPTY_PERCENT: undefined,
  CAPSTAN_PRYSM_EPOCHS: undefined,
  CAPSTAN_GO_NODE_VALIDATORS: undefined,
  CAPSTAN_GO_NODE_SYNC_MEMBERS: undefined,
  CAPSTAN_GO_NODE_SLOTS: undefined,
  CAPSTAN_BAD_DAYS: undefined,
  CAPSTAN_BAD_NUMBERS: undefined,
  CAPSTAN_BAD_SEED: undefined,
  CAPSTAN_FUZZ_SECONDS: undefined,
  CAPSTAN_STANDBY_GRANTS: undefined,
  // With these, a test writes what it should compare.
  CAPSTAN_RECORD_RELEASE: undefined,
  CAPSTAN_REWRITE_FIXTURES: undefined,
  UPDATE_HELP: undefined,
  UPDATE_OPENAPI: undefined,
  UPDATE_REASONS: undefined,
  UPDATE_REFERENCES: undefined,
  UPDATE_RULES: undefined,
  UPDATE_SCHEMAS: undefined,
};

/** Without them `scripts/test` passes all the same. */
function needsVectors() {
  const places = process.env.CAPSTAN_VECTORS ? [process.env.CAPSTAN_VECTORS] : [".vectors", "../shared/vectors"];
  if (!places.some((place) => existsSync(path.resolve(repository, place)))) throw new Error(`there are no reference vectors in ${places[0]}: scripts/vectors fetches them`);
}

/** The step tests the build, not the advisories, so any copy of them will do. */
function needsAdvisories() {
  const directory = path.join(process.env.CARGO_HOME || path.join(homedir(), ".cargo"), "advisory-dbs");
  if (!existsSync(directory)) throw new Error("there are no security advisories: cargo install --locked cargo-deny, then cargo deny fetch");
}

function needsAvx2() {
  if (!/\bavx2\b/.test(readFileSync("/proc/cpuinfo", "utf8"))) throw new Error("it takes a processor with AVX2");
}

/** The benchmarks that the head of `scripts/bench` lists. */
export const benchmarks = () => [...new Set([...usageOf("bench").matchAll(/^ +scripts\/bench ([a-z][a-z0-9-]*)/gm)].map(([, name]) => name))];

/**
 * @param {string} dir
 * @returns {Promise<Step[]>}
 */
export async function allSteps(dir) {
  // The scenarios import them.
  await installPackages();
  const scenarios = Object.entries((await import("../devnet.d/scenarios/list.mjs")).SCENARIOS);
  const standing = scenarios.filter(([, scenario]) => !scenario.isOnRequest);
  const folderOf = (/** @type {string} */ name) => path.relative(repository, path.join(dir, name));
  /**
   * Each network has a folder of its own, so that its logs are still there at the end.
   * @param {string} name
   * @param {...string} options
   */
  const check = (name, ...options) => ({
    name,
    command: ["scripts/devnet", "check", ...options, "--dir", folderOf(name), "--base-port", String(BASE_PORT)],
    cleanUp: () => endAll(new Processes(new Layout({ dir: path.join(dir, name) }))),
  });

  /** @type {Step[]} */
  const steps = [
    { name: "test", command: ["scripts/test", "--full"], needs: needsVectors },
    check("check"),
    // One step, as they have one deadline.
    { ...check("all-duties", "--all-duties"), needs: () => Promise.all(standing.map(([, scenario]) => scenario.needs?.())) },
    ...scenarios.filter(([name, scenario]) => scenario.isOnRequest && !["arm64", "slow"].includes(name)).map(([name, scenario]) => ({
      ...check(`part-${name}`, name),
      group: "part",
      setup: SETUPS[name],
      needs: scenario.needs,
    })),
    check("slow", "slow"),
    { ...check("arm64"), command: ["scripts/arm64", "--dir", folderOf("arm64"), "--base-port", String(BASE_PORT)], setup: WITH_ARM64, needs: needsVectors },
    { name: "release", command: ["node", "scripts/release.d/twice.mjs", "--offline"], setup: WITH_ARM64, needs: needsAdvisories },
    { name: "netns", command: ["scripts/netns", "--dir", folderOf("netns")], needs: needsNamespaces, cleanUp: (pid) => new Namespaces(pid).remove() },
    { name: "chart", command: ["scripts/chart", "--dir", folderOf("chart")], needs: () => needsChartTools() },
    { name: "properties", command: ["scripts/properties"] },
    { name: "fuzz", command: ["scripts/fuzz"] },
    { name: "fuzz-go", command: ["scripts/fuzz-go", "60"], setup: WITH_GO },
    // The fixture of a seed that fails would otherwise be a change of the tree.
    { name: "simulator", command: ["scripts/simulate", "--seeds", "0..100000", "--keep-going", "--fixtures", folderOf(".")], closing: /^\d+ violations$/ },
    { name: "defects", command: ["scripts/simulate", "--defects"] },
    { name: "models", command: ["scripts/models"] },
    { name: "mutants", command: ["scripts/mutants"] },
    // It builds a release, and so also shows that the program compiles with a release's features alone.
    { name: "constant-time", command: ["scripts/constant-time"], setup: ["scripts/setup", "--valgrind"], needs: needsAvx2 },
    ...benchmarks().map((name) => ({ name: `bench-${name}`, group: "bench", command: ["scripts/bench", name] })),
    { name: "bench-committee-fast", group: "bench", command: ["scripts/bench", "committee", "--fast-arithmetic"] },
  ];
  return steps.map((step) => ({ ...step, env: FULL_COUNTS }));
}
