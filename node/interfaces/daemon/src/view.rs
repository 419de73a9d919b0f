//! The node's implementation of [`NodeView`]: it reads the state of each part and converts it to the API's
//! types.
//!
//! Until a beacon node has reported its chain, the answers that need it are empty, the slot is 0, and the
//! status says what the node is waiting for.

mod beacon_nodes;
pub(crate) mod condition;
mod contract;
mod counters;
mod exits;
mod owners;
mod remote_signer;
mod results;
mod standby_group;
mod upcoming;

use std::collections::BTreeMap;
use std::sync::Arc;

use api::{
    Balance, Clock, Completeness, Doppelganger, Fork, Identity, NodeView, OperatorStatus, Peer, Peers,
    Problems, Reason, Reasons, RegistrationDifference, RegistryStatus, Safety, Stake, Status, Validator,
    ValidatorsStatus, ViewError,
};
use beacon::ForkNotice;
use common::time::unix_seconds;
use duty::FailureReason;
use health::{Cause, Report};
use journal::{DutyRecord, Figures, Flaw, Heard, Selection};
use network::{PeerRecord, PeerState, SubnetBits};
use operator::{AssignedValidator, Overview, RegistryAge, ValidatorCondition};
use registry::{Problem, ValidatorSet};
use staking::chain::beacon::Beacon;
use tokio_util::task::AbortOnDropHandle;
use types::{Open, OperatorId, PublicKeyBytes, Slot, SubnetId, ValidatorIndex};

use crate::next_forks::ForkFacts;
use crate::node::{Known, RunningNode};
pub use crate::readiness::fork_reason;
use crate::tasks::accounting::operator_ids;
use crate::{checkpoints, disks, reach, readiness, slashings};

/// A running node, with its API-only state.
pub struct View {
    /// The state that is shown.
    pub node: Arc<RunningNode>,
    /// Name of the configured network.
    pub network_name: String,
    /// The beacon nodes, for stake queries. All clones share one read of the queues.
    pub stakes: Beacon,
    /// The runtime of the node's own tasks; the API has others.
    pub runtime: tokio::runtime::Handle,
    /// The routes of the event log.
    pub events: api::Events,
}

fn hex(bytes: &[u8]) -> String {
    alloy_primitives::hex::encode_prefixed(bytes)
}

impl Known {
    fn registry(&self) -> RegistryStatus {
        let status = self.registry.status();
        let known = *self.registry.completeness().borrow();
        let block = status.block.map(|block| block.number);
        RegistryStatus {
            block,
            block_hash: status.block.map(|block| hex(block.hash.as_slice())),
            block_time: status.block_time,
            head_block: status.head_block,
            blocks_behind: contract::blocks_behind(&status, &self.clock.rules().network, unix_seconds()),
            client: status.endpoint,
            digest: status.digest.map(|digest| hex(digest.as_slice())),
            completeness: Completeness {
                is_proven: block.is_some() && known.proven >= block,
                proven_block: known.proven,
                holes: known.holes,
                repaired: known.repaired,
                audit: known.audit.as_ref().map(crate::audit::status),
                snapshot: known.origin.map(|origin| snapshot(&origin)),
                checkpoint: checkpoints::basis(&self.registry, &self.clock.rules().network),
            },
        }
    }

    /// The owner of each of these validators that is registered.
    fn owners_of<'a>(&self, validators: impl Iterator<Item = &'a AssignedValidator>) -> Vec<types::Address> {
        let set = self.registry.set();
        validators.filter_map(|one| Some(set.validator(&one.public_key)?.owner)).collect()
    }

    fn genesis_validators_root(&self) -> String {
        hex(self.clock.rules().beacon.genesis.genesis_validators_root.as_slice())
    }
}

impl View {
    fn assigned(&self) -> Vec<AssignedValidator> {
        let overview = self.node.overview.load_full();
        overview.map(|overview| self.node.slashings.validators(&overview)).unwrap_or_default()
    }

