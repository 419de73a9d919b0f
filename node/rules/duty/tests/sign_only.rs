//! Committees that run payload attestations and proposer preferences. Keys, signatures and recombination are
//! real.

#![allow(clippy::unwrap_used, clippy::panic)]

#[path = "common/deal.rs"]
mod deal;
#[path = "common/tag.rs"]
mod tag;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use crypto::bls::{SecretKey, Signature, sign, verify};
use crypto::threshold::CoefficientCache;
use duty::runner::{SignedDutyMessage, Submission};
use duty::sign_only::{SignOnlyRunner, SignOnlySetup};
use duty::{CommitteeKeys, DutyEnd, Effect, FailureReason, Input, SubmitError, recombine};
use qbft::Committee;
use rand_chacha::ChaCha20Rng;
use rand_chacha::rand_core::SeedableRng;
use types::beacon::gloas::payload_attestation::PayloadAttestationData;
use types::beacon::gloas::preferences::{BuilderRequestAuth, ProposerPreferences};
use types::{
    Address, BeaconRole, ByteList, DomainType, Domains, OperatorId, PublicKeyBytes, Root, RunnerRole,
    Signable, SignedSsvMessage, Slot, SsvFork, Thresholds, ValidatorDuty, ValidatorIndex,
};

use deal::{Dealt, deal};
use tag::signed_by;

const SLOT: Slot = Slot(41);
const VALIDATOR: ValidatorIndex = ValidatorIndex(100);

struct Node {
    id: OperatorId,
    machine: SignOnlyRunner,
    share: SecretKey,
    submitted: Vec<SignedDutyMessage>,
    ends: Vec<DutyEnd>,
    sent: usize,
    disagreeing: Vec<OperatorId>,
}

struct World {
    nodes: Vec<Node>,
    keys: Arc<CommitteeKeys>,
    wire: VecDeque<(usize, SignedSsvMessage)>,
    beacon: Result<(), SubmitError>,
    rng: ChaCha20Rng,
}

fn duty_of(role: BeaconRole, public_key: PublicKeyBytes) -> ValidatorDuty {
    ValidatorDuty::without_committee(role, public_key, VALIDATOR, SLOT)
}

fn setup(own: OperatorId, operators: &[OperatorId], keys: &Arc<CommitteeKeys>) -> SignOnlySetup {
    SignOnlySetup {
        fork: SsvFork::Alan,
        domain: DomainType([0, 0, 4, 2]),
        committee: Committee::new(own, operators.to_vec(), Thresholds::of_size(operators.len())),
        keys: Arc::clone(keys),
        domains: Domains::default(),
    }
}

impl World {
    fn new(role: BeaconRole) -> Self {
        let mut rng = ChaCha20Rng::seed_from_u64(1);
        let operators: Vec<_> = (1..=4).map(|id| OperatorId(id * 31)).collect();
        let Dealt { keys, public_keys, shares } = deal([VALIDATOR.get()], &operators, &mut rng);
        let keys: Arc<CommitteeKeys> = Arc::new(keys.into_iter().collect());
        let setup = |own| setup(own, &operators, &keys);
        let node = |(id, mut shares): (&OperatorId, BTreeMap<ValidatorIndex, SecretKey>)| Node {
            id: *id,
            machine: SignOnlyRunner::new(setup(*id), duty_of(role, public_keys[0]), Vec::new()).unwrap(),
            share: shares.remove(&VALIDATOR).unwrap(),
            submitted: Vec::new(),
            ends: Vec::new(),
            sent: 0,
            disagreeing: Vec::new(),
        };
        let nodes = operators.iter().zip(shares).map(node).collect();
        Self { nodes, keys: Arc::clone(&keys), wire: VecDeque::new(), beacon: Ok(()), rng }
    }

