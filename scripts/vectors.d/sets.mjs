// The vectors: where each set comes from, and its hash.
import { readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { copyFiles } from "./git.mjs";
import { findPython, makeGloas } from "./gloas.mjs";
import { run } from "./programs.mjs";
import { shareKeys } from "./share-keys.mjs";
/** @import { Pin } from "./git.mjs" */

/** @typedef {{ from: string, python?: string }} Settings what the command line says */
/** @typedef {{ out: string, work: string }} Places an empty folder for the set's files, and one for whatever else it takes */

/**
 * @typedef {object} VectorSet
 * @property {string} name
 * @property {string} origin in words
 * @property {string} sha256 of its files, as `hashOfAll` makes it
 * @property {(context: Places & Settings) => Promise<void>} make
 * @property {(settings: Settings) => Promise<unknown>} [needs] rejects where a tool is missing, before anything is fetched
 * @property {string} [archive] the files are packed under this name
 */

/** @param {Pin} pin */
const originOf = ({ repository, commit }) => `${repository} at ${commit.slice(0, 9)}`;

/**
 * Files that are taken as they are.
 * @param {Pin} pin
 * @param {Parameters<typeof copyFiles>[1]} choice
 * @returns {Pick<VectorSet, "origin" | "make">}
 */
export const copied = (pin, choice) => ({ origin: originOf(pin), make: (context) => copyFiles(pin, choice, context) });

const BOOLE = { repository: "ssvlabs/ssv-spec", commit: "5d11f26bc776d208cf33ad8a0e4ee4973e991568" };
const ALAN = { repository: "ssvlabs/ssv-spec", commit: "7e44a13fda20680e0e53dd1610eaf2f3d4d26caf" };
/** Made from ssv-spec's commit c5b28836f. */
const GLOAS = { repository: "ssvlabs/spec-tests", commit: "1b108b6372f06a942cb8200e0879221d49cdd2d8" };
/** Made from ssv-spec's pull request 677. */
const OTHER_INSTANCE = { repository: "ssvlabs/spec-tests", commit: "3227a5103a1cc59a83416d51ae7f8b8db6f6e258" };
/** v1.3.0 */
const DKG_SPEC = { repository: "ssvlabs/dkg-spec", commit: "51ce35e83cb46f462c6cc2f25bb63b05361e38c0" };
/** v5.3.0 */
const INTERCHANGE = { repository: "eth-clients/slashing-protection-interchange-tests", commit: "bb7900688eecd287d8723154faac6addb5e63336" };
/** v1.2.0 */
const KEYS = { repository: "ssvlabs/ssv-keys", commit: "e370c8795324859ef894d1b6fe111ac3159c41e8" };
/** v3.1.0 */
const DKG = { repository: "ssvlabs/ssv-dkg", commit: "653210cbfddeaf05ff514e084c5a1ab18469b7d1" };

/** @param {string[]} paths */
const atTheirPaths = (paths) => Object.fromEntries(paths.map((one) => [one, one]));
/** @param {string} suite */
const testsAndStates = (suite) => [`${suite}/tests/`, `${suite}/state_comparison/`];

const SPEC_TESTS = atTheirPaths(["qbft", "ssv", "types"].flatMap((suite) => testsAndStates(`${suite}/spectest/generate`)));
const GLOAS_TESTS = atTheirPaths(["qbft/", "ssv/", "types/", "p2p/", "LICENSE"]);
/** What that pull request adds. */
const OF_ANOTHER_INSTANCE = /different.(domain|duty.executor|identifier|msg.id|qbft.identifier)\.json$/;

/** Files of 4 MiB and more. node/tools/conformance/src/exceptions.rs says which of them are rebuilt and which are not run. */
const TOO_LARGE = [
  /\.MultiCommitteeSpecTest_(failed_than_successful_duties|sequenced_happy_flow_duties|shuffled_happy_flow_duties_with_same_validators)\.json$/,
  /\.MultiCommitteeSpecTest_aggregator_committee_runner_max_validators\.json$/,
  /\/aggregator_committee_runner_max_validators\/aggregator and sync committee contribution \((electra|phase0)\)\.json$/,
  /structure.size.test.max.((AggregatorCommittee|Proposer|Validator)ConsensusData|SignedSSVMessage.from.qbftMessage.with.2.justifications)\.json$/,
];
/** Alan's last commit has Boole's leader function already, which Alan nodes do not use. */
const BOOLE_LEADERS = /\/tests\.RoundRobinSpecTest_/;

const RESULTS = "pkgs/validator/testdata";
const VALIDATOR_OF_4 = "000001-0x801bca4e379a2e240ed004acbe8f905a0a43f3322faa251fbb9c8d4d49af8ba9c669e930ea7caa234cb7d537d600e9ee";
const VALIDATOR_OF_13 = "002731-0x864f476741fe922a195b97a200a8232a5396fd035597e8ba77ab18c2e5dfc4d66652e4e2975f0c605aa4ba4ecb2b1ecd";
const CHECKS_OF_RESULTS = [
  ...["invalid-fork", "invalid-pubkey", "invalid-signature", "valid"].map((name) => `depositdata--${name}.json`),
  ...["duplicate-data-operator", "duplicate-payload-operator", "valid"].map((name) => `keyshares--${name}.json`),
  "results--incorrect-pubkey/",
  "results--invalid-deposit-data-signature/",
];
const CEREMONIES = [
  ["ceremony-4/", `integration_test/stubs/bulk/4/ceremony-2024-10-21--09-56-54.375/${VALIDATOR_OF_4}/`],
  ["ceremony-13/", `${RESULTS}/results--valid-1/${VALIDATOR_OF_13}/`],
  ["ceremony-bulk-3/", `${RESULTS}/results--valid-3/`],
  ...CHECKS_OF_RESULTS.map((name) => [`validator-invalid/${name}`, `${RESULTS}/${name}`]),
  ["operators/operators_info.json", "examples/initiator/operators_info.json"],
  ...[1, 2, 3, 4].flatMap((n) => ["encrypted_private_key.json", "password"].map((file) => [`operators/operator-${11 * n}.${file}`, `examples/operator${n}/${file}`])),
  ...["reshare", "resign"].map((kind) => [`reshare-resign/${kind}_msgs.json`, `integration_test/stubs/${kind}/${kind}_msgs.json`]),
  ...["valid", "invalid"].map((kind) => [`wire/proofs-${kind}.json`, `pkgs/wire/testdata/proofs-${kind}.json`]),
];

const needsXz = () => run("xz", ["--version"]);

/** @param {Places & Settings} context */
async function makeShareKeys(context) {
  await copyFiles(BOOLE, { take: { "share_map.go": "types/testingutils/share_map.go" } }, { ...context, out: context.work });
  writeFileSync(path.join(context.out, "testing_share_keys.json"), shareKeys(readFileSync(path.join(context.work, "share_map.go"), "utf8")));
}

/**
 * The small ones first, so that a fault of the network or of a mirror shows at once.
 * @type {VectorSet[]}
 */
export const SETS = [
  {
    name: "slashing-interchange",
    ...copied(INTERCHANGE, { take: { "slashing-interchange/": "tests/generated/" } }),
    sha256: "2b503b74c05af0a6c20708152f89acb0b88c3b073d55a532d97ee7bacc0c9b11",
  },
  {
    name: "keyshares",
    ...copied(KEYS, { take: { "keyshares/ssv-keys/": "src/lib/KeyShares/__test__/mock-key-shares/" } }),
    sha256: "c400761a08f91e985c9d0cede5d729aa7f92b5a45bd0e614e9d83a25ddee2352",
  },
  {
    name: "ceremonies",
    ...copied(DKG, { take: Object.fromEntries(CEREMONIES.map(([to, source]) => [`keyshares/ssv-dkg/${to}`, source])) }),
    sha256: "f500d0abb4fce7d4b7af6b3d4b4520c69ad53f9ed6c127f7b4074afbd7a6faf1",
  },
  {
    name: "share-proofs",
    ...copied(DKG_SPEC, { take: { "share-proofs/vectors.json": "testing/fixtures/vectors.json" } }),
    sha256: "7abdd68dcf271a1f59f8fe02e526d9b39b13e7c456f140f89fa20ff5ae606220",
  },
  {
    name: "gloas",
    origin: "made with the executable consensus specification",
    needs: findPython,
    make: makeGloas,
    sha256: "de2dab745e2abc017dcc93968407c8de58a7f64c5c71ad8e4a64a506011ea42e",
  },
  {
    name: "share-keys",
    origin: originOf(BOOLE),
    make: makeShareKeys,
    sha256: "2b7668dc19b06550c41e220f248c24c3cee9c3923bcd9b2488b96733b284d7cc",
  },
  {
    name: "ssv-spec",
    ...copied(BOOLE, { take: SPEC_TESTS, leave: TOO_LARGE }),
    needs: needsXz,
    archive: "ssv-spec.tar.xz",
    sha256: "18e6021ac5cd0ad3bc8c52b1a4ee02851754cfae06c674d8da68401d56d1cb1e",
  },
  {
    name: "ssv-spec-alan",
    ...copied(ALAN, { take: SPEC_TESTS, leave: [...TOO_LARGE, BOOLE_LEADERS] }),
    needs: needsXz,
    archive: "ssv-spec-alan.tar.xz",
    sha256: "90434b5dd4ea3ec7830ea21656b7db7980292d5329aab9a1ee2d5f12a5c458d9",
  },
  {
    name: "ssv-spec-gloas",
    ...copied(GLOAS, { take: GLOAS_TESTS }),
    needs: needsXz,
    archive: "ssv-spec-gloas.tar.xz",
    sha256: "0329f06b2f238255c70e32eb17303e3b65bf7c28faa0f1341159ed7d30b863fb",
  },
  {
    name: "ssv-spec-other-instance",
    ...copied(OTHER_INSTANCE, { take: atTheirPaths(testsAndStates("qbft")), only: OF_ANOTHER_INSTANCE }),
    needs: needsXz,
    archive: "ssv-spec-other-instance.tar.xz",
    sha256: "ab6410c86b2e105d68148a4a1ef8c40660d9c6c26a4d9f908f57d1854be1f93e",
  },
];