    /// As [`Self::describe`], with what the beacon chain and the contract say.
    fn describe_in_full(&self, validators: &[AssignedValidator]) -> Vec<Validator> {
        let mut all =
            self.node.conductor().map(|conductor| self.describe(&conductor, validators)).unwrap_or_default();
        if let Some(known) = self.node.known.load_full() {
            known.add_stakes_and_exits(&mut all);
        }
        all
    }

    fn describe(&self, conductor: &operator::Status, validators: &[AssignedValidator]) -> Vec<Validator> {
        let Some(known) = self.node.known.load_full() else { return Vec::new() };
        let (set, active) = (known.registry.set(), results::active(conductor, known.selection.is_observer()));
        let is_braked = |one: &AssignedValidator| {
            set.validator(&one.public_key).is_some_and(|row| self.node.slashings.is_braked(row.owner))
        };
        let describe = |one: AssignedValidator| {
            let committee = conductor
                .committees
                .get(one.committee)
                .filter(|_| one.cause.condition() != ValidatorCondition::Removed);
            let committee_state = committee.map(|committee| committee.health.state.into());
            let active = if is_braked(&one) { Some(results::BRAKED) } else { active.as_deref() };
            Validator { committee_state, ..validator(one, &set, active) }
        };
        validators.iter().copied().map(describe).collect()
    }

    fn next_forks(&self, known: &Known, beacon: &beacon::Status) -> api::NextForks {
        let rules = known.clock.rules();
        let relays = beacon.nodes.iter().map(|node| node.relay.clone());
        let facts = ForkFacts {
            network: &rules.network,
            configured: self.node.configured_fork,
            chain: &rules.beacon,
            notices: &self.node.beacon.fork_notices(),
            unlisted_relays: &self.node.unlisted_relays.at_stake(relays),
            signer_warning: known.signer.as_ref().and_then(|signer| signer.status().warning),
        };
        facts.next(unix_seconds())
    }

    /// The names of this operator and of those in its committees.
    fn names(&self, known: Option<&Known>) -> api::OperatorNames {
        let members = self.node.overview.load().as_deref().map(Overview::operators).unwrap_or_default();
        self.node
            .operator_names
            .load()
            .of(members.into_iter().chain(known.and_then(Known::operator)).map(OperatorId::get))
    }

    /// Every count of something dropped, by component and reason; zeros are left out.
    fn drop_counts(&self, known: Option<&Known>, conductor: &operator::Status) -> BTreeMap<String, u64> {
        let mut all: Vec<(String, u64)> =
            conductor.drops.iter().map(|(reason, count)| (format!("operator_{reason}"), *count)).collect();
        all.push(("journal_writes".to_owned(), conductor.journal_writes_left_out));
        all.push(("log_lines".to_owned(), crate::logging::dropped_lines()));
        all.push(("beacon_events".to_owned(), self.node.beacon.status().events_dropped));
        if let Some(known) = known {
            let counts = *known.network.drops().borrow();
            let by_reason = network::DropReason::ALL
                .map(|reason| (format!("network_{}", reason.label()), counts.get(reason)));
            all.extend(by_reason);
            all.push(("traces".to_owned(), known.dropped_traces.count()));
        }
        all.into_iter().filter(|(_, count)| *count > 0).collect()
    }
}

const fn balance(counts: operator::DutyCounts) -> Balance {
    let operator::DutyCounts { scheduled, submitted, failed, running, not_selected } = counts;
    Balance { scheduled, submitted, failed, running, not_selected }
}

