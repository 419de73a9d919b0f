//! The current host's beacon node: [`crate::world::chain`] behind delays and failures.

use std::time::Duration;

pub use ::beacon::*;
use tokio::sync::{mpsc, watch};
use types::beacon::gloas::payload_attestation::{PayloadAttestationData, PayloadAttestationMessage};
use types::beacon::gloas::preferences::SignedProposerPreferences;
use types::beacon::gloas::proposal::{OwnPayload, SignedEnvelopeContents};
use types::beacon::{
    AnyContribution, AnyProposedBlock, AnySignedProposal, AttestationData, SignedAggregate,
    SignedContribution, SignedValidatorRegistration, SignedVoluntaryExit, SyncCommitteeMessage,
};
use types::{Address, BeaconFork, CommitteeIndex, Epoch, PublicKeyBytes, Root, Slot, ValidatorIndex};

use super::beacon_nodes as several;
use super::common::time::unix_micros;
use super::publishers;
use super::tokio::time::{Instant, timeout};
use crate::executor::{self, draw, now, sleep_until};
pub use crate::product::publication::PublicationTimes;
use crate::product::publication::{self, BlockOutcome, PayloadOutlet};
use crate::scenario::{Fault, SLOT_MS};
use crate::world::submissions::Submitted;
use crate::world::{self, World, blocks};

pub(super) type Answer<T> = Result<T, BeaconError>;

/// The private names that [`crate::product::sightings`], [`crate::product::belief`], [`crate::product::routes`] and [`crate::product::publication`] take from their crate.
pub mod inside {
    pub(crate) use crate::product::belief;

    pub mod http {
        pub mod call {
            pub use ::beacon::Call;
        }

        pub mod error {
            pub use ::beacon::{BeaconError, CallError, NodeName};
        }

        pub mod event {
            pub use ::beacon::{Head, NodeId};
        }

        pub mod clock_offset {
            pub use ::beacon::ClockOffset;
        }
    }

    pub mod node {
        pub mod health {
            pub struct SyncState {
                pub head_slot: types::Slot,
                pub distance: u64,
            }
        }
    }
}

pub struct BeaconEvent {
    pub node: NodeId,
    pub first_byte_unix_micros: u64,
    pub kind: EventKind,
}

pub struct Status {
    pub nodes: Vec<NodeStatus>,
    pub is_ready: bool,
}

impl Status {
    pub const fn is_ready(&self) -> bool {
        self.is_ready
    }
}

#[derive(Clone, Copy)]
pub struct NodeStatus {
    pub head_slot: Option<Slot>,
    pub syncing: Option<bool>,
    pub score: Option<()>,
    pub clock: Option<ClockOffset>,
}

pub struct DataAnswer {
    pub data: AttestationData,
}

pub struct ProducedBlock {
    pub proposal: AnyProposedBlock,
    pub payload: Option<Box<OwnPayload>>,
    pub node: &'static str,
    pub offers: Vec<BlockOffer>,
}

pub struct Submission {
    pub refused: Vec<ItemFailure>,
}

/// For what the simulated node does not serve, and for everything while it fails.
pub(super) const fn unavailable<T>() -> Answer<T> {
    Err(BeaconError::NoUsableNode { call: Call::Syncing, nodes: Vec::new() })
}

/// The way of a request to the node.
pub(super) async fn travel() {
    let longest = if world::with(|world| world.suffers(Fault::BeaconLate)) { 6_000_000 } else { 10_000 };
    sleep_until(now() + 1 + draw(longest)).await;
}

async fn ask<T>(call: Call, question: impl FnOnce(&mut World) -> T) -> Answer<T> {
    travel().await;
    if several::are_listed() {
        Box::pin(several::exchange(call)).await?;
    }
    world::with(|world| if world.is_beacon_down() { unavailable() } else { Ok(question(world)) })
}

/// As [`ask`], for a question that the node refuses while it has one of these faults.
async fn ask_unless<T>(call: Call, refusals: &[Fault], question: impl FnOnce(&mut World) -> T) -> Answer<T> {
    let is_refused = |world: &World| refusals.iter().any(|fault| world.suffers(*fault));
    ask(call, |world| if is_refused(world) { unavailable() } else { Ok(question(world)) }).await?
}

/// For what names a head. The client of beacon nodes takes none of that from an optimistic node.
async fn ask_verified<T>(call: Call, question: impl FnOnce(&mut World) -> T) -> Answer<T> {
    ask_unless(call, &[Fault::BeaconOptimistic], question).await
}