    /// Feeds one input and everything that follows from it; whether it was accepted.
    fn feed(&mut self, place: usize, input: Input) -> bool {
        let mut inputs = VecDeque::from([input]);
        let mut accepted = true;
        while let Some(input) = inputs.pop_front() {
            let step = self.nodes[place].machine.step(input);
            accepted &= step.refusal.is_none();
            for effect in step.effects {
                self.carry_out(place, effect, &mut inputs);
            }
        }
        accepted
    }

    /// Lets a node begin, for the first time or anew, with these objects; whether it was accepted.
    fn begin(&mut self, place: usize, objects: Vec<Signable>) -> bool {
        if let [Signable::PayloadAttestation(seen)] = objects.as_slice() {
            return self.feed(place, Input::PayloadAttestationData(Some(*seen)));
        }
        let operators: Vec<_> = self.nodes.iter().map(|node| node.id).collect();
        let node = &mut self.nodes[place];
        let setup = setup(node.id, &operators, &self.keys);
        let newer = SignOnlyRunner::new(setup, node.machine.duty().clone(), objects).unwrap();
        node.machine.update_preferences(&newer);
        self.feed(place, Input::Begin)
    }

    fn carry_out(&mut self, place: usize, effect: Effect, inputs: &mut VecDeque<Input>) {
        let node = &mut self.nodes[place];
        match effect {
            Effect::Sign(request) => {
                let answer = |task: duty::runner::SignTask| {
                    let root = Domains::default().signing_root(&task.object);
                    let signature = sign(&node.share, root);
                    (task.object, Ok(signature))
                };
                inputs.push_back(Input::ObjectsSigned(request.tasks.into_iter().map(answer).collect()));
            }
            Effect::Broadcast(unsigned) => {
                node.sent += 1;
                let message = signed_by(node.id, unsigned);
                self.wire.extend((0..self.nodes.len()).map(|to| (to, message.clone())));
            }
            Effect::Recombine { stage, tasks } => {
                let results = recombine(&tasks, &self.keys, &mut CoefficientCache::default(), &mut self.rng);
                inputs.push_back(Input::Recombined { stage, results });
            }
            Effect::Submit(Submission::Objects(objects)) => {
                let ids = objects.iter().map(|object| object.id).collect();
                node.submitted.extend(objects);
                inputs.push_back(Input::Submitted { ids, result: self.beacon });
            }
            Effect::Ended(outcome) => node.ends.push(outcome.end),
            Effect::Disagrees { operator, .. } => node.disagreeing.push(operator),
            other @ (Effect::BeginConsensus
            | Effect::FetchAttestationData
            | Effect::FetchPayloadAttestationData
            | Effect::SignCommitteeDuty(_)
            | Effect::SubmitCommitteeDuty(_)
            | Effect::PublishDecided(_)
            | Effect::Fetch(_)
            | Effect::ArmTimer { .. }
            | Effect::Submit(_)
            | Effect::Reached(_)
            | Effect::BadPartialSignature { .. }) => panic!("{other:?}"),
        }
    }

    fn deliver_all(&mut self) {
        while let Some((to, message)) = self.wire.pop_front() {
            self.feed(to, Input::Message(message));
        }
    }

    fn check_submitted(&self, place: usize) {
        for object in &self.nodes[place].submitted {
            let root = Domains::default().signing_root(&object.object);
            let signature = Signature::from_bytes(&object.signature).unwrap();
            assert!(verify(&self.keys.get(VALIDATOR).unwrap().validator, root, &signature));
        }
    }
}

fn seen(payload_present: bool) -> Vec<Signable> {
    vec![Signable::PayloadAttestation(PayloadAttestationData {
        beacon_block_root: Root::repeat_byte(1),
        slot: SLOT,
        payload_present,
        blob_data_available: payload_present,
    })]
}

fn preferences(dependent: u8) -> Signable {
    Signable::Preferences(ProposerPreferences {
        dependent_root: Root::repeat_byte(dependent),
        proposal_slot: SLOT,
        validator_index: VALIDATOR,
        fee_recipient: Address::repeat_byte(5),
        target_gas_limit: 60_000_000,
    })
}

