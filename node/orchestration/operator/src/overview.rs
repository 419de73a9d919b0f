//! A read-only view of a running node's validators, their duties and gossip.

mod committees;
mod readiness;
mod slot_checks;
pub(crate) mod subnet_activity;
pub(crate) mod upcoming;

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use health::committee::Committees;
use journal::{DutyLog, DutyRecord, Figures, Heard, LogError, Selection};
use types::{Address, CommitteeId, PublicKeyBytes, Slot};

use self::slot_checks::SlotCheckResults;
use crate::clock::SlotClock;
use crate::committee::context::Context;
use crate::drops::DropCounters;
use crate::intake::verdicts::{GossipCounts, VerdictCounters};
use crate::ledger::committee_votes::DoubleVote;
use crate::ledger::journal_writer::JournalWriter;
use crate::ledger::recent_inclusion::RoleInclusion;
use crate::ledger::{DutyCounts, Ledger};
use crate::monitor::lag::CpuLag;
use crate::monitor::registration_mismatch::RegistrationMismatch;
use crate::monitor::results::DutyOutcomes;
use crate::monitor::state::MonitorState;
use crate::safety::clock_offset::ClockState;
use crate::safety::doppelganger::{DoppelgangerHandle, DoppelgangerStatus};
use crate::safety::duplicate_instance::SearchStage;
use crate::safety::freshness::{RegistryAge, RegistryFreshness};
use crate::state::condition::{self, AssignedValidator, ValidatorCondition};
use crate::state::costs::DutyCost;
use crate::state::directory::RegistrySnapshot;
use crate::state::duty_cache::{CachePolicy, DutyCache};
use crate::state::ranks::{PriorityTable, PriorityTier};
use crate::state::validator_statuses::{Statuses, ValidatorStatuses};

/// Slots in which a node finds peers under its own peer id, after its first search for a duplicate instance.
const RECONNECT_SLOTS: u64 = 4;
/// Slots in which a node that had no validator looks up its first one, searches for a duplicate instance and
/// finds peers. A new validator signs nothing this soon.
const FIRST_VALIDATOR_SLOTS: u64 = 8;