async fn submit(call: Call, objects: &[impl Submitted]) -> Answer<Submission> {
    ask(call, |world| objects.iter().for_each(|object| world.submit(object))).await?;
    Ok(Submission { refused: Vec::new() })
}

/// A slot that the committee proposes in has its head when that block is out. If it is lost, the scenario's chain goes on with another.
async fn own_block(slot: u64) {
    while let Some((due_ms, mut news)) = world::with(|world| world.awaited_block(slot)) {
        let _ = timeout(Duration::from_micros(due_ms * 1_000 - now()), news.changed()).await;
    }
}

async fn build(request: &BlockRequest) -> Answer<(AnyProposedBlock, Option<OwnPayload>)> {
    // What the node learns while it builds is too late for this block.
    let Some(built) =
        ask_verified(Call::ProduceBlock, |world| world.build(request.slot, request.randao, None)).await?
    else {
        return unavailable();
    };
    sleep_until(now() + world::with(|world| world.scenario.setup(world.operator()).building_ms) * 1_000)
        .await;
    Ok(built)
}

/// For fee recipients and preferences.
async fn tell(call: Call, news: impl FnOnce(&mut World)) -> Answer<()> {
    ask(call, |world| {
        if world.refuses_recipients() {
            return unavailable();
        }
        news(world);
        Ok(())
    })
    .await?
}

/// For a call that has no effect here. It only takes its time, and only among several nodes.
async fn ask_in_vain(call: Call) -> Answer<()> {
    if several::are_listed() { several::exchange(call).await } else { Ok(()) }
}

fn hear_gas_limit(object: &impl Submitted, gas_limit: u64) {
    if let Some((ValidatorIndex(validator), ..)) = object.claim() {
        world::with(|world| world.builders.gas_limits.entry(validator).or_default().insert(gas_limit));
    }
}

#[derive(Clone)]
pub struct BeaconNodes;

impl BeaconNodes {
    pub fn new() -> Self {
        world::with(World::report_sync);
        if several::are_listed() {
            several::start();
        }
        Self
    }

    pub fn status(&self) -> Status {
        world::with(|world| world.beacon_status())
    }

    pub fn subscribe(&self) -> mpsc::Receiver<BeaconEvent> {
        if several::are_listed() {
            return several::subscribe();
        }
        let past = world::with(|world| world.past_heads());
        let (events, receiver) = mpsc::channel(8 + past.len());
        for (first_byte_unix_micros, head) in past {
            let kind = EventKind::Head(head);
            let _ = events.try_send(BeaconEvent { node: NodeId(0), first_byte_unix_micros, kind });
        }
        executor::spawn(async move {
            let head_ms = world::with(|world| world.scenario.head_ms);
            for slot in now() / 1_000 / SLOT_MS + 1.. {
                sleep_until((slot * SLOT_MS + head_ms) * 1_000).await;
                if events.is_closed() {
                    return;
                }
                own_block(slot).await;
                let news = |world: &mut World| {
                    let head = world.head_event();
                    head.iter().for_each(|head| world.here().sightings.note_event(head.slot, Instant::now()));
                    world.report_sync();
                    head
                };
                if let Ok(Some(head)) = ask(Call::Events, news).await {
                    let kind = EventKind::Head(head);
                    let _ = events.try_send(BeaconEvent {
                        node: NodeId(0),
                        first_byte_unix_micros: unix_micros(),
                        kind,
                    });
                }
            }
        });
        receiver
    }

    pub async fn validators(&self, keys: &[PublicKeyBytes]) -> Answer<Vec<Validator>> {
        ask_unless(Call::Validators, &[Fault::ValidatorsRefused], |world| {
            world.here().readiness.knows_validators = true;
            world.validators(keys)
        })
        .await
    }

    /// A node that starts has its answer at once: a start is one event.
    pub async fn justified(&self) -> Answer<Epoch> {
        const REFUSALS: [Fault; 2] = [Fault::JustifiedRefused, Fault::BeaconOptimistic];
        if world::with(|world| world.here().process.is_some()) {
            return ask_unless(Call::Finality, &REFUSALS, |world| world.justified()).await;
        }
        world::with(|world| {
            if world.is_beacon_down() || REFUSALS.iter().any(|fault| world.suffers(*fault)) {
                unavailable()
            } else {
                Ok(world.justified())
            }
        })
    }

