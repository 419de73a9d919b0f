// What is compared with each source, and where it keeps the protocol.
import { anchorForks, anchorNetworks } from "./checks/anchor.mjs";
import { beaconRoutes } from "./checks/beacon-api.mjs";
import { chainDeadlines, chainForks } from "./checks/consensus.mjs";
import { contractInterface, deployments } from "./checks/contracts.mjs";
import { anchorFlags, ethDocker, ssvSettings, ssvStack } from "./checks/installers.mjs";
import { anchorLimits, dkgLimits, presets, specLimits, ssvLimits } from "./checks/limits.mjs";
import { dkgNetworks, specDomain, ssvNetworks } from "./checks/ssv.mjs";
/** @import { Check } from "./findings.mjs" */

/**
 * @typedef {object} Source
 * @property {Check[]} checks
 * @property {string[]} watched files and folders whose commits are listed; each must exist
 * @property {string[]} [ignored] patterns of files in them that do not count
 * @property {boolean} [isLarge] a temporary clone takes only the files that are read
 */

const GO_TESTS = ["*_test.go", "*.md"];

/** @type {Record<string, Source>} */
export const SOURCES = {
  ssv: {
    checks: [ssvNetworks, ssvLimits, ssvSettings],
    watched: ["networkconfig", "message", "network", "protocol", "eth", "operator/duties", "beacon/goclient", "registry", "config"],
    ignored: GO_TESTS,
  },
  "ssv-spec": {
    checks: [specDomain, specLimits],
    watched: ["p2p", "qbft", "ssv", "types"],
    ignored: ["*_test.go", "*/spectest/*", "types/testingutils"],
    // Its history has gigabytes of generated tests.
    isLarge: true,
  },
  anchor: {
    checks: [anchorNetworks, anchorForks, anchorLimits, anchorFlags],
    watched: ["common", "eth", "message_validator", "network", "qbft_manager", "subnet_service", "validator_store", "cli"].map((name) => `anchor/${name}`),
    ignored: ["*/tests/*", "*/testing/*", "*.md", "*.toml"],
  },
  "ssv-dkg": { checks: [dkgNetworks, dkgLimits], watched: ["pkgs"], ignored: GO_TESTS },
  contracts: { checks: [deployments, contractInterface], watched: ["contracts", "abis", "deployments"], ignored: ["contracts/test"] },
  "consensus-specs": {
    checks: [chainForks, chainDeadlines, presets],
    watched: ["configs/mainnet.yaml", ...["phase0", "altair", "bellatrix", "capella", "deneb", "electra", "fulu", "gloas"].flatMap((fork) => [`specs/${fork}`, `presets/mainnet/${fork}.yaml`])],
    ignored: ["*/light-client/*"],
  },
  "beacon-api": { checks: [beaconRoutes], watched: ["beacon-node-oapi.yaml", "apis", "params", "types"] },
  "eth-docker": { checks: [ethDocker], watched: ["default.env", "ssv.yml", "anchor.yml", "anchor", "ssv-config"] },
  "ssv-stack": { checks: [ssvStack], watched: ["ssv.example.env", "docker-compose.yaml", "prometheus"] },
};
