// Each comparison, on sources that agree at first and then change in one place.
import assert from "node:assert/strict";
import path from "node:path";
import { test } from "node:test";
import { repository } from "../../devnet.d/lib/layout.mjs";
import { Clones } from "../clones.mjs";
import { constant, evaluate } from "../constants.mjs";
import { Checkout, Text } from "../files.mjs";
import { equal, lists } from "../findings.mjs";
import { PAGE, readPage } from "../page.mjs";
import { SOURCES } from "../sources.mjs";
import { ANCHOR_NETWORKS, BUILTIN, CONTRACT, World } from "./fixtures.mjs";

const OTHER = `0x${"12".repeat(20)}`;
const HOODI = "networkconfig/hoodi.go";
const ANCHOR_HOODI = `${ANCHOR_NETWORKS}/built_in_network_configs/hoodi/ssv_`;
const CONFIG = "configs/mainnet.yaml";
const NEEDS = { ssv: ["ssv-spec"], "ssv-stack": ["ssv"] };

function findings(world, name, ours = new Checkout(path.join(world.root, "capstan"))) {
  const clones = new Clones(path.join(world.root, "clones"), readPage(world.page()).revisions);
  const clone = clones.of(name);
  return SOURCES[name].checks.flatMap((check) => check({ theirs: clone.head, ours, clone, clones }));
}

const differences = (world, name) => findings(world, name).filter(({ agrees }) => !agrees).map(({ subject, theirs, ours }) => `${subject}: ${theirs}; ${ours}`);

