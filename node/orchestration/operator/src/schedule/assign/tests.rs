//! Four operators run the duties of a plan together, up to the objects that beacon nodes receive: real keys,
//! real vaults, and runners as the plan builds them. The final signatures show whether domains, shares and
//! forks match.

use std::collections::{BTreeMap, VecDeque};

use crypto::bls::{PublicKey, SecretKey, Signature, verify};
use crypto::shamir::split;
use crypto::threshold::CoefficientCache;
use duty::runner::{Aggregate, FetchRequest, FetchedData, Submission};
use duty::{DutyEnd, Effect, Input, Outcome, ValidatorKeys, recombine};
use rand::SeedableRng;
use rand::rngs::StdRng;
use test_support::rules::chain_rules;
use types::beacon::gloas::payload_attestation::PayloadAttestationData;
use types::beacon::{
    AnyProposedBlock, AnySignedProposal, AttestationData, AttestationElectra, SyncCommitteeContribution,
    ValidatorRegistration, VoluntaryExit,
};
use types::preset::ByPreset;
use types::rules::{ForkSchedule, NetworkRules};
use types::{
    Address, BeaconFork, CommitteeId, CommitteeIndex, Decode, Epoch, List, Minimal, OperatorId, PresetName,
    Root, SignatureBytes, SignedSsvMessage, TreeHash, VersionedAggregate, signing,
};
use vault::{PendingExit, SecretShare, Vault, WatermarkFloor};

use super::*;
use crate::clock::{SlotClock, unix_millis};
use crate::committee::duties::run::DutyId;
use crate::committee::signing::signer::DutySigner;
use crate::committee::tests::{OPERATOR_KEYS, unreachable_beacon};
use crate::safety::doppelganger::DoppelgangerHandle;
use crate::safety::freshness::tests::registry_synced_to;
use crate::safety::identity::OperatorIdentity;
use crate::safety::signing_guards::SigningGuards;

const LOCAL: &str = include_str!("../../../../../rules/types/samples/local.toml");

/// A block of slot 21 as a beacon node made it, with its (empty) blobs.
const BLOCK: &[u8] = include_bytes!("../../../../../services/beacon/tests/answers/block_fulu.ssz");
const SLOT: Slot = Slot(21);
const MEMBERS: [OperatorId; 4] = [OperatorId(1), OperatorId(2), OperatorId(3), OperatorId(4)];

/// Boole from the epoch of the slot on, or never.
fn chain(boole: bool) -> Arc<ChainRules> {
    let mut network = NetworkRules::from_toml(LOCAL).unwrap();
    let domain = |fork| network.forks.domain(fork).unwrap();
    let (alan, next) = (domain(SsvFork::Alan), domain(SsvFork::Boole));
    let epoch = if boole { Epoch(2) } else { Epoch::FAR_FUTURE };
    network.forks = ForkSchedule::new(alan, Some((next, epoch))).unwrap();
    Arc::new(chain_rules(network, unix_millis() / 1_000 - 6_000, Root::repeat_byte(9), &[0; 6], &[]))
}

struct Operator {
    identity: OperatorIdentity,
    vault: Arc<Vault>,
    signer: DutySigner,
    own: HashMap<ValidatorIndex, Arc<OwnValidator>>,
    duties: BTreeMap<DutyId, ScheduledDuty>,
    submitted: Vec<Submission>,
    outcomes: Vec<Outcome>,
}

struct World {
    rules: Arc<ChainRules>,
    committee: Committee,
    operators: Vec<Operator>,
    keys: HashMap<ValidatorIndex, PublicKey>,
    wire: VecDeque<(usize, DutyId, Input)>,
    /// What every beacon node saw of the payload.
    seen: Option<PayloadAttestationData>,
}

