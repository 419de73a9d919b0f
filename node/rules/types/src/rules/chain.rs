//! A network on its beacon chain: the one place where slots have wall-clock times.

use std::sync::Arc;
use std::time::Duration;

use super::roles::EARLY_MILLIS;
use super::{BeaconSpec, NetworkRules, Opening, RoleRules, RoundEnd, RulesError, whole_millis};
use crate::beacon::BeaconFork;
use crate::ids::{Epoch, Round, Slot};
use crate::role::{RunnerRole, SsvFork};

/// A network's rules and its beacon chain's spec.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ChainRules {
    /// The network, with this beacon chain's genesis time and date of Glamsterdam.
    pub network: Arc<NetworkRules>,
    /// Its beacon chain.
    pub beacon: Arc<BeaconSpec>,
}

/// The SSV fork and beacon fork of a slot. They determine the format of the slot's duties and messages,
/// whatever the current time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct SlotForks {
    /// The SSV fork.
    pub ssv: SsvFork,
    /// The beacon fork.
    pub beacon: BeaconFork,
}

impl SlotForks {
    /// The SSV fork whose message size limits apply: at Gloas slots always Boole, whether it has begun or
    /// not.
    #[must_use]
    pub const fn sizes(self) -> SsvFork {
        if self.beacon.is_gloas() { SsvFork::Boole } else { self.ssv }
    }
}

/// When a slot's messages are accepted, in Unix milliseconds, ends included.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SlotWindow {
    /// The first moment.
    pub earliest: u64,
    /// The end; `None` if unlimited.
    pub latest: Option<u64>,
}

impl ChainRules {
    /// Clock skew tolerance, added to the end of a message's window (`ssv message/validation/const.go`). The
    /// window starts at the role's [`Opening`].
    pub const CLOCK_TOLERANCE_MILLIS: u64 = 50;
    /// Grace period for a message after its last useful slot.
    pub const LATE_MARGIN_MILLIS: u64 = 3_000;

    /// Puts a network and its beacon chain together.
    ///
    /// # Errors
    /// [`RulesError::SpecMismatch`]: the beacon node serves another network.
    pub fn new(mut network: Arc<NetworkRules>, beacon: Arc<BeaconSpec>) -> Result<Self, RulesError> {
        let mismatch = |key, got: String, expected: String| RulesError::SpecMismatch { key, got, expected };
        if beacon.preset != network.preset {
            return Err(mismatch("PRESET_BASE", beacon.preset.to_string(), network.preset.to_string()));
        }
        if beacon.seconds_per_slot != network.seconds_per_slot {
            let (got, expected) = (beacon.seconds_per_slot, network.seconds_per_slot);
            return Err(mismatch("SECONDS_PER_SLOT", got.to_string(), expected.to_string()));
        }
        if let Some(chain_id) = beacon.deposit_chain_id.filter(|id| *id != network.chain_id) {
            return Err(mismatch("DEPOSIT_CHAIN_ID", chain_id.to_string(), network.chain_id.to_string()));
        }
        let dated = Arc::make_mut(&mut network);
        dated.genesis_time = Some(beacon.genesis.genesis_time);
        dated.glamsterdam = dated.glamsterdam.on(&beacon);
        Ok(Self { network, beacon })
    }

    /// The gas limit that is scheduled for an epoch's proposer preferences. On a public network that is SSV's
    /// own, because all operators must sign the same whatever their beacon nodes say.
    #[must_use]
    pub fn scheduled_gas_limit(&self, epoch: Epoch) -> Option<u64> {
        match self.network.glamsterdam_gas_limit {
            Some(gas_limit) => self.network.glamsterdam.has_begun(epoch).then_some(gas_limit),
            None => self.beacon.gas_limits.at(epoch),
        }
    }

    /// Unix milliseconds of the start of a slot; saturates for slots that never come.
    #[must_use]
    pub fn slot_start_millis(&self, slot: Slot) -> u64 {
        let genesis = self.beacon.genesis.genesis_time.saturating_mul(1000);
        genesis.saturating_add(slot.get().saturating_mul(self.network.slot_millis()))
    }

    /// Unix milliseconds of a time of the [`super::Timetable`] in a slot.
    #[must_use]
    pub fn millis_at(&self, slot: Slot, time: Duration) -> u64 {
        self.slot_start_millis(slot).saturating_add(whole_millis(time))
    }

    /// The slot at a moment; `None` before genesis.
    #[must_use]
    pub fn slot_at(&self, unix_millis: u64) -> Option<Slot> {
        let genesis = self.beacon.genesis.genesis_time.saturating_mul(1000);
        let since = unix_millis.checked_sub(genesis)?;
        since.checked_div(self.network.slot_millis()).map(Slot)
    }

    /// The epoch at a moment; `None` before genesis.
    #[must_use]
    pub fn epoch_at(&self, unix_millis: u64) -> Option<Epoch> {
        self.slot_at(unix_millis).map(|slot| self.network.epoch_of(slot))
    }

    /// The forks of a duty or a message of this slot.
    #[must_use]
    pub fn forks_at(&self, slot: Slot) -> SlotForks {
        let epoch = self.network.epoch_of(slot);
        SlotForks { ssv: self.network.forks.at(epoch), beacon: self.beacon.forks.at(epoch) }
    }

    /// The rules of a role at a slot, or `None` where its forks do not have the role.
    #[must_use]
    pub fn role_rules(&self, slot: Slot, role: RunnerRole) -> Option<RoleRules> {
        self.network.role_rules(self.forks_at(slot), role)
    }

