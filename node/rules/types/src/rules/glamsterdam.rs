//! SSV's fork Glamsterdam: when it begins, and which registrations are valid on either side of it.
//!
//! It changes no domain or topic and is independent of Boole, so it is no row of the
//! [`ForkSchedule`](super::ForkSchedule).

use super::{BeaconSpec, NetworkRules};
use crate::beacon::BeaconFork;
use crate::ids::{Address, Epoch};

/// When Glamsterdam begins on a network.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Glamsterdam {
    /// It is not scheduled.
    Never,
    /// In this epoch, whatever beacon nodes say: it has passed, or a network file names it.
    At(Epoch),
    /// With Gloas, which is expected in this epoch. The beacon nodes' date replaces it.
    WithGloas(Epoch),
}

impl Glamsterdam {
    /// Its first epoch, if it is scheduled.
    #[must_use]
    pub const fn epoch(self) -> Option<Epoch> {
        match self {
            Self::Never => None,
            Self::At(epoch) | Self::WithGloas(epoch) => Some(epoch),
        }
    }

    /// Whether it is in force in an epoch.
    #[must_use]
    pub fn has_begun(self, epoch: Epoch) -> bool {
        self.epoch().is_some_and(|first| first <= epoch)
    }

    /// The date on this beacon chain.
    pub(super) fn on(self, beacon: &BeaconSpec) -> Self {
        match self {
            Self::WithGloas(_) => beacon.forks.epoch_of(BeaconFork::Gloas).map_or(Self::Never, Self::At),
            Self::Never | Self::At(_) => self,
        }
    }
}

/// A registry contract on its chain. The proofs of a registration hold for one only.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Deployment {
    /// Execution chain id.
    pub chain_id: u64,
    /// The registry contract (its proxy).
    pub contract: Address,
}

/// What the `shares` bytes of a registration consist of.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ShareLayout {
    /// Before Glamsterdam: the owner-nonce signature, share keys and encrypted shares.
    Plain,
    /// From Glamsterdam on: also a proof of possession for each share, made for this deployment.
    Proven(Deployment),
}

/// Which layout a registration needs, by the time of its block. The clock never decides.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct LayoutSchedule {
    /// What proofs are made for.
    pub deployment: Deployment,
    /// Unix seconds from which blocks need proofs; `None` if the fork is not scheduled.
    pub proofs_from: Option<u64>,
}

impl LayoutSchedule {
    /// The only valid layout in a block with this timestamp.
    #[must_use]
    pub fn at(&self, block_time: u64) -> ShareLayout {
        if self.proofs_from.is_some_and(|first| first <= block_time) {
            ShareLayout::Proven(self.deployment)
        } else {
            ShareLayout::Plain
        }
    }
}

/// A network file gives Glamsterdam an epoch, and nothing says when that epoch is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the time of the fork Glamsterdam is not known: add genesis_time to the network file")]
pub struct UndatedFork;

impl NetworkRules {
    /// The registry contract on its chain.
    #[must_use]
    pub const fn deployment(&self) -> Deployment {
        Deployment { chain_id: self.chain_id, contract: self.contract }
    }

    /// The layouts of registrations. The network of a [`ChainRules`](super::ChainRules) has the beacon nodes'
    /// date, and always an answer.
    ///
    /// # Errors
    /// [`UndatedFork`]
    pub fn layouts(&self) -> Result<LayoutSchedule, UndatedFork> {
        let proofs_from = match self.glamsterdam.epoch() {
            None => None,
            Some(epoch) => {
                let since_genesis = self.first_slot(epoch).get().saturating_mul(self.seconds_per_slot);
                Some(self.genesis_time.ok_or(UndatedFork)?.saturating_add(since_genesis))
            }
        };
        Ok(LayoutSchedule { deployment: self.deployment(), proofs_from })
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::super::ChainRules;
    use super::super::beacon_spec::tests::{mainnet_config, mainnet_genesis};
    use super::*;

    fn proofs_from(rules: &NetworkRules) -> Option<u64> {
        rules.layouts().unwrap().proofs_from
    }

    fn mainnet_with_gloas(epoch: Option<u64>) -> ChainRules {
        let mut config = mainnet_config();
        if let Some(epoch) = epoch {
            config.insert("GLOAS_FORK_EPOCH".to_owned(), epoch.to_string());
            config.insert("GLOAS_FORK_VERSION".to_owned(), "0x07000000".to_owned());
        }
        let beacon = BeaconSpec::new(&config, mainnet_genesis()).unwrap();
        ChainRules::new(Arc::new(NetworkRules::builtin("mainnet").unwrap()), Arc::new(beacon)).unwrap()
    }

    /// The times are those in the comments of `ssv networkconfig/*.go`.
    #[test]
    fn published_times() {
        for (name, time) in [("mainnet", 1_800_974_423), ("hoodi", 1_797_361_944), ("sepolia", 1_791_294_816)]
        {
            assert_eq!(proofs_from(&NetworkRules::builtin(name).unwrap()), Some(time), "{name}");
        }
    }

    #[test]
    fn proofs_are_needed_from_the_first_second() {
        let rules = NetworkRules::builtin("hoodi").unwrap();
        let layouts = rules.layouts().unwrap();
        assert_eq!(layouts.at(1_797_361_943), ShareLayout::Plain);
        assert_eq!(layouts.at(1_797_361_944), ShareLayout::Proven(rules.deployment()));
    }

    #[test]
    fn the_main_network_forks_when_its_beacon_nodes_begin_gloas() {
        let later = mainnet_with_gloas(Some(505_700));
        assert_eq!(proofs_from(&later.network), Some(1_800_974_423 + 100 * 384));
        assert!(!later.network.glamsterdam.has_begun(Epoch(505_699)));
        assert!(later.network.glamsterdam.has_begun(Epoch(505_700)));
        assert_eq!(proofs_from(&mainnet_with_gloas(None).network), None);
        assert_eq!(proofs_from(&mainnet_with_gloas(Some(u64::MAX)).network), None);
    }

    #[test]
    fn preferences_have_the_gas_limit_of_ssv_from_the_fork_on() {
        let chain = mainnet_with_gloas(Some(505_700));
        assert_eq!(chain.scheduled_gas_limit(Epoch(505_699)), None);
        assert_eq!(chain.scheduled_gas_limit(Epoch(505_700)), Some(200_000_000));
    }
}
