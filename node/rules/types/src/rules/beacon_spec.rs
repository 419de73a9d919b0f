//! What the beacon node says about its chain: genesis, fork versions and sizes.
//!
//! Built from the responses of `/eth/v1/config/spec` and `/eth/v1/beacon/genesis`, which are validated here
//! once.

use std::collections::BTreeMap;
use std::str::FromStr;

use super::{BeaconForkSchedule, GasLimitSchedule, RulesError};
use crate::beacon::{BeaconFork, ForkVersion};
use crate::ids::{Epoch, Root};
use crate::preset::PresetName;
use crate::signing::{BeaconDomain, BeaconDomainType, Domains};

/// The `/eth/v1/beacon/genesis` response.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct BeaconGenesis {
    /// Unix seconds of slot 0.
    #[serde(with = "serde_utils::quoted_u64")]
    pub genesis_time: u64,
    /// The chain's id in signatures.
    pub genesis_validators_root: Root,
    /// The first fork version.
    pub genesis_fork_version: ForkVersion,
}

/// A beacon node's chain configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct BeaconSpec {
    /// `CONFIG_NAME`.
    pub config_name: String,
    /// `PRESET_BASE`.
    pub preset: PresetName,
    /// `SECONDS_PER_SLOT`.
    pub seconds_per_slot: u64,
    /// `DEPOSIT_CHAIN_ID`, if it is reported.
    pub deposit_chain_id: Option<u64>,
    /// `SHARD_COMMITTEE_PERIOD`: the epochs that a validator must have been active before it may exit.
    pub shard_committee_period: u64,
    /// Genesis.
    pub genesis: BeaconGenesis,
    /// When each fork begins, and its version.
    pub forks: BeaconForkSchedule,
    /// The gas limits that the network recommends.
    pub gas_limits: GasLimitSchedule,
    /// The beacon node's deadlines, such as `ATTESTATION_DUE_BPS`, in ten-thousandths of a slot.
    pub deadlines: BTreeMap<String, u64>,
}

impl BeaconSpec {
    /// Parses the beacon node's spec and genesis. `config` holds the spec's string values; others are not
    /// needed.
    ///
    /// # Errors
    /// [`RulesError`], naming the bad key.
    pub fn new(config: &BTreeMap<String, String>, genesis: BeaconGenesis) -> Result<Self, RulesError> {
        let forks = BeaconForkSchedule::from_config(config, genesis.genesis_fork_version)?;
        let gas_limits = GasLimitSchedule::from_config(config);
        let deadlines = config.iter().filter(|(key, _)| key.contains("_DUE_BPS"));
        let deadlines = deadlines.filter_map(|(key, text)| Some((key.clone(), text.parse().ok()?))).collect();
        let config = Config(config);
        let preset = match config.text("PRESET_BASE")? {
            "mainnet" => PresetName::Mainnet,
            "minimal" => PresetName::Minimal,
            other => return Err(malformed("PRESET_BASE", other, "mainnet or minimal")),
        };
        config.check_preset_sizes(preset)?;
        let seconds_per_slot = config.number("SECONDS_PER_SLOT")?.unwrap_or(12);
        if seconds_per_slot == 0 {
            return Err(malformed("SECONDS_PER_SLOT", "0", "a positive number"));
        }
        Ok(Self {
            config_name: config.0.get("CONFIG_NAME").cloned().unwrap_or_default(),
            preset,
            seconds_per_slot,
            deposit_chain_id: config.number("DEPOSIT_CHAIN_ID")?,
            shard_committee_period: config.number("SHARD_COMMITTEE_PERIOD")?.unwrap_or(256),
            genesis,
            forks,
            gas_limits,
            deadlines,
        })
    }

    /// The fork in force at an epoch.
    #[must_use]
    pub fn fork_at(&self, epoch: Epoch) -> BeaconFork {
        self.forks.at(epoch)
    }

    /// The version of the fork in force at an epoch.
    #[must_use]
    pub fn version_at(&self, epoch: Epoch) -> ForkVersion {
        self.forks.current(epoch).version
    }

