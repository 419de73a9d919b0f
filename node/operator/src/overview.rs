//! What a running node knows of its validators, their duties and gossip. Read-only.

mod committees;
mod readiness;
mod slot_checks;
pub(crate) mod subnet_activity;
pub(crate) mod upcoming;

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

use arc_swap::ArcSwap;
use health::committee::Committees;
use journal::{DutyLog, DutyRecord, Figures, LogError};
use types::{Address, CommitteeId, PublicKeyBytes, Slot};

use self::slot_checks::CheckResults;
use crate::clock::SlotClock;
use crate::committee::context::Context;
use crate::drops::Drops;
use crate::intake::verdicts::{GossipCounts, Verdicts};
use crate::ledger::journal_writer::JournalWriter;
use crate::ledger::{Balance, Ledger};
use crate::safety::clock_offset::ClockState;
use crate::safety::doppelganger::DoppelgangerStatus;
use crate::safety::duplicate_instance::Presence;
use crate::safety::freshness::{Freshness, RegistryAge};
use crate::safety::guards::Guards;
use crate::safety::lag::Lag;
use crate::safety::registration_mismatch::Disagreement;
use crate::safety::results::Results;
use crate::state::condition::{self, Assigned, Condition};
use crate::state::costs::Cost;
use crate::state::directory::Directory;
use crate::state::duty_cache::{Coverage, DutyCache};
use crate::state::ranks::{Rank, RankTable};
use crate::state::validator_statuses::{Statuses, ValidatorStatuses};