    /// When a round of a duty at a slot ends; `None` for a role without consensus, or that the slot does not
    /// have.
    #[must_use]
    pub fn round_end(&self, slot: Slot, role: RunnerRole, round: Round) -> Option<RoundEnd> {
        self.network.round_end(self.forks_at(slot), role, round)
    }

    /// When a message of `slot` is accepted under these role rules.
    #[must_use]
    pub fn window(&self, slot: Slot, rules: &RoleRules) -> SlotWindow {
        let earliest = match rules.opening {
            Opening::BeforeSlot(millis) => self.slot_start_millis(slot).saturating_sub(millis),
            Opening::EpochBefore => {
                let before = Epoch(self.network.epoch_of(slot).get().saturating_sub(1));
                self.slot_start_millis(self.network.first_slot(before)).saturating_sub(EARLY_MILLIS)
            }
        };
        let latest = rules.ttl_slots.map(|ttl| {
            self.slot_start_millis(slot.saturating_add(ttl))
                .saturating_add(Self::LATE_MARGIN_MILLIS)
                .saturating_add(Self::CLOCK_TOLERANCE_MILLIS)
        });
        SlotWindow { earliest, latest }
    }
}

#[cfg(test)]
mod tests {
    use super::super::beacon_spec::tests::{mainnet_config, mainnet_genesis};
    use super::*;

    fn chain() -> ChainRules {
        let network = NetworkRules::builtin("mainnet").unwrap();
        let beacon = BeaconSpec::new(&mainnet_config(), mainnet_genesis()).unwrap();
        ChainRules::new(Arc::new(network), Arc::new(beacon)).unwrap()
    }

    #[test]
    fn slots_have_times() {
        let chain = chain();
        let genesis = 1_606_824_023_000;
        assert_eq!(chain.slot_start_millis(Slot(1)), genesis + 12_000);
        assert_eq!(chain.slot_at(genesis - 1), None);
        assert_eq!(chain.slot_at(genesis + 11_999), Some(Slot(0)));
        assert_eq!(chain.slot_at(genesis + 12_000), Some(Slot(1)));
        assert_eq!(chain.epoch_at(genesis + 32 * 12_000), Some(Epoch(1)));
    }

    /// Gloas from epoch 500000 on.
    fn gloas_chain() -> ChainRules {
        let mut config = mainnet_config();
        config.insert("GLOAS_FORK_EPOCH".to_owned(), "500000".to_owned());
        config.insert("GLOAS_FORK_VERSION".to_owned(), "0x07000000".to_owned());
        let beacon = BeaconSpec::new(&config, mainnet_genesis()).unwrap();
        ChainRules { beacon: Arc::new(beacon), ..chain() }
    }

    #[test]
    fn a_slot_has_two_forks() {
        let chain = gloas_chain();
        let first = chain.network.first_slot(Epoch(500_000));
        let before = SlotForks { ssv: SsvFork::Alan, beacon: BeaconFork::Fulu };
        let after = SlotForks { ssv: SsvFork::Alan, beacon: BeaconFork::Gloas };
        assert_eq!(chain.forks_at(Slot(first.get() - 1)), before);
        assert_eq!(chain.forks_at(first), after);
        assert_eq!([before.sizes(), after.sizes()], [SsvFork::Alan, SsvFork::Boole]);
    }

    #[test]
    fn published_windows() {
        let chain = chain();
        let start = chain.slot_start_millis(Slot(100));
        let window = |role| chain.window(Slot(100), &chain.role_rules(Slot(100), role).unwrap());
        let committee = window(RunnerRole::Committee);
        assert_eq!(committee.earliest, start - 1_050);
        assert_eq!(committee.latest, Some(start + 411_050));
        assert_eq!(window(RunnerRole::Proposer).latest, Some(start + 39_050));
        assert_eq!(window(RunnerRole::VoluntaryExit).latest, None);
    }

    #[test]
    fn published_windows_at_gloas() {
        let chain = gloas_chain();
        let first = chain.network.first_slot(Epoch(500_000));
        let slot = Slot(first.get() + 5);
        let start = chain.slot_start_millis(slot);
        let window = |role| chain.window(slot, &chain.role_rules(slot, role).unwrap());
        assert_eq!(window(RunnerRole::Committee).earliest, start - 1_050);
        let votes = window(RunnerRole::PayloadAttester);
        assert_eq!((votes.earliest, votes.latest), (start - 1_050, Some(start + 39_050)));
        let preferences = window(RunnerRole::ProposerPreferences);
        assert_eq!(preferences.earliest, chain.slot_start_millis(Slot(first.get() - 32)) - 1_050);
        assert_eq!(preferences.latest, Some(start + 27_050));
    }

    #[test]
    fn another_chain_is_refused_by_its_key() {
        let refused = |key: &str, value: &str| {
            let mut config = mainnet_config();
            config.insert(key.to_owned(), value.to_owned());
            let beacon = BeaconSpec::new(&config, mainnet_genesis()).unwrap();
            let network = Arc::new(NetworkRules::builtin("mainnet").unwrap());
            ChainRules::new(network, Arc::new(beacon)).unwrap_err().to_string()
        };
        assert!(refused("SECONDS_PER_SLOT", "6").contains("SECONDS_PER_SLOT = 6"));
        assert!(refused("DEPOSIT_CHAIN_ID", "5").contains("DEPOSIT_CHAIN_ID = 5"));
    }
}