fn leave(builder: &str) -> Signable {
    let data = ByteList::new(builder.as_bytes().to_vec()).unwrap();
    Signable::RequestAuth(BuilderRequestAuth { data, slot: SLOT })
}

#[test]
fn a_payload_attestation_needs_a_quorum_that_saw_the_same() {
    let mut world = World::new(BeaconRole::PayloadAttester);
    assert_eq!(world.nodes[0].machine.message_id().role(), RunnerRole::PayloadAttester);
    // The last one saw no payload, and begins when the others are done.
    for place in 0..3 {
        assert!(world.begin(place, seen(true)));
    }
    world.deliver_all();
    world.begin(3, seen(false));
    world.deliver_all();
    for place in 0..3 {
        assert_eq!(world.nodes[place].ends, [DutyEnd::Submitted]);
        assert_eq!(world.nodes[place].submitted.len(), 1);
        world.check_submitted(place);
    }
    assert!(world.nodes[3].submitted.is_empty());
    world.feed(3, Input::GiveUp);
    assert_eq!(world.nodes[3].ends, [DutyEnd::Failed(FailureReason::PreSignaturesDisagree)]);
    assert!(!world.begin(0, seen(false)), "one slot, one observation");
    assert_eq!(world.nodes[0].sent, 1);
}

#[test]
fn what_came_before_the_own_start_counts() {
    let mut world = World::new(BeaconRole::PayloadAttester);
    (0..3).for_each(|place| assert!(world.begin(place, seen(true))));
    world.deliver_all();
    assert!(world.nodes[3].submitted.is_empty());
    world.begin(3, seen(true));
    assert_eq!(world.nodes[3].ends, [DutyEnd::Submitted]);
    world.check_submitted(3);
}

#[test]
fn without_a_block_there_is_no_payload_attestation() {
    let mut world = World::new(BeaconRole::PayloadAttester);
    world.feed(0, Input::PayloadAttestationData(None));
    world.feed(0, Input::GiveUp);
    assert_eq!((world.nodes[0].ends.as_slice(), world.nodes[0].sent), (&[DutyEnd::NotSelected][..], 0));
}

#[test]
fn a_payload_attestation_without_data_blames_the_beacon_node() {
    let mut world = World::new(BeaconRole::PayloadAttester);
    let begun = world.nodes[0].machine.step(Input::Begin);
    assert!(matches!(begun.effects.as_slice(), [Effect::FetchPayloadAttestationData]));
    world.feed(0, Input::GiveUp);
    assert_eq!(world.nodes[0].ends, [DutyEnd::Failed(FailureReason::NoAttestationData)]);

    world.feed(1, Input::GiveUp);
    assert_eq!(world.nodes[1].ends, [DutyEnd::Failed(FailureReason::NeverStarted)]);
}

#[test]
fn preferences_begin_anew_when_the_chain_reorganises_and_repeat_nothing() {
    let mut world = World::new(BeaconRole::ProposerPreferences);
    (0..4).for_each(|place| assert!(world.begin(place, vec![preferences(1)])));
    world.deliver_all();
    assert!(world.nodes.iter().all(|node| node.ends == [DutyEnd::Submitted] && node.submitted.len() == 1));
    // Three see the reorganisation first; what they sign waits for the fourth.
    (0..3).for_each(|place| assert!(world.begin(place, vec![preferences(2)])));
    world.deliver_all();
    assert_eq!(world.nodes[3].submitted.len(), 1);
    world.begin(3, vec![preferences(2)]);
    world.deliver_all();
    for place in 0..4 {
        assert!(world.begin(place, vec![preferences(2)]), "the same again");
        assert!(world.begin(place, vec![preferences(1)]), "and back");
        let node = &world.nodes[place];
        assert_eq!((node.sent, node.submitted.len(), node.ends.len()), (2, 2, 1));
        world.check_submitted(place);
    }
}