/// A snapshot of the state of an operator's node, for the API and the readiness check.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Status {
    /// The number of validators registered on the SSV network.
    pub known_validators: usize,
    /// Validators of which this operator holds a share, including liquidated ones.
    pub own_validators: usize,
    /// While this node searches for a duplicate instance of its operator, the number of peers that it is
    /// connected to for the search. `None` once it performs duties.
    pub searching: Option<usize>,
    /// Whether the search of gossip for a duplicate instance of this operator is taking longer than expected.
    /// This node misses its duties until the search ends.
    pub searches_in_vain: bool,
    /// Whether the first search for a duplicate instance of this operator has finished. The search is
    /// repeated after an interruption, such as a time without peers.
    pub has_worked: bool,
    /// Whether that first search has only just finished.
    pub has_just_searched: bool,
    /// Whether the node had no validator until a few slots ago.
    pub was_just_idle: bool,
    /// Shares that can sign.
    pub ready_shares: usize,
    /// The health of our committees.
    pub committees: Arc<Committees>,
    /// The number of validators that wait after the start (`safety.doppelganger`), but were added while the
    /// node was running, or whose cluster has a lower scheduling priority ([`PriorityTier`]). The readiness
    /// check reports them separately, so that one owner's validators do not make the node unready. This is 0
    /// unless the node serves several owners and at least one validator has passed the check.
    pub watched_newcomers: usize,
    /// Shares that stopped signing because a write to the slashing protection database failed.
    pub stopped_shares: usize,
    /// Whether our validators' duties for the current epoch are known.
    pub duties_known: bool,
    /// Totals of duties by outcome since the node started.
    pub balance: DutyCounts,
    /// The number of writes to the duty journal (the on-disk log of duties) that were dropped.
    pub journal_writes_left_out: u64,
    /// The number of gossip messages that failed validation, for each validation rule.
    pub refusals: Vec<(&'static str, u64)>,
    /// The number of messages and jobs that were dropped at a capacity limit, for each reason.
    pub drops: Vec<(&'static str, u64)>,
    /// Progress of the doppelganger check, or `None` if it withholds nothing and `safety.doppelganger` is
    /// off.
    pub observation: Option<DoppelgangerStatus>,
    /// How far our copy of the SSV contract's registry is behind: the age of the last execution block read.
    pub registry_age: RegistryAge,
    /// The offset of our clock from the beacon nodes' clocks.
    pub clock: ClockState,
    /// Operators whose builder registrations differ from ours.
    pub disagreements: Vec<RegistrationMismatch>,
    /// The number of blocks that our beacon node built with a fee recipient other than the owner's.
    pub strange_blocks: u64,
    /// The outcomes of the latest committee duties.
    pub results: DutyOutcomes,
    /// What the chain did with the recently submitted duties of each role.
    pub inclusion: Arc<[RoleInclusion]>,
    /// How long this node's tasks wait for the CPU.
    pub lag: CpuLag,
    /// The number of key shares that cannot sign until the beacon nodes have confirmed our clock.
    pub waiting_shares: usize,
    /// The number of key shares that are waiting for a beacon node to report the justified epoch, which sets
    /// their source epoch watermark. Until then the watermark is a cautious estimate, and attestations with a
    /// lower source epoch are refused.
    pub open_sources: usize,
    /// Validators that moved here from other operators and must still wait before they sign.
    pub held_after_moves: usize,
    /// The number of key shares that cannot attest because their slashing protection watermarks (the highest
    /// recorded source and target epochs) are higher than those of a current attestation.
    pub blocked_shares: usize,
    /// Whether all key shares skip the rest of this epoch's attestations as a precaution against slashing.
    /// This happens if the slashing protection database is new, restored or long unused, or the registry was
    /// rebuilt.
    pub sits_out: bool,
    /// The number of our validators whose beacon chain status is unknown, so that their duties are unknown
    /// too.
    pub unknown_validators: usize,
    /// The error of the last status request for our validators, if it failed.
    pub validators_failure: Option<String>,
    /// The kind of duties (attester, proposer or sync committee) that the beacon nodes repeatedly fail to
    /// provide, if any.
    pub unknown_duties: Option<&'static str>,
    /// A future slot for which this operator already sent messages while its clock was fast. It sends nothing
    /// more until that slot has passed, so that it cannot contradict those messages.
    pub silent_until: Option<Slot>,
    /// The beacon nodes' head slot, if our clock is more than a slot behind it. This reveals a slow clock
    /// even if the beacon nodes run on our host, where comparing our clock with theirs shows no offset.
    pub chain_ahead: Option<Slot>,
    /// The slot that other operators of one of our committees are working on, if our clock is more than a
    /// slot behind it. This reveals a slow clock even if our beacon node's clock is equally slow.
    pub committee_ahead: Option<Slot>,
    /// The error of the slashing protection database, while writes to it are failing.
    pub history_failure: Option<String>,
    /// Proposals that failed since the node started.
    pub failed_proposals: u64,
    /// The slot length in milliseconds.
    pub slot_millis: u64,
}

/// A read-only view of a running node's state, for the API.
pub struct Overview {
    pub(crate) clock: Arc<SlotClock>,
    pub(crate) directory: Arc<ArcSwap<RegistrySnapshot>>,
    pub(crate) statuses: ValidatorStatuses,
    pub(crate) duty_cache: Arc<DutyCache>,
    pub(crate) ledger: Arc<Ledger>,
    pub(crate) journal: JournalWriter,
    pub(crate) log: DutyLog,
    pub(crate) monitors: Arc<MonitorState>,
    pub(crate) doppelganger: DoppelgangerHandle,
    pub(crate) freshness: RegistryFreshness,
    pub(crate) verdicts: VerdictCounters,
    pub(crate) drops: DropCounters,
    pub(crate) findings: ArcSwap<SlotCheckResults>,
    /// The state needed for signing. `None` if the node runs as an observer, which signs nothing.
    pub(crate) signing: Option<Arc<Context>>,
}

impl Overview {
    /// Keeps the search for a duplicate instance from ending, and so duties from starting, while `is_held`.
    pub fn hold_duplicate_search(&self, is_held: bool) {
        if let Some(context) = &self.signing {
            context.identity.duplicate_detector().hold_search(is_held);
        }
    }

    /// Returns a snapshot of the node's status.
    #[must_use]
    pub fn status(&self) -> Status {
        let (directory, epoch, monitors) = (self.directory.load(), self.clock.epoch(), &self.monitors);
        let detector = self.signing.as_ref().map(|context| context.identity.duplicate_detector());
        let searching = detector.and_then(|detector| match *detector.subscribe_to_stage().borrow() {
            SearchStage::Hidden { peers } => Some(peers),
            SearchStage::Silent => Some(0),
            SearchStage::Active => None,
        });
        // Readiness requires fetched duties only for clusters that already attest. Otherwise anyone could
        // keep this node unready by registering a new validator in every block.
        let ranks = self.priority_table();
        let established = directory
            .operated_validators()
            .filter(|own| ranks.cluster_priority((own.committee, own.owner)) == PriorityTier::Established);
        let asked = self.statuses.indices_of(established, |validator| validator.attests_in(epoch));
        let (slot, signer) = (self.clock.slot(), self.signing.as_ref().map(|context| &context.signer));
        let (findings, unknown_validators) =
            (**self.findings.load(), self.statuses.unknown_status_count(&directory, epoch));
        let validators_failure = self.statuses.last_error();
        // A validator whose beacon chain status is unknown makes the node unready only if the status request
        // failed, or no cluster is attesting successfully. Otherwise anyone could make it unready just by
        // registering a validator, since fetching the status takes time.
        let lacks_statuses = unknown_validators > 0 && (asked.is_empty() || validators_failure.is_some());
        let observation = self.doppelganger.lock().status(epoch);
        let since_search = detector.and_then(|detector| detector.time_since_first_search());
        let reconnect_time = Duration::from_millis(self.clock.slot_millis().saturating_mul(RECONNECT_SLOTS));
        Status {
            known_validators: directory.validator_count(),
            own_validators: directory.own_validators().count(),
            searching,
            searches_in_vain: detector.is_some_and(|detector| detector.is_search_overdue()),
            has_worked: since_search.is_some(),
            has_just_searched: since_search.is_some_and(|time| time < reconnect_time),
            was_just_idle: monitors
                .committees
                .last_idle_slot()
                .is_some_and(|idle| (idle..=idle.saturating_add(FIRST_VALIDATOR_SLOTS)).contains(&slot)),
            ready_shares: self.signing.as_ref().map_or(0, |context| context.signer.ready_share_count()),
            committees: self.committee_health().1,
            watched_newcomers: self.count_new_in_doppelganger_check(&directory, &ranks),
            stopped_shares: self.disabled_shares().len(),
            duties_known: !lacks_statuses
                && (asked.is_empty()
                    || self.duty_cache.has_attesters(epoch, &asked, CachePolicy::for_registry(&directory))),
            balance: self.ledger.duty_counts(),
            journal_writes_left_out: self.journal.dropped_writes(),
            refusals: self.verdicts.refusal_counts(),
            drops: self.drops.counts(),
            observation,
            registry_age: self.freshness.age(),
            clock: monitors.clock_state(),
            disagreements: monitors.disagreements.all(),
            strange_blocks: monitors.wrong_fee_recipient_count(),
            results: monitors.results.summarise(slot, self.clock.slots_per_epoch()),
            inclusion: self.ledger.recent_inclusion(),
            lag: monitors.cpu_lag(),
            waiting_shares: self.waiting_share_count(),
            open_sources: signer.map_or(0, |signer| signer.count_awaiting_justified_epoch()),
            held_after_moves: signer.map_or(0, |signer| signer.pending_handover_count()),
            blocked_shares: findings.blocked_shares,
            sits_out: findings.sits_out == Some(epoch),
            unknown_validators,
            validators_failure,
            unknown_duties: findings.unknown_duties,
            silent_until: findings.silent_until.filter(|until| *until >= slot),
            chain_ahead: findings.reached.filter(|reached| *reached > slot.next()),
            committee_ahead: self.peer_slot_if_ahead(&directory, slot),
            history_failure: signer.and_then(|signer| signer.database_failure()),
            failed_proposals: self.ledger.failed_proposals(),
            slot_millis: self.clock.slot_millis(),
        }
    }

    /// Returns the number of key shares that cannot sign until the beacon nodes have confirmed our clock.
    /// This is cheaper than [`Self::status`], which iterates over all validators.
    #[must_use]
    pub fn waiting_share_count(&self) -> usize {
        self.signing.as_ref().map_or(0, |context| context.signer.count_awaiting_clock_check())
    }

    /// Counts the validators still in the doppelganger check that were added while the node was running, or
    /// have a lower scheduling priority. See [`Status::watched_newcomers`].
    fn count_new_in_doppelganger_check(&self, directory: &RegistrySnapshot, ranks: &PriorityTable) -> usize {
        if !directory.has_several_owners {
            return 0;
        }
        let watch = self.doppelganger.lock();
        let known = self.statuses.snapshot();
        let mut count = 0_usize;
        let mut signs = false;
        for own in directory.own_validators() {
            let index = known.get(&own.public_key).map(|validator| validator.index);
            let Some(waits) = index.and_then(|index| watch.waits_after_start(index)) else { continue };
            if !waits {
                signs = true;
            } else if own.joined.is_some()
                || ranks.cluster_priority((own.committee, own.owner)) != PriorityTier::Established
            {
                count = count.saturating_add(1);
            }
        }
        if signs { count } else { 0 }
    }

    /// Returns the scheduling priority of each cluster.
    fn priority_table(&self) -> Arc<PriorityTable> {
        self.signing.as_ref().map(|context| Arc::clone(&context.ranks.table())).unwrap_or_default()
    }

    /// Returns the slot that other operators are working on, if our clock is more than a slot behind it. Only
    /// messages in committees whose attestations have been succeeding are used as evidence.
    fn peer_slot_if_ahead(&self, directory: &RegistrySnapshot, now: Slot) -> Option<Slot> {
        let ranks = self.priority_table();
        self.monitors.quorums.peer_slot_if_ahead(directory, now, |committee| {
            ranks.committee_priority(committee) == PriorityTier::Established
        })
    }

    /// Returns the scheduling priority of an owner's cluster in a committee. Returns `None` if this node runs
    /// as an observer.
    #[must_use]
    pub fn cluster_priority(&self, committee: CommitteeId, owner: Address) -> Option<PriorityTier> {
        Some(self.signing.as_ref()?.ranks.table().cluster_priority((committee, owner)))
    }

    /// Returns, for each validator owner, the signatures, messages and CPU time that this node spent on its
    /// duties in the last [`DutyCost::SLOTS`] slots.
    #[must_use]
    pub fn costs_by_owner(&self) -> BTreeMap<Address, DutyCost> {
        let costs = self.signing.as_ref().map(|context| context.costs.costs_by_owner(self.clock.slot()));
        costs.unwrap_or_default()
    }

    /// Returns the operators of all our committees.
    #[must_use]
    pub fn operators(&self) -> std::collections::BTreeSet<types::OperatorId> {
        self.directory.load().own_committees().flat_map(|own| &own.members).copied().collect()
    }

    /// Returns `true` if at least one share can sign.
    #[must_use]
    pub fn can_sign(&self) -> bool {
        self.signing.as_ref().is_some_and(|context| context.signer.ready_share_count() > 0)
    }

    /// Returns whether one of our validators proposes in `slot`, or `None` if the epoch's proposers are
    /// unknown.
    #[must_use]
    pub fn has_own_proposal(&self, slot: Slot) -> Option<bool> {
        let (directory, epoch) = (self.directory.load(), self.clock.epoch_of(slot));
        let is_own = |duty: &beacon::ProposerDuty| directory.operates_validator(&duty.public_key);
        self.duty_cache
            .has_proposers(epoch)
            .then(|| self.duty_cache.proposer_duties(epoch, slot).iter().any(is_own))
    }

    /// Returns the proposer of `slot`, ours or not, or `None` if the epoch's proposers are unknown.
    #[must_use]
    pub fn proposer(&self, slot: Slot) -> Option<types::ValidatorIndex> {
        let epoch = self.clock.epoch_of(slot);
        let duty = self.duty_cache.proposer_duties(epoch, slot).pop();
        duty.filter(|_| self.duty_cache.has_proposers(epoch)).map(|duty| duty.validator_index)
    }

    /// Returns the key shares that stopped signing because a write to the slashing protection database
    /// failed.
    fn disabled_shares(&self) -> HashSet<PublicKeyBytes> {
        self.signing.as_ref().map(|context| context.signer.disabled_shares()).unwrap_or_default()
    }

    /// Returns what the chain did with the recently submitted duties of each role.
    #[must_use]
    pub fn recent_inclusion(&self) -> Arc<[RoleInclusion]> {
        self.ledger.recent_inclusion()
    }

    /// Returns the status of each validator assigned to this operator, ordered by public key. Validators
    /// removed since the node started come last.
    #[must_use]
    pub fn validators(&self) -> Vec<AssignedValidator> {
        let directory = self.directory.load();
        let mut all =
            condition::own_validator_conditions(&directory, &self.statuses, &self.disabled_shares());
        let now = self.clock.epoch();
        for one in &mut all {
            one.observed =
                one.index.and_then(|index| self.doppelganger.lock().liveness_if_withheld(index, now));
        }
        all.extend(self.monitors.conditions.removed_validators());
        all
    }

    /// Returns how many times our validators have entered the status `condition` since the node started.
    #[must_use]
    pub fn transition_count(&self, condition: ValidatorCondition) -> u64 {
        self.monitors.conditions.transition_count(condition)
    }

    /// Returns the beacon chain status of the validators on our subnets.
    #[must_use]
    pub fn beacon_statuses(&self) -> Statuses {
        self.statuses.snapshot()
    }

    /// Returns how many gossip messages were accepted, ignored and rejected since the node started.
    #[must_use]
    pub fn gossip_counts(&self) -> GossipCounts {
        self.verdicts.counts()
    }

    /// Returns the duty metrics (outcomes and latencies) since the node started.
    #[must_use]
    pub fn duty_metrics(&self) -> Figures {
        self.ledger.duty_metrics()
    }

    /// Returns the number of faulty blocks that consensus leaders have proposed since the node started, for
    /// each leader and kind of fault.
    #[must_use]
    pub fn block_fault_counts(&self) -> Vec<((types::OperatorId, journal::Flaw), u64)> {
        self.ledger.block_fault_counts()
    }

    /// Returns the duty records of `slot`, from memory or, for older slots, from the journal.
    ///
    /// # Errors
    /// [`LogError`] if the journal is not readable.
    pub fn duties(&self, slot: Slot) -> Result<Vec<DutyRecord>, LogError> {
        self.selected_duties(slot, &Selection::default())
    }

    /// As [`Self::duties`], but reads only the selected records.
    ///
    /// # Errors
    /// [`LogError`] if the journal is not readable.
    pub fn selected_duties(&self, slot: Slot, selection: &Selection) -> Result<Vec<DutyRecord>, LogError> {
        self.ledger.records_from_memory_or_journal(slot, selection, &self.log)
    }

    /// As [`Self::duties`], but lends each record and its arrival times to `visitor`, which must be quick:
    /// duties wait for it.
    ///
    /// # Errors
    /// [`LogError`] if the journal is not readable.
    pub fn visit_duties(
        &self,
        slot: Slot,
        visitor: &mut dyn FnMut(&DutyRecord, &Heard),
    ) -> Result<(), LogError> {
        self.ledger.visit_records(slot, &self.log, visitor)
    }

    /// Removes and returns the newest suspected double vote.
    pub fn take_double_vote(&self) -> Option<DoubleVote> {
        self.ledger.take_double_vote()
    }

    /// Returns the numbers of scheduled, submitted, failed and running duties since the node started.
    #[must_use]
    pub fn duty_counts(&self) -> DutyCounts {
        self.ledger.duty_counts()
    }

    /// Returns the duties that this node skipped in a recent slot because their key shares could not sign
    /// yet. Such duties have no duty record.
    #[must_use]
    pub fn skipped_duties(&self, slot: Slot) -> Vec<(types::ValidatorIndex, journal::DutyRole)> {
        self.ledger.skipped_duties(slot)
    }
}