impl World {
    /// Four operators with their shares of these validators.
    fn new(boole: bool, validators: &[u64]) -> Self {
        let (rules, mut rng) = (chain(boole), StdRng::seed_from_u64(5));
        let rsa = OPERATOR_KEYS.to_vec();
        let clock = Arc::new(SlotClock::new(Arc::clone(&rules)));
        let (_registry, freshness) = registry_synced_to(&rules, Some(unix_millis() / 1_000));
        let mut operators: Vec<_> = MEMBERS
            .iter()
            .zip(&rsa)
            .map(|(id, rsa)| {
                let vault = Arc::new(Vault::on_faulty_disk(Arc::clone(&rules)).unwrap().0);
                let guards = SigningGuards::new(
                    Arc::clone(&clock),
                    unreachable_beacon(),
                    Arc::clone(&vault),
                    Arc::default(),
                    freshness.clone(),
                    DoppelgangerHandle::default(),
                );
                Operator {
                    identity: OperatorIdentity::new(*id, Arc::clone(rsa)),
                    signer: DutySigner::new(guards, None),
                    vault,
                    own: HashMap::new(),
                    duties: BTreeMap::new(),
                    submitted: Vec::new(),
                    outcomes: Vec::new(),
                }
            })
            .collect();
        let id = CommitteeId::of(&MEMBERS);
        let mut keys = HashMap::new();
        for index in validators.iter().copied() {
            let secret = SecretKey::from_be_bytes(&[u8::try_from(index).unwrap(); 32]).unwrap();
            let public_key = secret.public_key().to_bytes();
            let parts = split(&secret, &MEMBERS, 3, &mut rng).unwrap();
            let shares = parts.iter().map(|part| (part.operator, part.secret.public_key().to_bytes()));
            let parsed = Arc::new(ValidatorKeys::parse(&public_key, shares).unwrap());
            keys.insert(ValidatorIndex(index), secret.public_key());
            for (operator, part) in operators.iter_mut().zip(parts) {
                let share = part.secret.public_key().to_bytes();
                let floor = WatermarkFloor::new_final(Epoch(0), Epoch(0), Slot(20));
                let armed = SecretShare { validator: public_key, share, secret: part.secret };
                operator.vault.load_shares(vec![armed], floor, vault::LoadReason::Anew).unwrap();
                let own = OwnValidator {
                    public_key,
                    owner: Address::repeat_byte(1),
                    fee_recipient: Address::repeat_byte(2),
                    committee: id,
                    share,
                    keys: Arc::clone(&parsed),
                    liquidated: false,
                    joined: None,
                };
                operator.own.insert(ValidatorIndex(index), Arc::new(own));
            }
        }
        let listed = MEMBERS.iter().zip(&rsa).map(|(id, key)| (*id, key.public_key().clone())).collect();
        let committee = Committee {
            id,
            members: MEMBERS.to_vec(),
            keys: Arc::new(qbft::CommitteeKeys::new(listed)),
            validators: 2,
            ours: true,
        };
        let seen = PayloadAttestationData {
            beacon_block_root: Root::repeat_byte(7),
            slot: SLOT,
            payload_present: true,
            blob_data_available: true,
        };
        Self { rules, committee, operators, keys, wire: VecDeque::new(), seen: Some(seen) }
    }

    fn duty(&self, role: BeaconRole, index: u64, seats: &[u64]) -> ValidatorDuty {
        let validator_index = ValidatorIndex(index);
        ValidatorDuty {
            role,
            public_key: self.operators[0].own[&validator_index].public_key,
            slot: SLOT,
            validator_index,
            committee_index: CommitteeIndex(1),
            committee_length: 8,
            committees_at_slot: 2,
            validator_committee_index: 3,
            validator_sync_committee_indices: List::new(seats.to_vec()).unwrap(),
        }
    }

    /// Every operator gets the duties of the plan and runs them, until there is nothing left to say.
    async fn run(&mut self, plan: impl Fn() -> DutyPlan) -> usize {
        for place in 0..self.operators.len() {
            let operator = &self.operators[place];
            let plan = DutyPlan { own: operator.own.clone(), ..plan() };
            let shares = operator.own.values().map(|own| own.share).collect();
            let share_watermarks = operator.signer.share_watermarks(shares).await;
            let factory = RunnerFactory {
                rules: &self.rules,
                own: operator.identity.id,
                committee: &self.committee,
                slot: SLOT,
                highest_block: &|share| share_watermarks.block_watermark(share),
                bid_recipient: &|own| Some(own.fee_recipient),
            };
            let assigned = factory.build_runners(&plan);
            assert!(assigned.refused.is_empty(), "{:?}", assigned.refused);
            let duties: BTreeMap<_, _> = assigned.at_once.into_iter().map(|duty| (duty.id(), duty)).collect();
            self.wire.extend(duties.keys().map(|id| (place, *id, Input::Begin)));
            self.operators[place].duties = duties;
        }
        while let Some((place, id, input)) = self.wire.pop_front() {
            let Some(duty) = self.operators[place].duties.get_mut(&id) else { panic!("whose is this?") };
            for effect in duty.runner.step(input).effects {
                self.run_effect(place, id, effect).await;
            }
        }
        self.operators[0].duties.len()
    }