/** By source: the file, what is replaced in it and by what, and the start of each difference that this makes. */
const CHANGES = {
  ssv: [
    [HOODI, CONTRACT.toLowerCase(), OTHER, `hoodi: contract: ${OTHER}; ${CONTRACT.toLowerCase()}`],
    [HOODI, "(1000)", "(2000)", "hoodi: first block: 2000; 1000"],
    [HOODI, "560048", "5", "hoodi: chain id: 5; 560048"],
    [HOODI, "0x1A}", "0x1C}", "hoodi: domain: 0x0000051c; 0x0000051a"],
    [HOODI, "0x1b}", "0x1d}", "hoodi: next domain: 0x0000051d; 0x0000051b"],
    [HOODI, "'5'", "'6'", "hoodi: discovery id: ssvdv6; ssvdv5"],
    [HOODI, "enr:-first", "enr:-second", "hoodi: bootnode enr:-second: present; absent", "hoodi: bootnode enr:-first: absent; present"],
    [HOODI, "math.MaxUint64", "9_000", "hoodi: fork Boole: epoch 9000; not scheduled"],
    [HOODI, "Boole: math.MaxUint64,", "", "hoodi: fork Boole: epoch 0; not scheduled"],
    [HOODI, "Fork{Epoch: 7000}", "Fork{Epoch: 7001}", "hoodi: fork Glamsterdam: epoch 7001; epoch 7000"],
    [HOODI, "Glamsterdam: &", "// Glamsterdam: &", "hoodi: fork Glamsterdam: not scheduled; epoch 7000"],
    [HOODI, "Glamsterdam: &GlamsterdamFork{Epoch: 7000}", "Glamsterdam: at(7000)", "hoodi: fork Glamsterdam: not found"],
    [HOODI, "200_000_000},\n", "200_000_000},\n{GasLimit: 3, Epoch: 8000},\n", "hoodi: gas limit schedule: 200000000 from epoch 7000, 3 from epoch 8000;"],
    ["networkconfig/sepolia.go", "200_000_000", "5", "sepolia: gas limit schedule: 5 from epoch 7000; 200000000 from epoch 7000"],
    [HOODI, "GasLimitSchedule: Schedule,", "", "hoodi: gas limit schedule: none;"],
    [HOODI, "RegistryContractAddr", "Registry", "hoodi: contract: not found (no field RegistryContractAddr in networkconfig/hoodi.go)"],
    ["networkconfig/ssv.go", "\tBoole ", "\tCurry *Fork\n\tBoole ", "fork curry: present; absent"],
    ["networkconfig/ssv.go", "\tMainnetSSV.Name", "\tNew.Name: NewSSV,\n\tMainnetSSV.Name", "network NewSSV: present; not in our revision"],
    ["networkconfig/ssv.go", "\tForks ", "\tBlobSchedule []int\n\tForks ", "network field BlobSchedule: present; not in our revision"],
    ["message/validation/const.go", "2*1000", "3*1000", "largest message: 3154; 2104"],
    ["message/validation/const.go", "MaxEncodedMsgSize", "Max", "largest message: not found"],
    ["cli/options.go", 'env:"GRAFFITI"', 'env:"TEXT"', "variable TEXT: present; not in our revision", "variable GRAFFITI: absent; present"],
  ],
  "ssv-spec": [["types/domain_type.go", "0x1a}", "0x1b}", "mainnet: domain of the last fork: 0x0000051b; 0x0000051a"]],
  anchor: [
    [`${ANCHOR_HOODI}contract_address.txt`, CONTRACT, OTHER, `hoodi: contract: ${OTHER};`],
    [`${ANCHOR_HOODI}contract_block.txt`, "1000", "", "hoodi: first block: not found"],
    [`${ANCHOR_HOODI}domain_type.txt`, "1a", "03", "hoodi: domain: 0x00000503;"],
    [`${ANCHOR_HOODI}boot_enr.yaml`, "first", "second", "hoodi: bootnode enr:-second: present; absent"],
    [`${ANCHOR_HOODI}fork_schedule.yaml`, "# boole:", 'boole:\n  domain_type: "1"\n  epoch: 12', "hoodi: fork Boole: epoch 12; not scheduled"],
    [`${ANCHOR_HOODI}fork_schedule.yaml`, "# boole:", "curry:\n  epoch: 12", "hoodi: fork Boole: not found"],
    [`${ANCHOR_HOODI}fork_schedule.yaml`, undefined, undefined, "hoodi: fork Boole: not found (no file"],
    [`${ANCHOR_NETWORKS}/src/lib.rs`, '"sepolia" => Some(7_000),', "", "sepolia: fork Glamsterdam: not scheduled; epoch 7000"],
    ["anchor/common/fork/src/fork.rs", "Boole,", "Boole,\n    Curry,", "fork Curry: present; absent"],
    ["anchor/cli/src/cli.rs", "u64,", "u64,\n    pub min_bid: u64,", "flag --min-bid: present; not in our revision"],
  ],
  "ssv-dkg": [["pkgs/crypto/network.go", '"hoodi",', '"holesky",', "hoodi: contract: not found"]],
  contracts: [
    ["deployments/hoodi-prod/config.json", CONTRACT, OTHER, `hoodi: contract: ${OTHER};`],
    ["contracts/libraries/CoreLib.sol", "v2.0.0", "v2.1.0", "version v2.1.0: present; unknown"],
    ["abis/SSVNetwork.json", ',"indexed":true', "", "event Added(address,(uint32,bool)): present; unknown", "event Added(address indexed,(uint32,bool)): absent"],
    ["abis/SSVNetworkViews.json", "uint64[]", "uint32[]", "function remove(uint64[]): absent; present"],
    ["contracts/interfaces/I.sol", ";", ";\n    event Moved();", "declared event Moved: present; unknown"],
  ],
  "consensus-specs": [
    [CONFIG, "18446744073709551615", "9000", "scheduled fork heze: present; unknown"],
    [CONFIG, "GLOAS_FORK_EPOCH: 7000", "GLOAS_FORK_EPOCH: 7100", "mainnet: fork Gloas, which begins Glamsterdam: epoch 7100; epoch 7000"],
    [CONFIG, "LAST", "  - EPOCH: 8000\n    GAS_LIMIT: 3\nLAST", "mainnet: gas limit schedule: 200000000 from epoch 7000, 3 from epoch 8000;"],
    [CONFIG, "LAST: 1", "EXITS_DISABLED_EPOCH: 11", "date EXITS_DISABLED_EPOCH 11: present; not in our revision"],
    [CONFIG, "2500", "2000", "ATTESTATION_DUE_BPS_GLOAS: 2000; 2500"],
    [CONFIG, "12000", "10000", "SLOT_DURATION_MS: 10000; 12000"],
  ],
  "beacon-api": [
    ["beacon-node-oapi.yaml", "v1/beacon", "v2/beacon", "route /eth/v1/beacon/states/head/validators: absent; present"],
    ["beacon-node-oapi.yaml", "sync/{epoch}", "sync", "route /eth/v1/validator/duties/{kind}/{}: absent; present"],
  ],
  "eth-docker": [
    ["default.env", "EPBS_MIN_BID", "EPBS_FLOOR", "variable EPBS_MIN_BID: absent; present", "setting EPBS_FLOOR: present; neither read nor named"],
    ["default.env", "EPBS_MIN_BID", "# EPBS_MIN_BID", "variable EPBS_MIN_BID: absent; present"],
    ["default.env", "TEKU_HEAP", "BESU_HEAP"],
    ["ssv.yml", "$NETWORK", "$NETWORK $SSV_DELAY", "setting SSV_DELAY: present; neither read nor named"],
    ["ssv.yml", "ssv-node", "ssv", "service ssv-node: absent; present"],
    ["default.env", undefined, undefined, "variables: not found (no file default.env)", "settings: not found"],
  ],
  "ssv-stack": [
    ["ssv.example.env", "# LOG_FILE_PATH", "# MIN_BID", "setting MIN_BID: present; neither read nor named"],
    ["ssv.example.env", "NETWORK=hoodi\n", "", "variable NETWORK: absent; present"],
    ["docker-compose.yaml", "  ssv-node:", "  node:", "service ssv-node: absent; present"],
  ],
};

