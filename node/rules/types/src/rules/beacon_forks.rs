//! When each beacon chain fork begins, and its version: from the beacon node's configuration, never compiled
//! in.

use std::collections::BTreeMap;

use super::RulesError;
use super::beacon_spec::{Config, malformed};
use crate::beacon::{BeaconFork, ForkVersion};
use crate::ids::Epoch;

/// One fork of the beacon chain.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BeaconForkRow {
    /// The fork.
    pub fork: BeaconFork,
    /// Its first epoch; [`Epoch::FAR_FUTURE`] when it is not scheduled.
    pub epoch: Epoch,
    /// Its version in signing domains.
    pub version: ForkVersion,
}

/// The forks of one beacon chain in order. Always includes genesis; omits forks unknown to the beacon node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BeaconForkSchedule {
    first: BeaconForkRow,
    rows: Vec<BeaconForkRow>,
}

impl BeaconForkSchedule {
    /// Reads `<FORK>_FORK_EPOCH` and `<FORK>_FORK_VERSION` from the `/eth/v1/config/spec` response.
    ///
    /// The forks up to Electra are required, scheduled or not. A later one may be missing, unless it has an
    /// epoch.
    ///
    /// # Errors
    /// [`RulesError`], naming the key that is missing or malformed, or whose fork is out of order.
    pub fn from_config(
        config: &BTreeMap<String, String>,
        genesis_version: ForkVersion,
    ) -> Result<Self, RulesError> {
        let config = Config(config);
        let first = BeaconForkRow { fork: BeaconFork::Phase0, epoch: Epoch(0), version: genesis_version };
        let mut rows = vec![first];
        let mut last = first.epoch;
        for fork in BeaconFork::ALL.into_iter().skip(1) {
            let upper = fork.name().to_ascii_uppercase();
            let (epoch_key, version_key) = (format!("{upper}_FORK_EPOCH"), format!("{upper}_FORK_VERSION"));
            let epoch = config.number(&epoch_key)?.map_or(Epoch::FAR_FUTURE, Epoch);
            let is_configured = config.0.contains_key(&version_key) || epoch != Epoch::FAR_FUTURE;
            if fork > BeaconFork::Electra && !is_configured {
                continue;
            }
            let text = config.text(&version_key)?;
            let version = text.parse().map_err(|_| malformed(&version_key, text, "0x and 8 hex digits"))?;
            if epoch < last {
                return Err(malformed(&epoch_key, &epoch.to_string(), "at or after the fork before it"));
            }
            last = epoch;
            rows.push(BeaconForkRow { fork, epoch, version });
        }
        Ok(Self { first, rows })
    }

    /// The beacon node's forks, in the order of activation.
    #[must_use]
    pub fn rows(&self) -> &[BeaconForkRow] {
        &self.rows
    }

    /// The row of a fork, scheduled or not.
    #[must_use]
    pub fn row(&self, fork: BeaconFork) -> Option<&BeaconForkRow> {
        self.rows.iter().find(|row| row.fork == fork)
    }

    /// The first epoch of a fork; `None` when it is not scheduled.
    #[must_use]
    pub fn epoch_of(&self, fork: BeaconFork) -> Option<Epoch> {
        self.row(fork).map(|row| row.epoch).filter(|epoch| *epoch != Epoch::FAR_FUTURE)
    }

    /// The row in force at an epoch: the last one that has begun.
    #[must_use]
    pub fn current(&self, epoch: Epoch) -> &BeaconForkRow {
        // An unscheduled fork never begins, not even at the last representable epoch.
        let begun = |row: &&BeaconForkRow| row.epoch <= epoch && row.epoch != Epoch::FAR_FUTURE;
        self.rows.iter().rev().find(begun).unwrap_or(&self.first)
    }

    /// The fork in force at an epoch.
    #[must_use]
    pub fn at(&self, epoch: Epoch) -> BeaconFork {
        self.current(epoch).fork
    }
}

#[cfg(test)]
mod tests {
    use super::super::beacon_spec::tests::mainnet_config;
    use super::*;

    fn schedule(rows: &[(&str, &str)]) -> Result<BeaconForkSchedule, RulesError> {
        let mut config = mainnet_config();
        config.extend(rows.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())));
        BeaconForkSchedule::from_config(&config, ForkVersion::default())
    }

    #[test]
    fn gloas_begins_where_the_node_says() {
        let forks =
            schedule(&[("GLOAS_FORK_EPOCH", "500000"), ("GLOAS_FORK_VERSION", "0x07000000")]).unwrap();
        assert_eq!(forks.at(Epoch(499_999)), BeaconFork::Fulu);
        assert_eq!(forks.at(Epoch(500_000)), BeaconFork::Gloas);
        assert_eq!(forks.current(Epoch(500_000)).version, ForkVersion([7, 0, 0, 0]));
        assert_eq!(forks.epoch_of(BeaconFork::Gloas), Some(Epoch(500_000)));
    }

    #[test]
    fn gloas_is_not_there_unless_the_node_says_so() {
        let silent = schedule(&[]).unwrap();
        assert_eq!((silent.at(Epoch(u64::MAX)), silent.row(BeaconFork::Gloas)), (BeaconFork::Fulu, None));
        let never = &u64::MAX.to_string();
        let unscheduled =
            schedule(&[("GLOAS_FORK_EPOCH", never), ("GLOAS_FORK_VERSION", "0x07000000")]).unwrap();
        assert_eq!(unscheduled.at(Epoch(u64::MAX)), BeaconFork::Fulu);
        assert_eq!(unscheduled.epoch_of(BeaconFork::Gloas), None);
        assert!(unscheduled.row(BeaconFork::Gloas).is_some());
        assert!(schedule(&[("GLOAS_FORK_EPOCH", "500000")]).is_err(), "a scheduled fork needs its version");
    }
}
