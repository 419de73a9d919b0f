// Small repositories in the upstreams' layouts, and a small Capstan that agrees with them. All values are invented.
import { execFileSync, spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { repository } from "../../devnet.d/lib/layout.mjs";
import { NETWORKS } from "../checks/builtin.mjs";
import { SOURCES } from "../sources.mjs";

export const CONTRACT = `0x${"aB".repeat(20)}`;
export const BUILTIN = "node/rules/types/src/rules/builtin.rs";
export const ANCHOR_NETWORKS = "anchor/common/ssv_network_config";

const forEachNetwork = (files) => Object.assign({}, ...NETWORKS.map(files));
const row = (name) => `    Row {
        name: "${name}",
        chain_id: CHAIN,
        contract: address!("${CONTRACT}"),
        deploy_block: 1_000,
        glamsterdam: Glamsterdam::At(Epoch(7_000)),
        total_ethereum_validators: 64,
        alan: DomainType([0, 0, 5, 0x1a]),
        boole: DomainType([0, 0, 5, 27]),
        bootnodes: &[
            "enr:-first",
        ],
    },`;

const OURS = {
  [BUILTIN]: `const DISCOVERY_PROTOCOL_ID: [u8; 6] = *b"ssvdv5";
const GLAMSTERDAM_GAS_LIMIT: u64 = 200_000_000;
const CHAIN: u64 = 560_048;
const ROWS: &[Row] = &[\n${NETWORKS.map(row).join("\n")}\n];
    forks: ForkSchedule::new(row.alan, Some((row.boole, Epoch::FAR_FUTURE)))?,`,
  "node/rules/types/src/role.rs": "pub enum SsvFork {\n    Alan,\n    Boole,\n}",
  "node/rules/types/src/beacon/fork.rs": 'pub enum BeaconFork {\n    Fulu => "fulu",\n    Gloas => "gloas",\n    Heze => "heze",\n}',
  "node/rules/types/src/rules/gossip.rs": "const _: () = assert!(GossipLimits::MAX_MESSAGE_LEN == 2_104);",
  "node/rules/types/src/rules/timetable.rs": "pub const PUBLIC: Self = Self { slot_millis: 12_000 };",
  "node/rules/types/src/rules/timetable/duties.rs": "votes_due = 4_000, gloas 3_000;\npayload_votes_due = 9_000;",
  "node/rules/dkg/src/protocol.rs": 'Self::V3 => "v0.9.0",\nSelf::V4 => "v1.0.0",',
  "node/services/beacon/src/node/forks.rs": "pub const LAST_KNOWN_FORK: BeaconFork = BeaconFork::Gloas;",
  "node/services/beacon/src/api/calls.rs": 'get("/eth/v1/beacon/states/head/validators?id={}"); post("/eth/v1/validator/duties/{kind}/{}");',
  "contracts-abi/abi/shared.abi": "struct Cluster { uint32 count; bool active; }\nevent Added(address indexed owner, Cluster cluster)\n",
  "contracts-abi/abi/v2.0.0.abi": "function remove(uint64[] ids) external returns (bool)\n",
  "deploy/eth-docker/capstan.yml": "services:\n  ssv-node:\n    image: $CAPSTAN_IMAGE\n    environment:\n      A: $NETWORK\n      B: eth-docker:$EPBS_MIN_BID\nvolumes:\n  data:\n",
  "deploy/ssv-stack/docker-compose.override.yaml": "services:\n  ssv-node:\n    environment:\n      A: $NETWORK\n      B: $GRAFFITI\n",
  "deploy/manual/INSTALLERS.md": "`DVT_EXTRAS` is left out.",
};

const goNetwork = (name) => `var Config = &SSV{
	Name:                 "${name}",
	// DomainType: spectypes.DomainType{0x0, 0x0, 0x5, 0x3},
	DomainType:           spectypes.${name === "mainnet" ? "AlanMainnet" : "DomainType{0x0, 0x0, 0x5, 0x1A}"},
	NextDomainType:       spectypes.DomainType{0x0, 0x0, 0x5, 0x1b},
	RegistrySyncOffset:   new(big.Int).SetInt64(1000), // the first block
	RegistryContractAddr: ethcommon.HexToAddress("${CONTRACT.toLowerCase()}"),
	DiscoveryProtocolID:  [6]byte{'s', 's', 'v', 'd', 'v', '5'},
	Bootnodes: []string{
		"enr:-first",
	},
	TotalEthereumValidators: 64,
	ChainID:                 560048,
	Forks: SSVForks{
		Boole: math.MaxUint64,
		Glamsterdam: &GlamsterdamFork{Epoch: 7000},
	},
	GasLimitSchedule: ${name === "hoodi" ? "Schedule" : "[]GasLimitScheduleEntry{{Epoch: 7000, GasLimit: 200_000_000}}"},
}

var Schedule = []GasLimitScheduleEntry{
	{Epoch: 7000, GasLimit: 200_000_000},
}
`;

const CLUSTER = { type: "tuple", components: [{ type: "uint32" }, { type: "bool" }] };
const dkgNetwork = (name) => `\t{\n\t\tName: "${name}",\n\t\tContractAddress: common.HexToAddress("${CONTRACT}"),\n\t},\n`;

const THEIRS = {
  ssv: {
    ...forEachNetwork((name) => ({ [`networkconfig/${name}.go`]: goNetwork(name) })),
    "networkconfig/ssv.go": `var supportedSSVConfigs = map[string]*SSV{\n\tMainnetSSV.Name: MainnetSSV,\n}
type SSV struct {\n\tForks SSVForks\n\tGasLimitSchedule []GasLimitScheduleEntry\n}
type SSVForks struct {\n\tBoole phase0.Epoch\n\tGlamsterdam *GlamsterdamFork\n}`,
    "go.mod": "require github.com/ssvlabs/ssv-spec v1.0.0\n",
    "cli/options.go": '\tGraffiti string `yaml:"Graffiti" env:"GRAFFITI"`\n',
    "message/validation/const.go": "const (\n\tdata = max(1000, 2*1000) // bytes\n)\nconst MaxEncodedMsgSize = data + data/20 + 4\n",
    "protocol/v2/types/ssvshare.go": "",
  },
  "ssv-spec": {
    "types/domain_type.go": `\tMainnetNetworkID = NetworkID{0x5}\n\tAlanMainnet = DomainType{0x0, 0x0, MainnetNetworkID.Byte(), 0x1a}
func mainnetForks() []*ForkData {\n\treturn []*ForkData{{Domain: GenesisMainnet}, {Domain: AlanMainnet}}\n}`,
  },
  anchor: {
    ...forEachNetwork((name) => {
      const files = { "contract_address.txt": CONTRACT, "contract_block.txt": "1000\n", "domain_type.txt": "0000051a", "boot_enr.yaml": "- enr:-first\n", "fork_schedule.yaml": "# boole:\n" };
      return Object.fromEntries(Object.entries(files).map(([file, text]) => [`${ANCHOR_NETWORKS}/built_in_network_configs/${name}/ssv_${file}`, text]));
    }),
    [`${ANCHOR_NETWORKS}/src/lib.rs`]: 'glamsterdam_epoch: match name {\n    "mainnet" | "hoodi" => Some(7_000),\n    "sepolia" => Some(7_000),\n    _ => None,\n},',
    "anchor/common/fork/src/fork.rs": "pub enum Fork {\n    /// First.\n    Alan,\n    Boole,\n}",
    "anchor/cli/src/cli.rs": "    pub gas_limit: u64,\n",
  },
  "ssv-dkg": { "pkgs/crypto/network.go": `var networks = []Network{\n${["hoodi-stage", "hoodi", "mainnet"].map(dkgNetwork).join("")}}` },
  contracts: {
    "deployments/mainnet/config.json": JSON.stringify({ ssvNetworkProxy: CONTRACT }),
    "deployments/hoodi-prod/config.json": JSON.stringify({ ssvNetworkProxy: CONTRACT }),
    "contracts/libraries/CoreLib.sol": 'function getVersion() internal pure returns (string memory) {\n    return "v2.0.0";\n}',
    "contracts/interfaces/I.sol": "    event Added(address indexed owner, Cluster cluster);\n",
    "abis/SSVNetwork.json": JSON.stringify([{ type: "event", name: "Added", inputs: [{ type: "address", indexed: true }, CLUSTER] }]),
    "abis/SSVNetworkViews.json": JSON.stringify([{ type: "function", name: "remove", inputs: [{ type: "uint64[]" }] }]),
  },
  "consensus-specs": {
    "configs/mainnet.yaml": `GLOAS_FORK_EPOCH: 7000  # a date\nHEZE_FORK_EPOCH: 18446744073709551615\nSLASHINGS_DISABLED_EPOCH: 10\nSLOT_DURATION_MS: 12000
ATTESTATION_DUE_BPS: 3333\nATTESTATION_DUE_BPS_GLOAS: 2500\nGAS_LIMIT_SCHEDULE:\n  - EPOCH: 7000  # a date\n    GAS_LIMIT: 200000000\nLAST: 1\n`,
  },
  "beacon-api": { "beacon-node-oapi.yaml": "paths:\n  /eth/v1/beacon/states/{state_id}/validators:\n  /eth/v1/validator/duties/sync/{epoch}:\n" },
  "eth-docker": {
    "default.env": "NETWORK=hoodi\nEPBS_MIN_BID=\nMEV_DOCKER_TAG=latest\nDVT_EXTRAS=\nTEKU_HEAP=\n",
    "ssv.yml": "services:\n  ssv-node:\n    command: echo $$PATH $NETWORK\n",
    "anchor.yml": "services:\n  anchor:\n    command: $DVT_EXTRAS\n",
  },
  "ssv-stack": { "ssv.example.env": "NETWORK=hoodi\n# LOG_FILE_PATH=\n", "docker-compose.yaml": "services:\n  # the node\n  ssv-node:\n    image: ssv\n" },
};

const env = { ...process.env, GIT_DIR: undefined, GIT_WORK_TREE: undefined, GIT_INDEX_FILE: undefined, GIT_CONFIG_GLOBAL: "/dev/null", GIT_CONFIG_NOSYSTEM: "1" };

/** Capstan in `capstan`, and those of its upstreams that are named in `clones/owner/NAME`. */
export class World {
  #commits = {};
  #minutes = 0;
  /** Rows of the table of accepted differences. */
  accepted = [];

  constructor(t, ...sources) {
    this.root = mkdtempSync(path.join(tmpdir(), "upstream test "));
    t.after(() => rmSync(this.root, { recursive: true }));
    this.write("capstan", OURS);
    for (const name of sources) {
      // Whatever is watched must exist.
      const missing = SOURCES[name].watched.filter((one) => !(one in THEIRS[name]));
      this.write(`clones/owner/${name}`, { ...Object.fromEntries(missing.map((one) => [path.extname(one) ? one : `${one}/.keep`, ""])), ...THEIRS[name] });
      this.git(name, "init", "--initial-branch=work");
      this.commit(name, "first");
      this.git(name, "tag", "v1.0.0");
      this.agree(name);
    }
  }

  write(folder, files) {
    for (const [name, text] of Object.entries(files)) {
      const file = path.join(this.root, folder, name);
      mkdirSync(path.dirname(file), { recursive: true });
      writeFileSync(file, text);
    }
  }

  /** Replaces the first `before` in a file; without one, removes the file. */
  edit(folder, name, before, after) {
    const file = path.join(this.root, folder, name);
    if (before === undefined) return rmSync(file, { recursive: true });
    const text = readFileSync(file, "utf8");
    if (!text.includes(before)) throw new Error(`${name} has no ${before}`);
    writeFileSync(file, text.replace(before, () => after));
  }

  git(name, ...args) {
    const date = new Date(Date.UTC(2026, 0, 1, 0, this.#minutes++)).toISOString();
    const options = { cwd: path.join(this.root, "clones/owner", name), env: { ...env, GIT_COMMITTER_DATE: date }, encoding: "utf8", stdio: "pipe" };
    return execFileSync("git", ["-c", "user.name=Test", "-c", "user.email=test@example.org", ...args], options).trim();
  }

  commit(name, subject) {
    this.git(name, "add", "--all");
    this.git(name, "commit", "--message", subject);
  }

  /** An upstream commits one edit. */
  change(name, file, before, after) {
    this.edit(`clones/owner/${name}`, file, before, after);
    this.commit(name, "a change");
  }

  /** Makes the newest commit our revision. */
  agree(name) {
    this.#commits[name] = this.git(name, "rev-parse", "HEAD");
  }

  page() {
    const revisions = Object.keys(SOURCES).map((name) => `| ${name} | owner/${name} | \`work\` | 1.0 | \`${this.#commits[name] ?? "0".repeat(12)}\` |`);
    return ["## Revisions", "| head |", "|---|", ...revisions, "## Accepted differences", "| head |", "|---|", ...this.accepted].join("\n");
  }

  /** Runs scripts/upstream. Its temporary clones go into `tmp`. */
  run(args, { from = "clones", page = this.page() } = {}) {
    this.write(".", { "capstan/node/UPSTREAMS.md": page, "tmp/.keep": "" });
    const options = { cwd: this.root, env: { ...env, TMPDIR: path.join(this.root, "tmp") }, encoding: "utf8" };
    return spawnSync(path.join(repository, "scripts/upstream"), ["--from", from, "--checkout", "capstan", ...args], options);
  }
}
