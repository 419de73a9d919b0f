//! The monitors that run beside the duties, in one task, once per slot. They check:
//!
//! * our clock ([`crate::safety::clock_offset`]) and the registry's age ([`crate::safety::freshness`]);
//! * the state of our validators ([`crate::state::condition`]) and committees
//!   ([`crate::monitor::committee_watch`]).
//!
//! [`MonitorState`] holds their results, and what duties report, such as operators that sign different
//! builder registrations ([`crate::monitor::registration_mismatch`]).

use std::collections::HashSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use arc_swap::ArcSwap;
use beacon::BeaconNodes;
use types::beacon::gloas::preferences::ProposerPreferences;
use types::rules::ChainRules;
use types::{Address, BeaconDomainType, OperatorId, PublicKeyBytes, Root, Slot};

use crate::clock::SlotClock;
use crate::ledger::Ledger;
use crate::monitor::committee_watch::{CommitteeMonitor, HealthInputs};
use crate::monitor::lag::CpuLag;
use crate::monitor::quorum_watch::QuorumMonitor;
use crate::monitor::recipients::FeeRecipientHistory;
use crate::monitor::registration_mismatch::{FieldDiffSearch, RegistrationMismatches};
use crate::monitor::results::OutcomeTracker;
use crate::safety::clock_offset::{AlarmChange, ClockState};
use crate::safety::freshness::RegistryFreshness;
use crate::state::condition::{self, ConditionTracker};
use crate::state::directory::{OwnValidator, RegistrySnapshot};
use crate::state::recent_heads::RecentHeads;
use crate::state::validator_statuses::ValidatorStatuses;

/// What the monitors have found: clock offset, CPU lag, committee health and recent duty outcomes.
#[derive(Default)]
pub(crate) struct MonitorState {
    pub disagreements: RegistrationMismatches,
    pub recipients: FeeRecipientHistory,
    pub heads: RecentHeads,
    pub quorums: QuorumMonitor,
    pub committees: CommitteeMonitor,
    pub conditions: ConditionTracker,
    pub results: OutcomeTracker,
    clock: ArcSwap<ClockState>,
    lag: ArcSwap<CpuLag>,
    wrong_recipient_blocks: AtomicU64,
}

impl MonitorState {
    /// Returns the last measured offset of our clock from the beacon nodes' clocks.
    pub(crate) fn clock_state(&self) -> ClockState {
        **self.clock.load()
    }

    /// Returns the last measurement of how long tasks wait for the CPU.
    pub(crate) fn cpu_lag(&self) -> CpuLag {
        **self.lag.load()
    }

    /// Stores the current CPU lag, and returns the previous value.
    pub(crate) fn set_cpu_lag(&self, lag: CpuLag) -> CpuLag {
        *self.lag.swap(Arc::new(lag))
    }

    /// Handles an operator's builder registration whose signing root differs from ours: finds the differing
    /// field, counts the mismatch and logs it.
    pub(crate) fn report_registration_mismatch(
        &self,
        rules: &ChainRules,
        directory: &RegistrySnapshot,
        slot: Slot,
        (operator, theirs): (OperatorId, Root),
        ours: &types::beacon::ValidatorRegistration,
    ) {
        let own = directory.own_validator(&ours.pubkey);
        let guess = self.field_diff_search(rules, own, BeaconDomainType::ApplicationBuilder, slot);
        let difference = guess.registration_diff(ours, theirs);
        self.disagreements.record(operator, slot, ours.pubkey, difference);
        tracing::warn!(
            %slot, %operator, validator = %ours.pubkey, theirs = %difference, our_fee_recipient = %ours.fee_recipient,
            our_gas_limit = ours.gas_limit, our_timestamp = ours.timestamp,
            "builder registration mismatch: an operator signs different values for this validator than this node"
        );
    }

    /// Handles an operator's proposer preferences whose signing root differs from ours: finds the differing
    /// field, counts the mismatch and logs it.
    pub(crate) fn report_preferences_mismatch(
        &self,
        rules: &ChainRules,
        directory: &RegistrySnapshot,
        validator: PublicKeyBytes,
        (operator, theirs): (OperatorId, Root),
        ours: &ProposerPreferences,
    ) {
        let slot = ours.proposal_slot;
        let own = directory.own_validator(&validator);
        let guess = self.field_diff_search(rules, own, BeaconDomainType::ProposerPreferences, slot);
        let difference = guess.preferences_diff(ours, theirs);
        self.disagreements.record(operator, slot, validator, difference);
        tracing::warn!(
            %slot, %operator, %validator, theirs = %difference, our_fee_recipient = %ours.fee_recipient,
            our_gas_limit = ours.target_gas_limit,
            "proposer preferences mismatch with another operator: agree on proposals.gloas_gas_limit, and check that both nodes are up to date"
        );
    }

