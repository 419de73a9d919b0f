// The release check and the slices. The minutes are budgets for two slow cores; the tests hold that every scenario and benchmark is here.
import { existsSync, readFileSync } from "node:fs";
import path from "node:path";
import { needsChartTools } from "../chart.d/needs.mjs";
import { givenProgram } from "../devnet.d/lib/given.mjs";
import { repository } from "../devnet.d/lib/layout.mjs";
import { Namespaces, needsNamespaces } from "../netns.d/namespaces.mjs";
import { PACKAGING, PROGRAMS, network, networkInputs, placeOf } from "./networks.mjs";
import { RELEASE } from "./table.mjs";
/** @import { Inputs } from "./inputs.mjs" */

/**
 * @typedef {object} Work
 * @property {string} name
 * @property {number} minutes its budget, without `setup` and `build`
 * @property {string[]} command run in the repository; it has passed if it ends with 0
 * @property {Inputs} inputs
 * @property {string[]} [setup] a command that installs what it needs
 * @property {() => unknown} [needs] throws where it cannot run
 * @property {string[]} [build] a command that makes the programs
 * @property {NodeJS.ProcessEnv} [env] `undefined` takes a variable away
 * @property {RegExp} [closing] the line that sums it up, where that is not the last
 * @property {RegExp} [declines] a last line that says that it did not begin
 * @property {(pid: number) => unknown} [cleanUp] removes what may be left of it once the processes that inherited its environment have ended
 */

/** @typedef {Work & { slice: string }} Step */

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
  CAPSTAN_PODMAN_PARTS: undefined,
  CAPSTAN_PRYSM_EPOCHS: undefined,
  CAPSTAN_GO_NODE_VALIDATORS: undefined,
  CAPSTAN_GO_NODE_SYNC_MEMBERS: undefined,
  CAPSTAN_GO_NODE_SLOTS: undefined,
  CAPSTAN_BAD_DAYS: undefined,
  CAPSTAN_BAD_NUMBERS: undefined,
  CAPSTAN_BAD_SEED: undefined,
  CAPSTAN_FUZZ_SECONDS: undefined,
  CAPSTAN_STANDBY_GRANTS: undefined,
  // These would make another program, or another previous release.
  ...Object.fromEntries(Object.keys(process.env).filter((name) => name.startsWith("CARGO_PROFILE_")).map((name) => [name, undefined])),
  CAPSTAN_COMMIT: undefined,
  CAPSTAN_INSTALL_FROM: undefined,
  // With these, a test writes what it should compare.
  CAPSTAN_RECORD_CALLS: undefined,
  CAPSTAN_REWRITE_FIXTURES: undefined,
  UPDATE_HELP: undefined,
  UPDATE_OPENAPI: undefined,
  UPDATE_REASONS: undefined,
  UPDATE_REFERENCES: undefined,
  UPDATE_RULES: undefined,
  UPDATE_SCHEMAS: undefined,
};

function needsVectors() {
  const places = process.env.CAPSTAN_VECTORS ? [process.env.CAPSTAN_VECTORS] : [".vectors", "../shared/vectors"];
  if (!places.some((place) => existsSync(path.resolve(repository, place)))) throw new Error(`there are no reference vectors in ${places[0]}: scripts/vectors fetches them`);
}

function needsAvx2() {
  if (!/\bavx2\b/.test(readFileSync("/proc/cpuinfo", "utf8"))) throw new Error("it takes a processor with AVX2");
}

/**
 * A command of `scripts/`. It and its directory are inputs too.
 * @param {string} name
 * @param {number} minutes
 * @param {string} line
 * @param {Inputs & Pick<Work, "setup" | "needs" | "build" | "closing" | "declines" | "cleanUp">} more
 * @returns {Work}
 */
function script(name, minutes, line, { crates, tested, paths = [], without, ...rest }) {
  const command = line.split(" ");
  const own = command[0].startsWith("scripts/") ? [command[0], `${command[0]}.d`] : [];
  return { name, minutes, command, inputs: { crates, tested, without, paths: [...own, ...paths] }, ...rest };
}

