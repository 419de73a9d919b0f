//! The services and state that all committee tasks share.

use std::convert::Infallible;
use std::sync::Arc;

use arc_swap::ArcSwap;
use beacon::{BeaconError, BeaconNodes};
use duty::FailureReason;
use network::{NetworkHandle, Topic};
use types::beacon::AnyContribution;
use types::{CommitteeId, CommitteeIndex, PublicKeyBytes, Root, Slot, SubnetId};

use crate::batching::single_flight::SingleFlight;
use crate::clock::{SlotClock, unix_millis};
use crate::committee::attestations::batches::AttestationBatchers;
use crate::committee::attestations::data::AttestationDataCache;
use crate::committee::attestations::payload_data::PayloadAnswer;
use crate::committee::blocks::direct_builders::BuilderAuthorisations;
use crate::committee::blocks::settings::ProposalConfig;
use crate::committee::consensus::congestion::Congestion;
use crate::committee::consensus::starts::ConsensusStartRecorder;
use crate::committee::duties::precedence::SigningThrottle;
use crate::committee::signing::batchers::SigningBatchers;
use crate::committee::signing::recombiner::Recombiner;
use crate::committee::signing::signer::{DutySigner, SignJob, SignResult};
use crate::committee::submitters::Submitters;
use crate::drops::DropCounters;
use crate::ledger::Ledger;
use crate::ledger::journal_writer::JournalWriter;
use crate::monitor::state::MonitorState;
use crate::pool::CryptoPool;
use crate::safety::doppelganger::DoppelgangerHandle;
use crate::safety::freshness::RegistryFreshness;
use crate::safety::identity::OperatorIdentity;
use crate::safety::used_slots::SentSlots;
use crate::state::costs::ClusterCosts;
use crate::state::directory::RegistrySnapshot;
use crate::state::exits::ExitTracker;
use crate::state::preferences::PreferencesCache;
use crate::state::ranks::ClusterPriorities;
use crate::state::registrations::RegistrationCache;
use crate::state::urgency::{Pace, Urgency};
use crate::state::validator_statuses::ValidatorStatuses;

/// The services and state that all committee tasks share: clock, keys, network, beacon nodes, duty records
/// and batchers.
pub(crate) struct Context {
    pub clock: Arc<SlotClock>,
    pub identity: OperatorIdentity,
    pub pool: CryptoPool,
    pub network: NetworkHandle,
    pub beacon: BeaconNodes,
    pub signer: DutySigner,
    /// Signs selection proofs, payload attestations and validator registrations in batches.
    pub signing: SigningBatchers,
    /// The batchers in which all committees sign, recombine and submit their attestations and sync committee
    /// messages together.
    pub batches: AttestationBatchers,
    pub attestation_data: AttestationDataCache,
    pub ledger: Arc<Ledger>,
    pub journal: JournalWriter,
    pub directory: Arc<ArcSwap<RegistrySnapshot>>,
    pub ranks: ClusterPriorities,
    pub precedence: SigningThrottle,
    pub congestion: Congestion,
    pub costs: ClusterCosts,
    pub recombiner: Recombiner,
    pub drops: DropCounters,
    pub starts: ConsensusStartRecorder,
    pub registrations: RegistrationCache,
    pub preferences: PreferencesCache,
    pub authorisations: BuilderAuthorisations,
    pub submitters: Submitters,
    /// Shares one aggregate request among all aggregators of a beacon committee.
    pub aggregate_requests: SingleFlight<(Root, CommitteeIndex), beacon::Aggregate, BeaconError>,
    pub contribution_requests: SingleFlight<(Slot, Root, u64), AnyContribution, BeaconError>,
    /// Shares the requests for payload attestation data among all payload attesters of a slot.
    pub payload_data_requests: SingleFlight<Slot, PayloadAnswer, Infallible>,
    pub exits: Arc<ExitTracker>,
    pub statuses: ValidatorStatuses,
    pub proposals: ProposalConfig,
    pub skips_silent_leaders: bool,
    pub monitors: Arc<MonitorState>,
    pub doppelganger: DoppelgangerHandle,
    pub freshness: RegistryFreshness,
    /// The Tokio runtime on which committee tasks are spawned. A message may start a task from a crypto pool
    /// thread, which is outside any runtime.
    pub runtime: tokio::runtime::Handle,
}

impl Context {
    /// Returns `true` if peers may ignore this validator's messages now, because of a liquidation.
    pub(crate) fn may_seem_liquidated(&self, validator: &PublicKeyBytes) -> bool {
        let directory = self.directory.load();
        let own = directory.own_validator(validator);
        own.is_some_and(|own| directory.may_seem_liquidated(own, unix_millis(), self.clock.slot_millis()))
    }

    /// Returns the gossip topic of a committee's messages in `slot`, or `None` if the committee is unknown.
    pub(crate) fn topic(&self, slot: Slot, committee: CommitteeId) -> Option<Topic> {
        let fork = self.clock.rules().network.fork_at(slot);
        let directory = self.directory.load();
        let members = &directory.committee(committee)?.members;
        Some(Topic { fork, subnet: SubnetId::of(fork, members) })
    }

    /// Returns the milliseconds since the start of `slot`, corrected by the measured offset between our clock
    /// and the beacon nodes' clocks.
    pub(crate) fn millis_into_slot(&self, slot: Slot) -> u64 {
        let ahead = self.monitors.clock_state().min_clock_lead_ms();
        unix_millis()
            .saturating_add_signed(ahead.saturating_neg())
            .saturating_sub(self.clock.slot_start_ms(slot))
    }

    /// Makes the partial signatures of one duty, and returns them in the order requested.
    pub(crate) async fn sign_partials(&self, job: SignJob, urgency: Urgency) -> Vec<SignResult> {
        if urgency.is_throttled() {
            // The permits of `Pace::Now` are kept for messages, for which a committee's task waits.
            let _turn = self.precedence.acquire_permit(Urgency { pace: Pace::Soon, ..urgency }).await;
            self.signer.sign_batch(vec![job], urgency.priority()).await.pop().unwrap_or_default()
        } else if urgency.is_batched() {
            self.signing.sign(job).await
        } else {
            self.signer.sign_urgent_job(job).await
        }
    }

    /// Records `slot` on disk before this node sends SSV messages in it. After a restart the node then stays
    /// silent in that slot, and cannot contradict its earlier messages. Returns `false` if the write failed.
    ///
    /// A node in a standby (failover) group skips the write, because the group records which node uses each
    /// slot.
    pub(crate) async fn persist_send_slot(&self, slot: Slot, used: &SentSlots) -> bool {
        self.identity.claimed_slots().is_some() || self.signer.persist_send_slot(slot, used.reach).await
    }

    /// Records all unfinished duties of a committee as failed, and writes their records to disk. Called when
    /// the committee's task ends.
    pub(crate) fn fail_all_duties(&self, committee: CommitteeId, reason: FailureReason) {
        for slot in self.ledger.fail_duties(committee, reason) {
            self.journal.queue_write(slot, committee);
        }
    }
}