/// Peers reject a fifth, and lower the score of whoever sends it.
#[test]
fn no_more_than_four_preferences_are_signed_for_a_proposal() {
    let mut world = World::new(BeaconRole::ProposerPreferences);
    (1..=5).for_each(|dependent| assert!(world.begin(0, vec![preferences(dependent)])));
    assert_eq!(world.nodes[0].sent, 4);
    (1..4).for_each(|place| assert!(world.begin(place, vec![preferences(5)])));
    world.deliver_all();
    assert_eq!(world.nodes[0].ends, [DutyEnd::Submitted], "what the others signed is still handed in");
}

#[test]
fn who_never_signed_our_preferences_is_named_when_their_slot_is_over() {
    let mut world = World::new(BeaconRole::ProposerPreferences);
    (0..4).for_each(|place| assert!(world.begin(place, vec![preferences(1)])));
    // The last two sign anew, each something else.
    assert!(world.begin(2, vec![preferences(8)]));
    assert!(world.begin(3, vec![preferences(9)]));
    world.deliver_all();
    assert!(world.nodes.iter().all(|node| node.disagreeing.is_empty()));
    (0..4).for_each(|place| assert!(world.feed(place, Input::GiveUp)));
    assert_eq!(world.nodes[0].disagreeing, [], "all have signed ours, whatever else");
    assert_eq!(world.nodes[2].disagreeing, [world.nodes[3].id], "the first two are only behind");
}

#[test]
fn leave_to_ask_builders_travels_in_a_bundle_of_its_own() {
    let mut world = World::new(BeaconRole::ProposerPreferences);
    let all = vec![preferences(1), leave("a.example"), leave("b.example")];
    (0..4).for_each(|place| assert!(world.begin(place, all.clone())));
    world.deliver_all();
    for place in 0..4 {
        let node = &world.nodes[place];
        assert_eq!((node.sent, node.submitted.len()), (2, 3));
        assert_eq!(node.ends, [DutyEnd::Submitted]);
        world.check_submitted(place);
    }
}

#[test]
fn a_bundle_with_more_signatures_than_its_type_allows_is_not_stored() {
    let mut world = World::new(BeaconRole::ProposerPreferences);
    assert!(world.begin(1, vec![preferences(1), preferences(2)]));
    let (_, message) = world.wire.pop_front().unwrap();
    let step = world.nodes[0].machine.step(Input::Message(message));
    assert_eq!(step.refusal, Some(types::RefusalCode::WrongRootsCount.into()));
}

#[test]
fn an_object_of_another_duty_is_refused() {
    let mut world = World::new(BeaconRole::ProposerPreferences);
    assert!(!world.begin(0, seen(true)));
    let exit = types::beacon::VoluntaryExit { epoch: types::Epoch(1), validator_index: VALIDATOR };
    assert!(!world.begin(0, vec![Signable::Exit(exit)]));
    assert_eq!(world.nodes[0].sent, 0);
    let setup_of_another_role = duty_of(BeaconRole::Attester, PublicKeyBytes([1; 48]));
    let setup = SignOnlySetup {
        fork: SsvFork::Alan,
        domain: DomainType([0, 0, 4, 2]),
        committee: Committee::new(OperatorId(1), vec![OperatorId(1)], Thresholds::of_size(4)),
        keys: Arc::clone(&world.keys),
        domains: Domains::default(),
    };
    assert!(SignOnlyRunner::new(setup, setup_of_another_role, Vec::new()).is_err());
}

#[test]
fn a_submission_that_fails_says_how() {
    let mut world = World::new(BeaconRole::PayloadAttester);
    world.beacon = Err(SubmitError::Refused);
    (0..4).for_each(|place| assert!(world.begin(place, seen(true))));
    world.deliver_all();
    assert!(world.nodes.iter().all(|n| n.ends == [DutyEnd::Failed(FailureReason::SubmissionRefused)]));
}