for (const [name, changes] of Object.entries(CHANGES)) {
  test(`each change of ${name} is the only new difference`, (t) => {
    const world = new World(t, name, ...(NEEDS[name] ?? []));
    // The fixtures have only a few of the limits and deadlines.
    const before = differences(world, name);
    assert.deepEqual(before.filter((line) => !/^[^:]+: not found \(no (file|constant|[A-Z_]+ in)/.test(line)), []);
    for (const [file, old, replacement, ...expected] of changes) {
      world.change(name, file, old, replacement);
      const found = differences(world, name).filter((line) => !before.includes(line));
      assert.deepEqual(found.map((line, at) => line.slice(0, expected[at]?.length)), expected);
      world.git(name, "reset", "--hard", "HEAD^");
    }
  });
}

test("a domain that ssv takes from ssv-spec is that of the version in its go.mod", (t) => {
  const world = new World(t, "ssv", "ssv-spec");
  const domains = () => differences(world, "ssv").filter((line) => line.startsWith("mainnet: domain"));
  world.change("ssv-spec", "types/domain_type.go", "0x1a}", "0x2a}");
  assert.deepEqual(domains(), []);
  world.change("ssv", "go.mod", "v1.0.0", `v1.0.1-0.20260101000000-${world.git("ssv-spec", "rev-parse", "--short=12", "HEAD")}`);
  assert.deepEqual(domains(), ["mainnet: domain: 0x0000052a; 0x0000051a"]);
});

test("a release of ssv-dkg differs from the version that we announce", (t) => {
  const world = new World(t, "ssv-dkg");
  world.git("ssv-dkg", "commit", "--allow-empty", "--message", "release");
  world.git("ssv-dkg", "tag", "v1.0.1");
  assert.ok(differences(world, "ssv-dkg").includes("version: v1.0.1; v1.0.0"));
});

test("a Capstan without the fork lacks it, its epoch and its schedule, and hides nothing else", (t) => {
  const world = new World(t, "ssv", "ssv-spec");
  const before = differences(world, "ssv");
  world.edit("capstan", BUILTIN, "        glamsterdam: Glamsterdam::At(Epoch(7_000)),\n", "");
  const subjects = differences(world, "ssv").filter((line) => !before.includes(line)).map((line) => line.replace(/: (present|epoch|\d).*/, ""));
  assert.deepEqual(subjects, ["fork glamsterdam", "mainnet: fork Glamsterdam", "mainnet: gas limit schedule"]);
});

test("every value of ours is found in this repository", (t) => {
  const world = new World(t, ...Object.keys(SOURCES));
  const all = Object.keys(SOURCES).flatMap((name) => findings(world, name, new Checkout(repository)));
  assert.ok(all.length > 200, String(all.length));
  assert.deepEqual(all.filter(({ ours, theirs }) => ours.startsWith("not found") || /^not found.* node\//.test(theirs)), []);
});

test("the page has a revision of every source, and accepts differences only of these", () => {
  const { accepted } = readPage(new Checkout(repository).read(PAGE));
  assert.deepEqual(accepted.filter(({ source }) => !(source in SOURCES)), []);
});

test("what neither side has does not agree", () => {
  const missing = () => new Text("a.go", "").find(/(x)/, "x");
  assert.deepEqual([equal("x", missing, missing), ...lists("x", missing, missing)].map(({ agrees }) => agrees), [false, false]);
});

test("constants are computed as their compilers do, and nothing else is run", () => {
  const go = [new Text("a.go", "const (\n\ta, b = 1, 2\n\tsize uint64 = 8 << 10\n\tsum = 1 +\n\t\tpkg.size/3*2\n\tloop = loop + 1\n)\nconst wait = time.Second * 3\n")];
  assert.deepEqual(["size", "sum", "wait"].map((name) => constant(name, go)), [8192, 5461, 3000]);
  assert.equal(constant("B", [new Text("a.rs", "const A: f64 = -4_000.0;\npub const B: f64 =\n    A - (2 + 3) * 2;")]), -4010);
  for (const name of ["loop", "b", "absent"]) assert.throws(() => constant(name, go), /no constant/);
  for (const text of ["", "process.exit(1)", "1 2", "(1", "1 % 2", "1 / 0", "0xZ", "constructor(1)"]) assert.throws(() => evaluate(text), /cannot compute/, text);
});