impl NodeView for View {
    async fn status(&self) -> Status {
        let (known, conductor, beacon) =
            (self.node.known.load_full(), self.node.conductor(), self.node.beacon.status());
        let known = known.as_deref();
        let assigned = if conductor.is_some() { self.assigned() } else { Vec::new() };
        let registered = assigned.iter().filter(|one| one.cause.condition() != ValidatorCondition::Removed);
        let is_at_work = conductor.is_some() && known.is_some_and(|known| known.operator().is_some());
        let owners = known.map(|known| known.owners_of(registered.clone())).unwrap_or_default();
        let brake = self.node.slashings.status(&owners);
        let mut reasons = self.node.reasons(known, conductor.as_ref());
        reasons.extend(readiness::validator_reasons(&assigned, is_at_work));
        reasons.extend(slashings::reasons(&brake));
        // Only checked on the API's threads: it accesses the disk.
        reasons
            .extend(self.node.key_lock.conflict().map(|detail| health::Reason::NetworkKeyShared { detail }));
        let report = self.node.judge_reasons(reasons);
        let troubled = known.map(|known| known.deafness.troubled()).unwrap_or_default();
        let (status, registry) =
            (conductor.unwrap_or_default(), known.map(Known::registry).unwrap_or_default());
        Status {
            version: env!("CARGO_PKG_VERSION").to_owned(),
            network: self.network_name.clone(),
            ready: report.is_ready(),
            condition: condition::of(&report, &status, self.node.is_standing_by()),
            not_ready_because: report.obstacles().map(|cause| cause.sentence.clone()).collect(),
            not_ready_codes: report.obstacles().map(|cause| cause.code.into()).collect(),
            causes: causes(&report),
            notes: report.notes().map(|cause| cause.sentence.clone()).collect(),
            is_observer: self.node.fingerprint.is_none(),
            operator: OperatorStatus {
                id: known.and_then(Known::operator).map(OperatorId::get),
                public_key_sha256: self.node.fingerprint.map(|hash| hex(&hash)).unwrap_or_default(),
                earnings: known.and_then(Known::earnings),
            },
            registry,
            beacon: beacon_nodes::status(&beacon, known.map(Known::genesis_validators_root)),
            peers: known.map(|known| reach::status(&known.network, troubled)).unwrap_or_default(),
            validators: ValidatorsStatus {
                known: status.known_validators,
                mine: status.own_validators,
                ready: status.ready_shares,
                by_state: count_by_state(&assigned),
                waiting_shares: status.waiting_shares,
                blocked_shares: status.blocked_shares,
                awaiting_proof: assigned.iter().filter(|one| one.cause.awaits_proof()).count(),
                unknown: status.unknown_validators,
                slashed: registered.filter(|one| one.slashed).count(),
            },
            committees: condition::count_committees(&status.committees),
            duties: balance(status.balance),
            results: results::status(&status.results),
            inclusion: status.inclusion.iter().map(results::inclusion).collect(),
            failed_proposals: status.failed_proposals,
            score: self.node.score.load().as_deref().cloned(),
            owner_rules: self.node.shown_owner_rules(),
            lag: api::Lag { millis: status.lag.millis, is_starved: status.lag.is_starved },
            history_failure: status.history_failure.clone(),
            journal_failure: self.node.log.failure(),
            disks: self.node.disks.latest().into_iter().map(disks::status).collect(),
            refused: status.refusals.iter().map(|(rule, count)| ((*rule).to_owned(), *count)).collect(),
            dropped: self.drop_counts(known, &status),
            safety: safety(&status, self.node.overview.load().as_deref(), brake),
            signer: known.and_then(Known::signer_status),
            standby: self.node.standby.as_deref().map(standby_group::status),
            forks: self.node.beacon.fork_notices().iter().map(fork).collect(),
            next_forks: known.map(|known| self.next_forks(known, &beacon)),
            slot: known.map(|known| known.clock.slot().get()).unwrap_or_default(),
            slots_per_epoch: known.map_or(0, |known| known.clock.rules().network.slots_per_epoch()),
            slot_millis: known.map_or(0, |known| known.clock.rules().network.slot_millis()),
            genesis_time: known.map_or(0, |known| known.clock.slot_start_ms(Slot(0)) / 1_000),
            upcoming: self.node.overview.load().as_deref().map(upcoming::status).unwrap_or_default(),
            operator_names: self.names(known),
        }
    }