    pub async fn liveness(&self, epoch: Epoch, of: &[ValidatorIndex]) -> Answer<Vec<(ValidatorIndex, bool)>> {
        if of.is_empty() {
            return Ok(Vec::new());
        }
        ask(Call::Liveness, |world| world.liveness(epoch, of)).await?.map_or_else(unavailable, Ok)
    }

    pub async fn attested(&self, epoch: Epoch, of: &[ValidatorIndex]) -> Answer<Vec<(ValidatorIndex, bool)>> {
        ask(Call::Rewards, |world| world.attested(epoch, of)).await?.map_or_else(unavailable, Ok)
    }

    pub fn is_unverified(&self, block: Root) -> bool {
        world::with(|world| world.is_unverified(block))
    }

    pub fn is_payload_unverified(&self, block: Root) -> bool {
        self.is_unverified(block)
    }

    pub async fn attester_duties(&self, epoch: Epoch, of: &[ValidatorIndex]) -> Answer<AttesterDuties> {
        if several::are_listed() {
            return several::attester_duties(epoch, of).await;
        }
        ask(Call::AttesterDuties, |world| world.attester_duties(epoch, of)).await
    }

    pub async fn proposer_duties(&self, epoch: Epoch) -> Answer<ProposerDuties> {
        if several::are_listed() {
            return several::proposer_duties(epoch).await;
        }
        ask(Call::ProposerDuties, |world| world.proposer_duties(epoch)).await
    }

    pub async fn proposers_to_prefer(&self, epoch: Epoch) -> Answer<ProposerDuties> {
        self.proposer_duties(epoch).await
    }

    pub async fn ptc_duties(&self, epoch: Epoch, _: &[ValidatorIndex]) -> Answer<PtcDuties> {
        if several::are_listed() {
            return several::ptc_duties(epoch).await;
        }
        ask(Call::PtcDuties, |world| world.payload_duties(epoch)).await
    }

    pub async fn sync_duties(&self, _: Epoch, _: &[ValidatorIndex]) -> Answer<SyncDuties> {
        ask(Call::SyncDuties, |world| world.sync_duties()).await
    }

    pub async fn attestation_data(
        &self,
        slot: Slot,
        _: CommitteeIndex,
        _: Option<NodeId>,
    ) -> Answer<DataAnswer> {
        if several::are_listed() {
            return Ok(DataAnswer { data: several::attestation_data(slot).await? });
        }
        let refusals = [Fault::BeaconOptimistic, Fault::DataRefused];
        ask_unless(Call::AttestationData, &refusals, |world| DataAnswer {
            data: world.attestation_data(slot),
        })
        .await
    }

    pub async fn payload_attestation_data(&self, slot: Slot) -> Answer<Option<PayloadAttestationData>> {
        ask_verified(Call::PayloadAttestationData, |world| Some(world.payload_data(slot))).await
    }

    pub async fn aggregate(
        &self,
        slot: Slot,
        _: BeaconFork,
        _: Root,
        _: CommitteeIndex,
    ) -> Answer<Aggregate> {
        ask_verified(Call::Aggregate, |world| blocks::aggregate(world.attestation_data(slot))).await
    }

    pub async fn contribution(&self, slot: Slot, subcommittee: u64, head: Root) -> Answer<AnyContribution> {
        ask_verified(Call::Contribution, |_| blocks::contribution(slot, subcommittee, head)).await
    }

    pub async fn produce_block(&self, request: &BlockRequest) -> Answer<ProducedBlock> {
        world::with(|world| world.ask_builders(request));
        let (proposal, payload) = if several::are_listed() {
            several::produce_block(request).await?
        } else {
            build(request).await?
        };
        Ok(ProducedBlock { proposal, payload: payload.map(Box::new), offers: Vec::new(), node: "simulated" })
    }

    pub async fn submit_attestations(&self, _: BeaconFork, votes: Attestations<'_>) -> Answer<Submission> {
        match votes {
            Attestations::Single(votes) => {
                let done = submit(Call::SubmitAttestations, votes).await?;
                world::with(|world| votes.iter().for_each(|vote| world.judge_attestation(vote)));
                Ok(done)
            }
            Attestations::Committee(_) => unavailable(),
        }
    }

    pub async fn submit_sync_messages(&self, all: &[SyncCommitteeMessage]) -> Answer<Submission> {
        let done = submit(Call::SubmitSyncMessages, all).await?;
        world::with(|world| all.iter().for_each(|message| world.judge_sync_message(message)));
        Ok(done)
    }

    pub async fn submit_aggregates(&self, _: BeaconFork, all: &[SignedAggregate]) -> Answer<Submission> {
        submit(Call::SubmitAggregates, all).await
    }