const setup = (/** @type {string} */ option) => ["scripts/setup", option];
const UNPACK = ["scripts/everything.d/unpack", PROGRAMS];
/** The archive, the Debian package, the image and the bill of materials. */
const PACKAGES = ".everything/packages";
const FROM_PACKAGES = { build: [...UNPACK, PACKAGES], env: { CAPSTAN_INSTALL_FILES: PACKAGES } };

/**
 * @param {string} words
 * @param {number} minutes
 * @param {Work["needs"]} [needs]
 */
const bench = (words, minutes, needs) =>
  script(`bench-${words.replace(/ -*/g, "-")}`, minutes, `scripts/bench ${words}`, {
    crates: ["capstan", "bench"],
    needs,
    paths: [...PACKAGING, "node/tools/bench"],
    setup: setup("--bench"),
    build: ["scripts/package.d/build", "-p", "bench", "--bins"],
    // Any other reason for not measuring is a failure.
    declines: /^not measured: a signature takes/,
  });

/** It compiles these sources without depending on their crates: see node/tools/simulator/build.rs. */
const SIMULATOR = {
  crates: ["simulator"],
  paths: ["rules/qbft/src", "rules/duty/src", "services/vault/src", "orchestration/operator/src", "services/beacon/src/belief.rs", "services/beacon/src/belief", "services/beacon/src/node/sightings.rs", "services/registry/src/state/word.rs", "services/registry/src/state/receipts.rs", "interfaces/daemon/src/tasks/takeover.rs"].map((file) => `node/${file}`),
  build: ["cargo", "build", "--locked", "--workspace", "--bin", "simulate"],
};
const SEEDS = 25_000;

/**
 * The fixture of a seed that fails goes beside the logs, or it would change the step's inputs.
 * @param {number} part
 */
const seeds = (part) =>
  script(`simulator-${part}`, 25, `scripts/simulate --seeds ${(part - 1) * SEEDS}..${part * SEEDS} --keep-going --fixtures .everything`, { ...SIMULATOR, closing: /^\d+ violations$/ });