    async fn run_effect(&mut self, place: usize, id: DutyId, effect: Effect) {
        let operator = &mut self.operators[place];
        let duty = &operator.duties[&id];
        let answer = match effect {
            Effect::BeginConsensus => Input::ConsensusPermitted(true),
            Effect::Sign(request) => {
                let stage = request.stage;
                let objects: Vec<_> = request.tasks.iter().map(|task| task.object.clone()).collect();
                let signatures = operator.signer.sign_urgent_job((Arc::clone(&duty.signers), request)).await;
                if matches!(duty.runner, DutyRunner::SignOnly(_)) {
                    Input::ObjectsSigned(objects.into_iter().zip(signatures).collect())
                } else {
                    Input::Signed { stage, signatures }
                }
            }
            Effect::Broadcast(message) => {
                let message = operator.identity.sign(message).unwrap();
                return self.publish(id, &message);
            }
            Effect::PublishDecided(message) => return self.publish(id, &message),
            Effect::Recombine { stage, tasks } => {
                let (mut cache, mut rng) = (CoefficientCache::default(), rand::rng());
                Input::Recombined { stage, results: recombine(&tasks, &duty.keys, &mut cache, &mut rng) }
            }
            Effect::Fetch(question) => Input::Fetched(Some(fetched(&question))),
            Effect::FetchPayloadAttestationData => Input::PayloadAttestationData(self.seen),
            Effect::Submit(submission) => {
                let slots = match &submission {
                    Submission::Block { id: slot, .. } | Submission::Envelope { id: slot, .. } => vec![*slot],
                    Submission::Objects(objects) => objects.iter().map(|object| object.id).collect(),
                };
                operator.submitted.push(submission);
                Input::Submitted { ids: slots, result: Ok(()) }
            }
            Effect::Ended(outcome) => return operator.outcomes.push(outcome),
            Effect::ArmTimer { .. } | Effect::Reached(_) => return,
            Effect::FetchAttestationData
            | Effect::SignCommitteeDuty(_)
            | Effect::SubmitCommitteeDuty(_)
            | Effect::BadPartialSignature { .. }
            | Effect::Disagrees { .. } => panic!("there is no vote here, and nobody does wrong"),
        };
        self.wire.push_back((place, id, answer));
    }

    fn publish(&mut self, id: DutyId, message: &SignedSsvMessage) {
        let id = DutyId { message_id: message.ssv_message.msg_id, ..id };
        for place in 0..self.operators.len() {
            self.wire.push_back((place, id, Input::Message(message.clone())));
        }
    }

    /// Every operator ended every duty with everything submitted.
    fn assert_all_submitted(&self, outcomes: usize) {
        for operator in &self.operators {
            let ends: Vec<_> = operator.outcomes.iter().map(|outcome| outcome.end).collect();
            assert_eq!(ends, vec![DutyEnd::Submitted; outcomes], "operator {}", operator.identity.id);
        }
    }

    /// What an operator submitted beside blocks; each is signed by its validator in the domain of the chain.
    fn objects(&self, place: usize) -> Vec<(ValidatorIndex, Signable)> {
        let mut all = Vec::new();
        for submission in &self.operators[place].submitted {
            let Submission::Objects(objects) = submission else { continue };
            for signed in objects {
                let domain = self.rules.beacon.domain(signed.object.domain(), Epoch(2));
                let root = signing::signing_root(signed.object.root(), domain);
                self.assert_signed(signed.id.validator, root, &signed.signature);
                all.push((signed.id.validator, signed.object.clone()));
            }
        }
        all
    }

    fn assert_signed(&self, validator: ValidatorIndex, root: Root, signature: &SignatureBytes) {
        let signature = Signature::from_bytes(signature).unwrap();
        assert!(verify(&self.keys[&validator], root, &signature), "of validator {validator}");
    }
}

/// What the beacon node gives: for every operator the same.
fn fetched(question: &FetchRequest) -> FetchedData {
    match question {
        FetchRequest::Block { slot, .. } => {
            assert_eq!(*slot, SLOT);
            FetchedData::Block(Box::new(block()))
        }
        FetchRequest::Aggregates { committees, subcommittees, .. } => FetchedData::Aggregates {
            aggregates: committees.iter().map(|committee| (*committee, aggregate(*committee))).collect(),
            contributions: subcommittees
                .iter()
                .map(|place| ByPreset::Minimal(contribution(*place)))
                .collect(),
        },
    }
}