    async fn present(&self) -> (u64, u64) {
        let known = self.node.known.load_full();
        known
            .map_or((0, 0), |known| (known.clock.slot().get(), known.clock.rules().network.slots_per_epoch()))
    }

    async fn balance(&self) -> Balance {
        self.node.overview.load_full().map(|overview| balance(overview.duty_counts())).unwrap_or_default()
    }

    fn validators(&self) -> Vec<Validator> {
        self.describe_in_full(&self.assigned())
    }

    fn validators_after(
        &self,
        after: Option<PublicKeyBytes>,
        count: usize,
    ) -> Option<(Vec<Validator>, usize)> {
        let mut all = self.assigned();
        let total = all.len();
        all.retain(|one| Some(one.public_key) > after);
        all.sort_unstable_by_key(|one| one.public_key);
        all.truncate(count);
        Some((self.describe_in_full(&all), total))
    }

    async fn stakes(&self, keys: &[PublicKeyBytes]) -> Result<Vec<Stake>, String> {
        // A beacon node that is behind knows nothing of the newest deposits.
        if let Some(obstacle) = readiness::beacon_obstacle(&self.node.beacon.status()) {
            return Err(obstacle.to_string());
        }
        // Connections belong to the runtime that opens them, and duties may use these next.
        let (beacon, keys) = (self.stakes.clone(), keys.to_vec());
        let question = AbortOnDropHandle::new(self.runtime.spawn(async move { beacon.stakes(&keys).await }));
        question.await.map_err(|error| error.to_string())?.map_err(|error| error.to_string())
    }

    fn registered(&self) -> Box<dyn Iterator<Item = api::RegisteredValidator> + Send> {
        let all =
            self.node.known.load_full().map(|known| known.registered(self.node.overview.load().as_deref()));
        Box::new(all.into_iter().flatten())
    }

    fn clusters(&self) -> Vec<api::Cluster> {
        self.node
            .known
            .load_full()
            .map(|known| known.clusters(self.node.overview.load().as_deref()))
            .unwrap_or_default()
    }

    fn committees(&self) -> Arc<health::committee::Committees> {
        self.node.overview.load().as_ref().map(|overview| overview.committee_health().1).unwrap_or_default()
    }

    fn owners(&self) -> Vec<api::Owner> {
        let parts = self.node.known.load_full().zip(self.node.overview.load_full());
        parts.map(|(known, overview)| known.owners(&overview)).unwrap_or_default()
    }

    fn operators(&self) -> Vec<api::Operator> {
        self.node
            .known
            .load_full()
            .map(|known| known.operators(self.node.overview.load().as_deref()))
            .unwrap_or_default()
    }

    async fn counters(&self) -> api::Counters {
        counters::collect(&self.node).await
    }

    fn duties(&self, slot: Slot) -> Result<Vec<DutyRecord>, ViewError> {
        self.selected_duties(slot, &Selection::default())
    }

    fn selected_duties(&self, slot: Slot, selection: &Selection) -> Result<Vec<DutyRecord>, ViewError> {
        let answer = match self.node.overview.load_full() {
            Some(overview) => overview.selected_duties(slot, selection),
            None => self.node.log.select(slot, selection),
        };
        answer.map_err(|error| ViewError(error.into()))
    }

    fn visit_duties(
        &self,
        slot: Slot,
        visitor: &mut dyn FnMut(&DutyRecord, &Heard),
    ) -> Result<(), ViewError> {
        let Some(overview) = self.node.overview.load_full() else {
            self.duties(slot)?.iter().for_each(|record| visitor(record, &record.heard));
            return Ok(());
        };
        overview.visit_duties(slot, visitor).map_err(|error| ViewError(error.into()))
    }

    fn checkpoints(&self) -> Result<Option<Arc<dyn api::Checkpoints>>, String> {
        let known = self.node.known.load_full().ok_or("the node is starting: try again")?;
        Ok(known.checkpoints.served(&known.registry, &known.peer_id))
    }