    /// Prepares a search for the fields in which another operator's builder registration or proposer
    /// preferences differ from ours. Its message contains only a signing root, so the values must be guessed.
    pub(crate) fn field_diff_search(
        &self,
        rules: &ChainRules,
        own: Option<&Arc<OwnValidator>>,
        domain: BeaconDomainType,
        slot: Slot,
    ) -> FieldDiffSearch {
        let owner = own.map(|own| own.owner);
        let former = owner.map(|owner| self.recipients.recipients_since(owner, Slot(0))).unwrap_or_default();
        let network = &rules.network;
        FieldDiffSearch {
            recipients: former.into_iter().chain(owner).chain([Address::ZERO]).collect(),
            epoch_seconds: network.slots_per_epoch().saturating_mul(network.seconds_per_slot),
            domain: rules.beacon.domain(domain, network.epoch_of(slot)),
        }
    }

    /// Counts and logs a block from our beacon node whose fee recipient is not the owner's.
    pub(crate) fn report_wrong_recipient(
        &self,
        validator: PublicKeyBytes,
        slot: Slot,
        wanted: Address,
        paid: Address,
    ) {
        self.wrong_recipient_blocks.fetch_add(1, Ordering::Relaxed);
        tracing::error!(
            %slot, %validator, %wanted, %paid,
            "wrong fee recipient in the beacon node's block: the beacon node did not receive the fee recipients \
             (prepare_beacon_proposer), or overrides them"
        );
    }

    /// Returns the number of blocks that our beacon node built with a wrong fee recipient.
    pub(crate) fn wrong_fee_recipient_count(&self) -> u64 {
        self.wrong_recipient_blocks.load(Ordering::Relaxed)
    }
}

/// The task that checks the clock, the registry, our validators and our committees once per slot.
pub(crate) struct SlotMonitors {
    pub clock: Arc<SlotClock>,
    pub beacon: BeaconNodes,
    pub statuses: ValidatorStatuses,
    pub directory: Arc<ArcSwap<RegistrySnapshot>>,
    pub state: Arc<MonitorState>,
    pub freshness: RegistryFreshness,
    pub ledger: Arc<Ledger>,
    /// Returns the shares that were stopped by a failed write to the slashing protection database.
    pub stopped: Box<dyn Fn() -> HashSet<PublicKeyBytes> + Send + Sync>,
}

impl SlotMonitors {
    /// Runs all checks once per slot, in an endless loop.
    pub(crate) async fn run(self) {
        let mut was_too_old = false;
        loop {
            self.check_clock();
            was_too_old = self.check_registry(was_too_old);
            self.state.recipients.update(
                &self.directory.load(),
                &self.freshness.pending_fee_recipients(),
                self.clock.slot(),
            );
            self.update_validator_statuses();
            self.check_committees();
            let next = self.clock.slot_start_ms(self.clock.next_slot());
            self.clock.try_sleep_until(next).await;
        }
    }

    /// Updates our clock's offset from the beacon nodes, and logs when the alarm is raised or cleared.
    fn check_clock(&self) {
        let offsets: Vec<_> = self.beacon.status().nodes.iter().filter_map(|node| node.clock).collect();
        let before = self.state.clock_state();
        let state = before.with_measurements(&offsets);
        self.state.clock.store(Arc::new(state));
        match before.alarm_change(state) {
            Some(AlarmChange::Raised) => {
                state.excessive_offset().iter().for_each(|offset| tracing::error!("{offset}"));
            }
            Some(AlarmChange::Cleared) => {
                tracing::info!(ahead_millis = ?state.ahead_millis, "this machine's clock is correct again");
            }
            None => {}
        }
    }

    /// Logs when signing stops because the registry is too old, and when it resumes. Returns `true` if it is
    /// too old now.
    fn check_registry(&self, was_too_old: bool) -> bool {
        let age = self.freshness.age();
        match (was_too_old, age.is_too_old()) {
            (false, true) => tracing::error!("{age}"),
            (true, false) => {
                tracing::info!(
                    "the registry is up to date again: signing of attestations and blocks resumes"
                );
            }
            (true, true) | (false, false) => {}
        }
        age.is_too_old()
    }

    /// Recomputes the status of each of our validators, and logs the changes.
    fn update_validator_statuses(&self) {
        let directory = self.directory.load();
        let now = condition::own_validator_conditions(&directory, &self.statuses, &(self.stopped)());
        self.state.conditions.update(now, directory.operator.is_none() && !directory.is_observer);
    }

    /// Updates the health of each of our committees.
    fn check_committees(&self) {
        let sources = HealthInputs {
            rules: &self.clock.rules().network,
            directory: &self.directory.load(),
            statuses: &self.statuses,
            quorums: &self.state.quorums,
            ledger: &self.ledger,
        };
        self.state.committees.update_health(sources, self.clock.slot());
    }
}

#[cfg(test)]
pub(crate) mod monitor_tests;
#[cfg(test)]
mod tests;