    pub async fn submit_contributions(&self, all: &[SignedContribution]) -> Answer<Submission> {
        submit(Call::SubmitContributions, all).await
    }

    pub async fn submit_payload_attestations(&self, all: &[PayloadAttestationMessage]) -> Answer<Submission> {
        submit(Call::SubmitPayloadAttestations, all).await
    }

    pub async fn submit_proposer_preferences(&self, all: &[SignedProposerPreferences]) -> Answer<Submission> {
        tell(Call::SubmitPreferences, |world| {
            for one in all {
                world.submit(one);
                world.here().memory.prefer(&one.message);
            }
        })
        .await?;
        all.iter().for_each(|one| hear_gas_limit(one, one.message.target_gas_limit));
        Ok(Submission { refused: Vec::new() })
    }

    pub async fn prepare_proposers(&self, recipients: &[(ValidatorIndex, Address)]) -> Answer<()> {
        tell(Call::PrepareProposers, |world| world.here().memory.prepare(recipients)).await
    }

    pub async fn remind_proposers(&self, recipients: &[(ValidatorIndex, Address)]) -> Answer<()> {
        self.prepare_proposers(recipients).await
    }

    pub fn tell_again(&self) {
        world::with(|world| world.here().memory.note_uninformed());
    }

    pub fn uninformed(&self) -> watch::Receiver<u64> {
        world::with(|world| world.here().memory.uninformed.subscribe())
    }

    pub fn slot_of(&self, block: Root) -> Option<Slot> {
        world::with(|world| world.slot_of(block))
    }

    pub async fn submit_builder_preferences(&self, all: &[BuilderPreferences]) -> Answer<Submission> {
        ask(Call::SubmitBuilderPreferences, |world| all.iter().for_each(|told| world.tell_builder(told)))
            .await?;
        Ok(Submission { refused: Vec::new() })
    }

    pub async fn register_validators(&self, all: &[SignedValidatorRegistration]) -> Answer<Vec<ItemFailure>> {
        let done = submit(Call::RegisterValidators, all).await?;
        all.iter().for_each(|one| hear_gas_limit(one, one.message.gas_limit));
        Ok(done.refused)
    }

    pub fn publish_block(
        &self,
        block: &AnySignedProposal,
        times: PublicationTimes,
    ) -> (BlockOutcome, PayloadOutlet<SignedEnvelopeContents>) {
        publication::publish(publishers::connect(block), times)
    }

    /// Only of the committee's own blocks: inclusion is not tracked here.
    pub async fn block_votes(&self, root: Root) -> Answer<BlockVotes> {
        let Some((slot, proposer)) = world::with(|world| world.published(root)) else {
            return ask_in_vain(Call::BlockVotes).await.and(unavailable());
        };
        ask_unless(Call::BlockVotes, &[Fault::BeaconStalled], |world| BlockVotes {
            root,
            slot,
            fork: world.rules.forks_at(slot).beacon,
            proposer,
            parent_root: world.parent(slot, 0),
            attestations: Vec::new(),
            sync_seats: Vec::new(),
            exits: Vec::new(),
            bid: None,
        })
        .await
    }

    pub async fn submit_exit(&self, exit: &SignedVoluntaryExit) -> Answer<()> {
        world::with(|world| world.here().peer_memory.completed(exit.message.validator_index));
        if world::with(|world| world.suffers(Fault::ExitsRefused)) {
            return unavailable();
        }
        ask(Call::SubmitExit, |world| world.submit(exit)).await
    }

    pub async fn subscribe_committees(&self, _: &[CommitteeSubscription]) -> Answer<()> {
        ask_in_vain(Call::CommitteeSubscriptions).await
    }

    pub async fn subscribe_sync_committees(&self, _: &[SyncSubscription]) -> Answer<()> {
        ask_in_vain(Call::SyncSubscriptions).await
    }
}

/// What has no part in a history.
impl BeaconNodes {
    pub const fn fork_notices(&self) -> Vec<ForkNotice> {
        Vec::new()
    }

    pub async fn payout(&self, _: Root, _: Slot, _: &[Address]) -> Answer<Payout> {
        unavailable()
    }

    pub async fn sync_committee(&self, _: Epoch) -> Answer<Vec<ValidatorIndex>> {
        Ok(Vec::new())
    }

    pub async fn committees(&self, _: Slot) -> Answer<Vec<Vec<ValidatorIndex>>> {
        unavailable()
    }
}