    fn rewards(&self, epoch: types::Epoch, query: &api::RewardsQuery) -> api::Rewards {
        let Some(known) = self.node.known.load_full() else {
            return api::Rewards::unknown(epoch, 0, "the node is starting".to_owned());
        };
        known.rewards.read(epoch, &query.filter())
    }

    fn books(&self) -> Option<rewards::Books> {
        Some(self.node.known.load_full()?.rewards.clone())
    }

    fn newest_rewards(&self) -> Option<(types::Epoch, api::Sums)> {
        self.node.known.load_full()?.rewards.newest()
    }

    fn events(&self) -> Option<&api::Events> {
        Some(&self.events)
    }

    fn reasons(&self) -> Reasons {
        let known = FailureReason::ALL.map(|reason| {
            let explained = Reason {
                phase: reason.phase().name().to_owned(),
                meaning: reason.description().to_owned(),
                advice: reason.advice().to_owned(),
            };
            (reason.name().to_owned(), explained)
        });
        Reasons { reasons: known.into() }
    }

    fn figures(&self) -> Figures {
        self.node.overview.load_full().map(|overview| overview.duty_metrics()).unwrap_or_default()
    }

    fn identity(&self) -> Identity {
        let version = env!("CARGO_PKG_VERSION").to_owned();
        let Some(known) = self.node.known.load_full() else {
            return Identity { version, ..Identity::default() };
        };
        Identity {
            peer_id: known.peer_id.clone(),
            addresses: vec![known.network.address().to_string()],
            subnets: known.network.subnets().to_hex(),
            version,
        }
    }

    fn problems(&self) -> Problems {
        let problem = self
            .node
            .known
            .load_full()
            .map_or(Some(Problem::Starting), |known| known.registry.status().problem);
        let is_of_client = |problem: &&Problem| {
            !matches!(
                problem,
                Problem::Syncing
                    | Problem::FromSnapshot
                    | Problem::Checkpoint { .. }
                    | Problem::Internal { .. }
            )
        };
        Problems {
            beacon: readiness::beacon_obstacle(&self.node.beacon.status()).map(|reason| reason.to_string()),
            execution: problem.as_ref().filter(is_of_client).map(ToString::to_string),
            registry: problem.as_ref().map(ToString::to_string),
        }
    }

    async fn peers(&self) -> Peers {
        let Some(known) = self.node.known.load_full() else { return Peers::default() };
        // A network that is stopped has no peers.
        Peers { peers: known.network.peers().await.unwrap_or_default().into_iter().map(peer).collect() }
    }
}

/// A report as the API shows it.
#[must_use]
pub fn causes(report: &Report) -> Vec<api::Cause> {
    let shown = |Cause {
                     code,
                     sentence,
                     is_obstacle,
                     explained_by,
                     consequence,
                     operators,
                     committee,
                     ..
                 }: &Cause| api::Cause {
        code: (*code).into(),
        sentence: sentence.clone(),
        remedy: code.remedy().to_owned(),
        fault: code.fault().into(),
        stops: code.stops().into(),
        urgency: code.urgency().into(),
        is_obstacle: *is_obstacle,
        explained_by: explained_by.map(Into::into),
        consequence: consequence.clone(),
        operators: operators.iter().copied().map(OperatorId::get).collect(),
        committee: committee.map(|committee| hex(&committee.0)),
    };
    report.causes.iter().map(shown).collect()
}

fn snapshot(origin: &registry::Origin) -> api::Snapshot {
    api::Snapshot {
        block: origin.snapshot.block.number,
        digest: hex(origin.snapshot.digest.as_slice()),
        finding: origin.finding.into(),
    }
}