/// How the conductor stands.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Status {
    /// Validators on the network.
    pub known_validators: usize,
    /// Validators that this operator has a share of, liquidated ones included.
    pub own_validators: usize,
    /// Peers through which another copy of this operator is searched for; `None` when that is over, and duties are done.
    pub searching: Option<usize>,
    /// That takes longer than it should, and duties are left out for it.
    pub searches_in_vain: bool,
    /// The first search is over. A later one follows a pause, such as one without peers.
    pub has_worked: bool,
    /// Shares that can sign.
    pub ready_shares: usize,
    /// The health of our committees.
    pub committees: Arc<Committees>,
    /// Of the validators in the doppelganger check, those that are new or of a lower rank while others sign, where the node serves several owners.
    pub watched_newcomers: usize,
    /// Shares that stopped because their record could not be written.
    pub stopped_shares: usize,
    /// Duties of our validators are known for the current epoch.
    pub duties_known: bool,
    /// The sums of the ledger.
    pub balance: Balance,
    /// Journal writes that were left out.
    pub journal_writes_left_out: u64,
    /// Gossip messages refused, by rule.
    pub refusals: Vec<(&'static str, u64)>,
    /// Accepted messages dropped at a bound, by reason.
    pub drops: Vec<(&'static str, u64)>,
    /// Validators under observation; `None` without doppelganger protection.
    pub observation: Option<DoppelgangerStatus>,
    /// How old the registry is.
    pub registry_age: RegistryAge,
    /// Our clock against the beacon nodes'.
    pub clock: ClockState,
    /// Operators that register validators with builders in another way than we do.
    pub disagreements: Vec<Disagreement>,
    /// Blocks of the own beacon node whose fees go to another address than the owner's.
    pub strange_blocks: u64,
    /// How the latest votes went.
    pub results: Results,
    /// How long work waits for the processor.
    pub lag: Lag,
    /// Shares that are not armed until the clock is certain.
    pub waiting_shares: usize,
    /// Shares that are held to the plain floor until a beacon node tells the justified epoch.
    pub open_sources: usize,
    /// Validators that came from other operators, and wait until the chain shows no sign of a split.
    pub held_after_moves: usize,
    /// Shares whose watermarks are ahead of the chain, so that they refuse its votes.
    pub blocked_shares: usize,
    /// No share votes for the rest of this epoch: the history is new, restored or long unused, or the registry was rebuilt.
    pub sits_out: bool,
    /// Validators of which it is not known whether they have duties.
    pub unknown_validators: usize,
    /// Why the last question for our validators failed.
    pub validators_failure: Option<String>,
    /// A kind of duty that no beacon node gives.
    pub unknown_duties: Option<&'static str>,
    /// The slot up to which this operator is silent, because it spoke in it under a clock that was ahead.
    pub silent_until: Option<Slot>,
    /// The slot of the beacon nodes' newest blocks, if our clock is more than a slot behind it. Their dates do not show that when they share the clock.
    pub chain_ahead: Option<Slot>,
    /// The slot that a committee of ours votes in, if our clock is more than a slot behind it. A beacon node that shares the clock takes no such block.
    pub committee_ahead: Option<Slot>,
    /// Why the signing history takes no writes.
    pub history_failure: Option<String>,
    /// Proposals that failed since the node started.
    pub failed_proposals: u64,
    /// The length of a slot.
    pub slot_millis: u64,
}

/// The state of a running node, for the API.
pub struct Overview {
    pub(crate) clock: Arc<SlotClock>,
    pub(crate) directory: Arc<ArcSwap<Directory>>,
    pub(crate) statuses: ValidatorStatuses,
    pub(crate) duty_cache: Arc<DutyCache>,
    pub(crate) ledger: Arc<Ledger>,
    pub(crate) journal: JournalWriter,
    pub(crate) log: DutyLog,
    pub(crate) guards: Arc<Guards>,
    pub(crate) freshness: Freshness,
    pub(crate) verdicts: Verdicts,
    pub(crate) drops: Drops,
    pub(crate) findings: ArcSwap<CheckResults>,
    /// `None` in a node that signs nothing.
    pub(crate) signing: Option<Arc<Context>>,
}

impl Overview {
    /// How it goes.
    #[must_use]
    pub fn status(&self) -> Status {
        let (directory, epoch, guards) = (self.directory.load(), self.clock.epoch(), &self.guards);
        let detector = self.signing.as_ref().map(|context| context.identity.duplicate_detector());
        let searching = detector.and_then(|detector| match *detector.presence().borrow() {
            Presence::Hidden { peers } => Some(peers),
            Presence::Silent => Some(0),
            Presence::Active => None,
        });
        // The duties of a validator that has just come take a moment, and anybody can add one in every block.
        let order = self.rank_table();
        let asked = self.statuses.own(&directory, |validator| {
            validator.attests_in(epoch)
                && order.of_validator(&directory, &validator.public_key) == Rank::Established
        });
        let (slot, signer) = (self.clock.slot(), self.signing.as_ref().map(|context| &context.signer));
        let (findings, unknown_validators) =
            (**self.findings.load(), self.statuses.unknown(&directory, epoch));
        let validators_failure = self.statuses.failure();
        // Anybody can register a validator, and the first question for it takes a moment.
        let is_untold = unknown_validators > 0 && (asked.is_empty() || validators_failure.is_some());
        Status {
            known_validators: directory.known_validators(),
            own_validators: directory.own_validators().count(),
            searching,
            searches_in_vain: detector.is_some_and(|detector| detector.is_search_overdue()),
            has_worked: detector.is_some_and(|detector| detector.has_worked()),
            ready_shares: self.signing.as_ref().map_or(0, |context| context.signer.ready_shares()),
            committees: self.committees().1,
            watched_newcomers: self.watched_newcomers(&directory, &order),
            stopped_shares: self.stopped().len(),
            duties_known: !is_untold
                && (asked.is_empty()
                    || self.duty_cache.has_attesters(epoch, &asked, Coverage::of(&directory))),
            balance: self.ledger.balance(),
            journal_writes_left_out: self.journal.dropped_writes(),
            refusals: self.verdicts.refusals(),
            drops: self.drops.all(),
            observation: guards.watch.observation(),
            registry_age: self.freshness.age(),
            clock: guards.clock(),
            disagreements: guards.disagreements.all(),
            strange_blocks: guards.wrong_recipient_blocks(),
            results: guards.results.at(slot, self.clock.rules().network.slots_per_epoch()),
            lag: guards.lag(),
            waiting_shares: self.waiting_shares(),
            open_sources: signer.map_or(0, |signer| signer.shares_awaiting_source()),
            held_after_moves: signer.map_or(0, |signer| signer.held_after_moves()),
            blocked_shares: findings.blocked_shares,
            sits_out: findings.sits_out == Some(epoch),
            unknown_validators,
            validators_failure,
            unknown_duties: findings.unknown_duties,
            silent_until: findings.silent_until.filter(|until| *until >= slot),
            chain_ahead: findings.reached.filter(|reached| *reached > slot.next()),
            committee_ahead: self.committee_ahead(&directory, slot),
            history_failure: signer.and_then(|signer| signer.failure()),
            failed_proposals: self.ledger.failed_proposals(),
            slot_millis: self.clock.rules().network.slot_millis(),
        }
    }

    /// [`Status::waiting_shares`], without a pass over all validators.
    #[must_use]
    pub fn waiting_shares(&self) -> usize {
        self.signing.as_ref().map_or(0, |context| context.signer.shares_awaiting_clock())
    }

    /// [`Status::watched_newcomers`].
    fn watched_newcomers(&self, directory: &Directory, order: &RankTable) -> usize {
        let watch = &self.guards.watch;
        if !directory.has_several_owners || watch.observation().is_none_or(|open| open.watched == 0) {
            return 0;
        }
        let (known, mut count, mut signs) = (self.statuses.all(), 0_usize, false);
        for own in directory.own_validators() {
            let Some(validator) = known.get(&own.public_key) else { continue };
            if watch.observed(validator.index).is_none() {
                signs = signs || watch.is_safe(validator.index);
            } else if own.joined.is_some()
                || order.of_cluster((own.committee, own.owner)) != Rank::Established
            {
                count = count.saturating_add(1);
            }
        }
        if signs { count } else { 0 }
    }

    fn rank_table(&self) -> Arc<RankTable> {
        self.signing.as_ref().map(|context| Arc::clone(&context.ranks.now())).unwrap_or_default()
    }

    /// [`Status::committee_ahead`], by the word of established committees.
    fn committee_ahead(&self, directory: &Directory, now: Slot) -> Option<Slot> {
        let order = self.rank_table();
        self.guards.quorums.slot_of_peers_ahead(directory, now, |committee| {
            order.of_committee(committee) == Rank::Established
        })
    }

    /// The rank of an owner's cluster in a committee; `None` in a node that signs nothing.
    #[must_use]
    pub fn rank(&self, committee: CommitteeId, owner: Address) -> Option<Rank> {
        Some(self.signing.as_ref()?.ranks.now().of_cluster((committee, owner)))
    }

    /// What the duties of each owner have cost in the last [`Cost::SLOTS`] slots.
    #[must_use]
    pub fn costs(&self) -> BTreeMap<Address, Cost> {
        self.signing.as_ref().map(|context| context.costs.by_owner(self.clock.slot())).unwrap_or_default()
    }

    /// The operators of this node's committees.
    #[must_use]
    pub fn operators(&self) -> std::collections::BTreeSet<types::OperatorId> {
        self.directory.load().own_committees().flat_map(|own| &own.members).copied().collect()
    }

    /// Whether any share can sign.
    #[must_use]
    pub fn can_sign(&self) -> bool {
        self.signing.as_ref().is_some_and(|context| context.signer.ready_shares() > 0)
    }

    /// Whether a validator of this node proposes in a slot; `None` while the proposers of its epoch are not known.
    #[must_use]
    pub fn proposes(&self, slot: Slot) -> Option<bool> {
        let (directory, epoch) = (self.directory.load(), self.clock.rules().network.epoch_of(slot));
        let is_own = |duty: &beacon::ProposerDuty| {
            directory.own_validators().any(|own| !own.liquidated && own.public_key == duty.public_key)
        };
        self.duty_cache
            .has_proposers(epoch)
            .then(|| self.duty_cache.proposers(epoch, slot).iter().any(is_own))
    }

    /// Who proposes in a slot, be it a validator of this node or not; `None` unless the proposers of its epoch are known.
    #[must_use]
    pub fn proposer(&self, slot: Slot) -> Option<types::ValidatorIndex> {
        let epoch = self.clock.rules().network.epoch_of(slot);
        let duty = self.duty_cache.proposers(epoch, slot).pop();
        duty.filter(|_| self.duty_cache.has_proposers(epoch)).map(|duty| duty.validator_index)
    }

    fn stopped(&self) -> HashSet<PublicKeyBytes> {
        self.signing.as_ref().map(|context| context.signer.stopped_shares()).unwrap_or_default()
    }

    /// Every validator of this node, in the order of their keys, and then those that were removed since the start.
    #[must_use]
    pub fn validators(&self) -> Vec<Assigned> {
        let mut all = condition::of_own_validators(&self.directory.load(), &self.statuses, &self.stopped());
        for one in &mut all {
            one.observed = one.index.and_then(|index| self.guards.watch.observed(index));
        }
        all.extend(self.guards.conditions.removed());
        all
    }

    /// How often a validator entered this condition since the start.
    #[must_use]
    pub fn entered(&self, condition: Condition) -> u64 {
        self.guards.conditions.entered(condition)
    }

    /// What the beacon chain knows of the validators on this node's subnets.
    #[must_use]
    pub fn beacon_statuses(&self) -> Statuses {
        self.statuses.all()
    }

    /// What became of gossip messages since the start.
    #[must_use]
    pub fn gossip(&self) -> GossipCounts {
        self.verdicts.counts()
    }

    /// How duties ended and how long they took since the node started.
    #[must_use]
    pub fn figures(&self) -> Figures {
        self.ledger.figures()
    }

    /// Wrong blocks since the node started, by leader and flaw.
    #[must_use]
    pub fn wrong_blocks(&self) -> Vec<((types::OperatorId, journal::Flaw), u64)> {
        self.ledger.wrong_blocks()
    }

    /// The duties of one slot, from memory and, for older ones, from the journal.
    ///
    /// # Errors
    /// [`LogError`] if the journal is not readable.
    pub fn duties(&self, slot: Slot) -> Result<Vec<DutyRecord>, LogError> {
        self.ledger.records_with_journal(slot, &self.log)
    }

    /// The duties of a recent slot that have no record because their shares could not sign yet.
    #[must_use]
    pub fn waiting_duties(&self, slot: Slot) -> Vec<(types::ValidatorIndex, journal::DutyRole)> {
        self.ledger.waiting_in(slot)
    }
}