/** @type {Record<string, Work[]>} */
const SLICES = {
  [RELEASE]: [
    script("package", 30, `node scripts/release.d/check.mjs ${PACKAGES}`, { crates: ["capstan"], paths: [...PACKAGING, "scripts/release.d", "scripts/devnet.d/lib", "deploy/manual/INSTALL.md"], setup: setup("--images") }),
    script("constant-time", 2, "scripts/constant-time", { crates: ["capstan"], paths: PACKAGING, setup: setup("--valgrind"), needs: needsAvx2 }),
    network("chain", 18),
    network("gloas", 13),
    network("best-block", 12),
    network("gas-limit", 4),
    network("geth", 8),
    network("faults-once", 12, ["faults", "--fault", "beacon node A", "--fault", "bad partial", "--fault", " down"]),
    network("kills", 10),
    network("copies", 8),
    network("moved", 12),
    network("trial", 5),
    { ...network("install", 15), ...FROM_PACKAGES },
  ],
  "thin-days": [network("bad-days", 22), network("empty-slots", 5)],
  faults: [network("faults", 25)],
  builders: [network("relay", 10)],
  machines: [network("upkeep", 11), network("standby", 14)],
  keys: [network("signer", 12), network("moves", 8), network("ceremony", 7)],
  alerts: [network("monitoring", 13), network("causes", 14)],
  clients: [network("clients", 5)],
  newcomer: [network("newcomer", 12)],
  podman: [{ ...network("podman", 16), ...FROM_PACKAGES }],
  manual: [network("manual", 8)],
  peers: [network("peers", 4)],
  "out-of-date": [network("out-of-date", 6)],
  streams: [network("events", 14), network("traces", 9)],
  money: [network("income", 15)],
  pools: [network("pool", 6), network("pool-script", 11), network("large", 4)],
  check: [network("check", 35, [])],
  timing: [network("slow", 17), network("dead-leader", 8)],
  go: [
    script("go-libraries", 6, "scripts/go-peers check", { setup: setup("--go") }),
    network("go-peers", 8),
    script("fuzz-go", 14, "scripts/fuzz-go 60", { crates: ["network"], paths: ["scripts/go-peers", "scripts/go-peers.d"], setup: setup("--go") }),
  ],
  netns: [
    script("netns", 28, `scripts/netns --binary ${PROGRAMS}/capstan --switch ${PROGRAMS}/netswitch --talker ${PROGRAMS}/talker --dir .everything/netns`, {
      ...networkInputs(null),
      setup: ["scripts/setup"],
      needs: needsNamespaces,
      build: UNPACK,
      cleanUp: (pid) => new Namespaces(pid).remove(),
    }),
  ],
  // Three epochs are enough for its claims.
  "real-clients": [{ ...network("prysm", 28), env: { CAPSTAN_PRYSM_EPOCHS: "3" } }, network("reth", 6)],
  "other-nodes": [network("go-node", 23), network("go-and-back", 8), network("ssv-dkg", 2)],
  lighthouse: [network("lighthouse", 30)],
  anchor: [network("anchor", 16)],
  "anchor-cost": [network("anchor-cost", 18)],
  chart: [
    script("chart", 8, `scripts/chart --binary ${PROGRAMS}/capstan --dir .everything/chart`, {
      ...networkInputs(null, ["deploy/chart", "deploy/manual/KUBERNETES.md", "deploy/alerts.yml", "deploy/grafana", "deploy/tests/alerts.yml", "scripts/promtool", "scripts/netns.d/relay.mjs"]),
      setup: setup("--images"),
      needs: () => needsChartTools(),
      build: UNPACK,
    }),
  ],
  "arm64-vectors": [script("arm64-vectors", 35, "scripts/arm64 vectors", { crates: ["conformance"], tested: ["crypto"], paths: ["scripts/package.d"], setup: setup("--arm64"), needs: needsVectors })],
  arm64: [
    {
      ...network("arm64", 30),
      command: ["scripts/arm64", "network", "--verbose", "--binary", `${PROGRAMS}/capstan`, ...placeOf("arm64")],
      inputs: networkInputs("arm64", ["scripts/arm64"]),
      setup: setup("--arm64"),
      // The script builds what the scenario needs.
      needs: undefined,
    },
  ],
  ...Object.fromEntries([1, 2, 3, 4].map(seeds).map((step) => [step.name, [step]])),
  laws: [script("laws", 28, "scripts/simulate --laws 0..2500", { ...SIMULATOR, closing: /^\d+ violations$/ })],
  "second-signer": [script("second-signer", 15, "scripts/simulate --seeds 1000000000..1000012500 --keep-going --fixtures .everything", { ...SIMULATOR, closing: /^\d+ violations$/ })],
  searches: [script("defects", 20, "scripts/simulate --defects", SIMULATOR), script("models", 14, "scripts/models", { tested: ["models"], paths: ["node/rules/duty/tests/common"] })],
  mutants: [script("mutants", 30, "scripts/mutants", { tested: ["qbft", "vault", "duty", "operator"] })],
  inputs: [
    script("properties", 23, "scripts/properties", { tested: ["types", "duty", "testkit"] }),
    script("fuzz", 12, "scripts/fuzz", { crates: ["fuzz"], paths: ["node/rules/qbft/tests/committee", "node/rules/duty/tests", "node/rules/dkg/src/tests/fixtures"] }),
  ],
  "bench-parts": [bench("bls", 2), bench("validation", 4), bench("flood", 4), bench("registry", 6)],
  "bench-duties": [bench("committee", 16), bench("burst", 6), bench("api", 10)],
  "bench-start": [bench("checkpoint", 20), bench("aged", 15)],
  "bench-commands": [bench("commands", 15)],
  "bench-relay": [bench("wide relay", 20)],
  "bench-sync": [bench("wide first-start", 30, () => givenProgram("CAPSTAN_ANCHOR", "Anchor"))],
  "bench-public": [bench("wide public", 35)],
  "bench-many": [bench("wide committees", 7), bench("wide large", 7), bench("wide strangers", 9), bench("wide scale", 12)],
  // Long enough for the ledger to be full, after which memory must not grow.
  "bench-long": [bench("wide strangers --slots 320", 35)],
};

/** @type {Step[]} */
export const STEPS = Object.entries(SLICES).flatMap(([slice, steps]) => steps.map((step) => ({ ...step, slice, env: { ...FULL_COUNTS, ...step.env } })));