/// `active` replaces the usual text for an active validator.
fn validator(one: AssignedValidator, set: &ValidatorSet, active: Option<&str>) -> Validator {
    let row = set.validator(&one.public_key).filter(|_| one.cause.condition() != ValidatorCondition::Removed);
    Validator {
        public_key: one.public_key.to_string(),
        index: one.index.map(ValidatorIndex::get),
        on_beacon_chain: (one.index.is_some() || one.cause == operator::ConditionCause::UnknownToTheChain)
            .then_some(one.index.is_some()),
        committee_id: hex(&one.committee.0),
        state: one.cause.condition().into(),
        because: active
            .filter(|_| one.cause == operator::ConditionCause::Active && !one.slashed)
            .map_or_else(|| one.explanation(), str::to_owned),
        owner: row.map(|row| hex(row.owner.as_slice())),
        operators: row.map(|row| operator_ids(row)).unwrap_or_default(),
        liquidated: row.is_some_and(|row| row.liquidated),
        slashed: one.slashed,
        ..Validator::default()
    }
}

fn count_by_state(validators: &[AssignedValidator]) -> BTreeMap<Open<ValidatorCondition>, usize> {
    let mut counts: BTreeMap<_, _> = ValidatorCondition::ALL.map(|state| (Open::Known(state), 0)).into();
    for one in validators {
        let count: &mut usize = counts.entry(one.cause.condition().into()).or_default();
        *count = count.saturating_add(1);
    }
    counts
}

fn fork(notice: &ForkNotice) -> Fork {
    Fork {
        fork: notice.fork.clone(),
        epoch: notice.epoch.get(),
        begins_at: notice.begins_at,
        date: notice.date(),
        problem: notice.problem.kind().into(),
        detail: notice.to_string(),
        is_urgent: notice.is_urgent(),
    }
}

fn safety(status: &operator::Status, overview: Option<&Overview>, brake: api::SlashingBrake) -> Safety {
    let operator::ClockState { ahead_millis, error_millis, is_off } = status.clock;
    let doppelganger =
        status.observation.map(|open| Doppelganger { under_observation: open.watched, alive: open.alive });
    let registrations_differ = status.disagreements.iter().map(registration_difference).collect();
    let RegistryAge { seconds, limit_seconds, .. } = status.registry_age;
    let registry = api::RegistryAge { seconds, limit_seconds, is_too_old: status.registry_age.is_too_old() };
    Safety {
        registry,
        clock: Clock { ahead_millis, error_millis, is_off },
        doppelganger,
        registrations_differ,
        blocks_with_other_fee_recipient: status.strange_blocks,
        wrong_blocks: overview.into_iter().flat_map(Overview::block_fault_counts).map(wrong_blocks).collect(),
        brake,
    }
}

fn wrong_blocks(((leader, flaw), count): ((OperatorId, Flaw), u64)) -> api::WrongBlocks {
    api::WrongBlocks { leader: leader.get(), flaw: flaw.name().to_owned(), count }
}

fn registration_difference(one: &operator::RegistrationMismatch) -> RegistrationDifference {
    RegistrationDifference {
        operator: one.operator.get(),
        differs: one.difference.name().to_owned(),
        theirs: one.difference.to_string(),
        validator: one.validator.to_string(),
        slot: one.slot.get(),
        count: one.count,
    }
}

fn peer(record: PeerRecord) -> Peer {
    let numbers = |subnets: SubnetBits| subnets.iter().map(SubnetId::get).collect();
    let known = if record.subscribed.is_empty() { record.announced } else { record.subscribed };
    Peer {
        id: record.peer.to_string(),
        address: Some(record.address.to_string()),
        agent: record.agent,
        node_version: record.node_version,
        direction: Some(record.direction.into()),
        state: state(record.state),
        score: Some(record.score),
        rejected: record.rejected,
        last_rejection: record.last_rejection.map(str::to_owned),
        subnets: numbers(known),
        mesh: numbers(record.meshed),
    }
}

fn state(state: PeerState) -> api::PeerState {
    match state {
        PeerState::Connecting => api::PeerState::Connecting,
        PeerState::Connected => api::PeerState::Connected,
        PeerState::Disconnected { reason, .. } => api::PeerState::Disconnected(reason.to_string()),
    }
}
