//! Errors in a network's rules. Each error names the key and the expected value.

use crate::preset::PresetName;
use crate::role::SsvFork;

/// Invalid network rules.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RulesError {
    /// The file is not TOML, lacks a key, or has an unknown key.
    #[error("the network file cannot be read: {0}")]
    File(String),
    /// There is no built-in network of this name.
    #[error(
        "unknown network {name:?}; the built-in networks are {known}. For another network, give a network file"
    )]
    UnknownNetwork {
        /// The name.
        name: String,
        /// Names that exist.
        known: String,
    },
    /// A key has an invalid value.
    #[error("{key}: {problem}")]
    Key {
        /// The key, with its table.
        key: &'static str,
        /// What is wrong, and what is expected.
        problem: String,
    },
    /// A fork has an epoch and no domain, or the other way round where both are needed.
    #[error("forks.{fork} is scheduled, so domains.{fork} is needed")]
    ForkWithoutDomain {
        /// The fork.
        fork: SsvFork,
    },
    /// The beacon node's spec lacks a required value.
    #[error("the beacon node's configuration has no {key}")]
    SpecMissing {
        /// The key of the beacon node's configuration.
        key: String,
    },
    /// The beacon node's value is malformed.
    #[error("the beacon node's {key} is {value:?}, which is not {expected}")]
    SpecMalformed {
        /// The key of the beacon node's configuration.
        key: String,
        /// Its value.
        value: String,
        /// The expected format.
        expected: &'static str,
    },
    /// The beacon node's chain is not the network's.
    #[error("the beacon node is on another network: {key} = {got}, expected {expected}")]
    SpecMismatch {
        /// The key of the beacon node's configuration.
        key: &'static str,
        /// The beacon node's value.
        got: String,
        /// The network's value.
        expected: String,
    },
    /// The beacon node's preset sizes are nonstandard.
    #[error("beacon node preset mismatch: {key} = {got}, but preset {preset} has {expected}")]
    SpecPreset {
        /// The key of the beacon node's configuration.
        key: &'static str,
        /// The beacon node's value.
        got: u64,
        /// The preset.
        preset: PresetName,
        /// The preset's value.
        expected: u64,
    },
}

impl RulesError {
    pub(super) fn key(key: &'static str, problem: impl Into<String>) -> Self {
        Self::Key { key, problem: problem.into() }
    }
}