fn block() -> AnyProposedBlock {
    AnyProposedBlock::of_ssz(PresetName::Minimal, BeaconFork::Fulu, false, BLOCK).unwrap()
}

fn aggregate(committee: CommitteeIndex) -> Aggregate {
    let (mut aggregation_bits, mut committee_bits) =
        (ssz::BitList::with_capacity(8).unwrap(), ssz::BitVector::new());
    aggregation_bits.set(3, true).unwrap();
    committee_bits.set(usize::try_from(committee.get()).unwrap(), true).unwrap();
    let data = AttestationData { slot: SLOT, ..AttestationData::default() };
    let signature = SignatureBytes([0; 96]);
    let aggregate = AttestationElectra { aggregation_bits, data, signature, committee_bits };
    Aggregate::Electra(ByPreset::Minimal(aggregate))
}

fn contribution(subcommittee_index: u64) -> SyncCommitteeContribution<Minimal> {
    SyncCommitteeContribution {
        slot: SLOT,
        beacon_block_root: Root::repeat_byte(4),
        subcommittee_index,
        aggregation_bits: ssz::BitVector::new(),
        signature: SignatureBytes([0; 96]),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_block_is_proposed_by_all_and_in_full_by_those_who_have_it() {
    let mut world = World::new(false, &[17]);
    let duty = world.duty(BeaconRole::Proposer, 17, &[]);
    world.run(|| DutyPlan { proposals: vec![duty.clone()], ..DutyPlan::default() }).await;
    world.assert_all_submitted(1);

    let header = block().header();
    let domain = world.rules.beacon.domain(BeaconDomainType::Proposer, Epoch(2));
    let root = signing::signing_root(header.tree_hash_root(), domain);
    for operator in &world.operators {
        let [Submission::Block { proposal, id: slot, .. }] = operator.submitted.as_slice() else {
            panic!("a block")
        };
        assert!(!proposal.is_blinded(), "every beacon node has built this block");
        assert_eq!((proposal.block_root(), slot.root), (header.tree_hash_root(), root));
        world.assert_signed(slot.validator, root, &signature_of(proposal));
        let share = operator.own[&slot.validator].share;
        let share_watermarks = operator.signer.share_watermarks(vec![share]).await;
        assert_eq!(share_watermarks.block_watermark(share), SLOT, "the signing history knows of the block");
    }
}

/// The signature follows the block in a signed one, and the first offset before it in one with blobs.
fn signature_of(proposal: &AnySignedProposal) -> SignatureBytes {
    let bytes = proposal.as_ssz_bytes();
    let start = if proposal.is_blinded() { 4 } else { 12 + 4 };
    SignatureBytes::from_ssz_bytes(&bytes[start..start + 96]).unwrap()
}

fn candidates(world: &World) -> DutyPlan {
    let candidates = vec![
        world.duty(BeaconRole::Aggregator, 17, &[]),
        world.duty(BeaconRole::Aggregator, 18, &[]),
        world.duty(BeaconRole::SyncCommitteeContribution, 18, &[1, 2, 30]),
    ];
    DutyPlan { candidates, ..DutyPlan::default() }
}

fn assert_aggregated(world: &World) {
    for place in 0..MEMBERS.len() {
        let objects = world.objects(place);
        let aggregators: Vec<_> = objects
            .iter()
            .filter(|(_, object)| matches!(object, Signable::Aggregate(VersionedAggregate::Electra(_))))
            .map(|(validator, _)| validator.get())
            .collect();
        let mut subcommittees: Vec<_> = objects
            .iter()
            .filter_map(|(validator, object)| match object {
                Signable::Contribution(signed) => {
                    assert_eq!(validator.get(), 18);
                    let ByPreset::Minimal(signed) = signed.as_ref() else { panic!("minimal") };
                    Some(signed.contribution.subcommittee_index)
                }
                Signable::Attestation(_)
                | Signable::SyncMessage(_)
                | Signable::Randao(_)
                | Signable::Block(_)
                | Signable::SlotSelection(_)
                | Signable::SyncSelection(_)
                | Signable::Aggregate(_)
                | Signable::Registration(_)
                | Signable::Exit(_)
                | Signable::Envelope(_)
                | Signable::PayloadAttestation(_)
                | Signable::Preferences(_)
                | Signable::RequestAuth(_) => None,
            })
            .collect();
        subcommittees.sort_unstable();
        assert_eq!((aggregators.len(), subcommittees), (2, vec![0, 3]), "{aggregators:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn in_alan_each_validator_aggregates_by_itself() {
    let mut world = World::new(false, &[17, 18]);
    let plan = candidates(&world);
    let duties = world.run(|| DutyPlan { candidates: plan.candidates.clone(), ..DutyPlan::default() }).await;
    assert_eq!(duties, 3);
    world.assert_all_submitted(3);
    assert_aggregated(&world);
}

#[tokio::test(flavor = "multi_thread")]
async fn in_boole_the_committee_aggregates_as_one() {
    let mut world = World::new(true, &[17, 18]);
    let plan = candidates(&world);
    let duties = world.run(|| DutyPlan { candidates: plan.candidates.clone(), ..DutyPlan::default() }).await;
    assert_eq!(duties, 1);
    world.assert_all_submitted(3);
    assert_aggregated(&world);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_registration_needs_no_consensus() {
    let mut world = World::new(false, &[17]);
    let duty = world.duty(BeaconRole::ValidatorRegistration, 17, &[]);
    let registration = ValidatorRegistration {
        fee_recipient: Address::repeat_byte(2),
        gas_limit: 30_000_000,
        timestamp: 1,
        pubkey: duty.public_key,
    };
    world.run(|| DutyPlan { registrations: vec![(duty.clone(), registration)], ..DutyPlan::default() }).await;
    world.assert_all_submitted(1);
    assert_eq!(world.objects(3), [(ValidatorIndex(17), Signable::Registration(registration))]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_exit_is_signed_by_those_who_wrote_the_request_down() {
    let mut world = World::new(false, &[17]);
    let duty = world.duty(BeaconRole::VoluntaryExit, 17, &[]);
    let exit = VoluntaryExit { epoch: Epoch(2), validator_index: ValidatorIndex(17) };
    for operator in &world.operators[..3] {
        let pending = PendingExit { slot: SLOT, validator: duty.public_key };
        assert!(operator.vault.put_exit(pending).unwrap());
    }
    world.run(|| DutyPlan { exits: vec![(duty.clone(), exit)], ..DutyPlan::default() }).await;
    // The fourth does not sign it, and hands in what the others signed.
    world.assert_all_submitted(1);
    assert_eq!(world.objects(3), [(ValidatorIndex(17), Signable::Exit(exit))]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_payload_attestation_is_signed_as_it_was_seen() {
    let mut world = World::new(false, &[17]);
    let duty = world.duty(BeaconRole::PayloadAttester, 17, &[]);
    world.run(|| DutyPlan { payload_attestations: vec![duty.clone()], ..DutyPlan::default() }).await;
    world.assert_all_submitted(1);
    let seen = world.seen.unwrap();
    assert_eq!(world.objects(3), [(ValidatorIndex(17), Signable::PayloadAttestation(seen))]);
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_block_nobody_attests_to_its_payload() {
    let mut world = World::new(false, &[17]);
    world.seen = None;
    let duty = world.duty(BeaconRole::PayloadAttester, 17, &[]);
    world.run(|| DutyPlan { payload_attestations: vec![duty.clone()], ..DutyPlan::default() }).await;
    assert!(world.operators.iter().all(|operator| operator.outcomes[0].end == DutyEnd::NotSelected));
    assert_eq!(world.objects(0), []);
}

#[tokio::test(flavor = "multi_thread")]
async fn wishes_to_builders_are_signed_for_the_slot_of_the_proposal() {
    let mut world = World::new(false, &[17]);
    let proposal_slot = Slot(23);
    let duty = ValidatorDuty { slot: proposal_slot, ..world.duty(BeaconRole::ProposerPreferences, 17, &[]) };
    let preferences = ProposerPreferences {
        dependent_root: Root::repeat_byte(3),
        proposal_slot,
        validator_index: ValidatorIndex(17),
        fee_recipient: Address::repeat_byte(2),
        target_gas_limit: 60_000_000,
    };
    world.run(|| DutyPlan { preferences: vec![(duty.clone(), preferences)], ..DutyPlan::default() }).await;
    world.assert_all_submitted(1);
    assert_eq!(world.objects(3), [(ValidatorIndex(17), Signable::Preferences(preferences))]);
}