    /// The version of a fork, scheduled or not.
    #[must_use]
    pub fn version_of(&self, fork: BeaconFork) -> Option<ForkVersion> {
        self.forks.row(fork).map(|row| row.version)
    }

    /// What the domains of an epoch are computed from. Without Capella, exits have the epoch's version.
    #[must_use]
    pub fn domains(&self, epoch: Epoch) -> Domains {
        let current = self.version_at(epoch);
        Domains {
            current,
            capella: self.version_of(BeaconFork::Capella).unwrap_or(current),
            genesis: self.genesis.genesis_fork_version,
            genesis_validators_root: self.genesis.genesis_validators_root,
        }
    }

    /// The domain in which an object of this kind is signed at an epoch.
    #[must_use]
    pub fn domain(&self, kind: BeaconDomainType, epoch: Epoch) -> BeaconDomain {
        self.domains(epoch).domain_for(kind)
    }
}

pub(super) fn malformed(key: &str, value: &str, expected: &'static str) -> RulesError {
    RulesError::SpecMalformed { key: key.to_owned(), value: value.to_owned(), expected }
}

/// Typed access to a beacon node's spec.
pub(super) struct Config<'a>(pub(super) &'a BTreeMap<String, String>);

impl Config<'_> {
    pub(super) fn text(&self, key: &str) -> Result<&str, RulesError> {
        self.0.get(key).map(String::as_str).ok_or_else(|| RulesError::SpecMissing { key: key.to_owned() })
    }

    pub(super) fn number(&self, key: &str) -> Result<Option<u64>, RulesError> {
        let Some(text) = self.0.get(key) else {
            return Ok(None);
        };
        u64::from_str(text).map(Some).map_err(|_| malformed(key, text, "a number"))
    }

    /// A beacon node built with other sizes would send containers we cannot decode.
    fn check_preset_sizes(&self, preset: PresetName) -> Result<(), RulesError> {
        let sizes = [
            ("SLOTS_PER_EPOCH", preset.slots_per_epoch()),
            ("EPOCHS_PER_SYNC_COMMITTEE_PERIOD", preset.epochs_per_sync_committee_period()),
            ("SYNC_COMMITTEE_SIZE", preset.sync_committee_size()),
            ("MAX_COMMITTEES_PER_SLOT", preset.max_committees_per_slot()),
            ("SYNC_COMMITTEE_SUBNET_COUNT", PresetName::SYNC_COMMITTEE_SUBNET_COUNT),
            ("TARGET_AGGREGATORS_PER_COMMITTEE", PresetName::TARGET_AGGREGATORS_PER_COMMITTEE),
            (
                "TARGET_AGGREGATORS_PER_SYNC_SUBCOMMITTEE",
                PresetName::TARGET_AGGREGATORS_PER_SYNC_SUBCOMMITTEE,
            ),
        ];
        for (key, expected) in sizes {
            let got = self.number(key)?.unwrap_or(expected);
            if got != expected {
                return Err(RulesError::SpecPreset { key, got, preset, expected });
            }
        }
        Ok(())
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::signing::compute_domain;

    pub(in crate::rules) fn mainnet_config() -> BTreeMap<String, String> {
        let rows = [
            ("CONFIG_NAME", "mainnet"),
            ("PRESET_BASE", "mainnet"),
            ("SECONDS_PER_SLOT", "12"),
            ("SLOTS_PER_EPOCH", "32"),
            ("SYNC_COMMITTEE_SIZE", "512"),
            ("DEPOSIT_CHAIN_ID", "1"),
            ("ALTAIR_FORK_EPOCH", "74240"),
            ("ALTAIR_FORK_VERSION", "0x01000000"),
            ("BELLATRIX_FORK_EPOCH", "144896"),
            ("BELLATRIX_FORK_VERSION", "0x02000000"),
            ("CAPELLA_FORK_EPOCH", "194048"),
            ("CAPELLA_FORK_VERSION", "0x03000000"),
            ("DENEB_FORK_EPOCH", "269568"),
            ("DENEB_FORK_VERSION", "0x04000000"),
            ("ELECTRA_FORK_EPOCH", "364032"),
            ("ELECTRA_FORK_VERSION", "0x05000000"),
            ("FULU_FORK_EPOCH", "411392"),
            ("FULU_FORK_VERSION", "0x06000000"),
        ];
        rows.into_iter().map(|(key, value)| (key.to_owned(), value.to_owned())).collect()
    }

    pub(in crate::rules) fn mainnet_genesis() -> BeaconGenesis {
        BeaconGenesis {
            genesis_time: 1_606_824_023,
            genesis_validators_root: "0x4b363db94e286120d76eb905340fdd4e54bfe9f06bf33ff6cf5ad27f511bfe95"
                .parse()
                .unwrap(),
            genesis_fork_version: ForkVersion::default(),
        }
    }

    fn with(key: &str, value: Option<&str>) -> Result<BeaconSpec, RulesError> {
        let mut config = mainnet_config();
        config.remove(key);
        if let Some(value) = value {
            config.insert(key.to_owned(), value.to_owned());
        }
        BeaconSpec::new(&config, mainnet_genesis())
    }

    #[test]
    fn forks_and_versions_by_epoch() {
        let spec = BeaconSpec::new(&mainnet_config(), mainnet_genesis()).unwrap();
        assert_eq!(spec.fork_at(Epoch(0)), BeaconFork::Phase0);
        assert_eq!(spec.fork_at(Epoch(74_239)), BeaconFork::Phase0);
        assert_eq!(spec.fork_at(Epoch(74_240)), BeaconFork::Altair);
        assert_eq!(spec.fork_at(Epoch(500_000)), BeaconFork::Fulu);
        assert_eq!(spec.version_at(Epoch(364_032)), ForkVersion([5, 0, 0, 0]));
    }

    #[test]
    fn each_kind_of_object_has_its_version() {
        let spec = BeaconSpec::new(&mainnet_config(), mainnet_genesis()).unwrap();
        let root = spec.genesis.genesis_validators_root;
        let late = Epoch(500_000);
        let attester = BeaconDomainType::Attester;
        assert_eq!(spec.domain(attester, late), compute_domain(attester, ForkVersion([6, 0, 0, 0]), root));
        let exit = BeaconDomainType::VoluntaryExit;
        assert_eq!(spec.domain(exit, late), compute_domain(exit, ForkVersion([3, 0, 0, 0]), root));
        assert_eq!(spec.domain(exit, Epoch(0)), spec.domain(exit, late));
        let builder = BeaconDomainType::ApplicationBuilder;
        assert_eq!(spec.domain(builder, late), compute_domain(builder, ForkVersion([0; 4]), Root::ZERO));
        // The domain that every registration on the main network is signed in.
        assert_eq!(
            spec.domain(builder, late).to_string(),
            "0x00000001f5a5fd42d16a20302798ef6ed309979b43003d2320d9f0e8ea9831a9"
        );
    }

    #[test]
    fn errors_name_the_key() {
        let text = |key, value| with(key, value).unwrap_err().to_string();
        assert!(text("PRESET_BASE", None).contains("PRESET_BASE"));
        assert!(text("PRESET_BASE", Some("gnosis")).contains("PRESET_BASE"));
        assert!(text("SLOTS_PER_EPOCH", Some("8")).contains("SLOTS_PER_EPOCH = 8"));
        assert!(text("SECONDS_PER_SLOT", Some("twelve")).contains("SECONDS_PER_SLOT"));
        assert!(text("CAPELLA_FORK_VERSION", None).contains("CAPELLA_FORK_VERSION"));
        assert!(text("CAPELLA_FORK_VERSION", Some("0x03")).contains("CAPELLA_FORK_VERSION"));
        assert!(text("DENEB_FORK_EPOCH", Some("5")).contains("DENEB_FORK_EPOCH"));
    }

    #[test]
    fn an_unknown_later_fork_is_no_error() {
        let mut config = mainnet_config();
        config.remove("FULU_FORK_EPOCH");
        config.remove("FULU_FORK_VERSION");
        let spec = BeaconSpec::new(&config, mainnet_genesis()).unwrap();
        assert_eq!(spec.fork_at(Epoch(u64::MAX)), BeaconFork::Electra);
        assert!(with("FULU_FORK_VERSION", None).is_err(), "a scheduled fork needs its version");
    }
}
