//! Two live nodes with one operator's key, over real gossip: the first message of the other one that this
//! node did not make itself is recognised, and from then on nothing more is said.

use beacon::{Validator, ValidatorStatus};
use types::beacon::gloas::preferences::SignedProposerPreferences;
use types::{
    Decode, PartialSignatureMessage, PartialSignatureMessages, PartialSignatureType, SignatureBytes, Wire,
};
use validation::SeenState;

use super::registered::own_validator;
use super::*;
use crate::committee::routes::Mailboxes;
use crate::intake::duplicate_search::{DuplicateSearcher, SearchOutcome};
use crate::intake::probe::tests::probe_request;
use crate::intake::probe::{DuplicateProbe, ProbeKind};
use crate::intake::verdicts::VerdictCounters;
use crate::intake::{GossipProcessor, MessageHandler};
use crate::safety::duplicate_instance::SearchStage;
use crate::safety::identity::SignError;
use crate::safety::lease::{Lease, SlotClaim};
use crate::state::directory::RegistryEntry;
use crate::state::duty_cache::DutyCache;
use crate::state::registry_view::GossipRegistryView;

fn active() -> Validator {
    Validator {
        public_key: public(50),
        index: VALIDATOR,
        status: ValidatorStatus::ActiveOngoing,
        activation_epoch: Epoch(0),
        exit_epoch: Epoch::FAR_FUTURE,
    }
}

/// The intake of the world's node, which knows the committee and that its validator is at work.
fn intake(world: &World) -> GossipProcessor {
    let context = &world.context;
    let mut directory = RegistrySnapshot::clone(&context.directory.load());
    directory.operators = members().into_iter().collect();
    directory.validators.insert(public(50), RegistryEntry { committee: id(), liquidated: false });
    let statuses = ValidatorStatuses::default();
    statuses.add(&[active()]);
    let registry_view = GossipRegistryView::new(&directory, &statuses);
    context.directory.store(Arc::new(directory));
    let routes = Mailboxes::default();
    routes.insert_mailbox(id(), world.mailbox.clone());
    GossipProcessor {
        context: Arc::clone(context),
        duty_cache: Arc::new(DutyCache::default()),
        registry_view: Arc::new(arc_swap::ArcSwap::from_pointee(registry_view)),
        routes: Arc::new(routes),
        seen: Arc::new(parking_lot::Mutex::new(SeenState::new(8))),
        verdicts: VerdictCounters::default(),
    }
}

/// A step of consensus of this slot that the world's operator could say.
fn step(world: &World, msg_type: QbftMessageType) -> qbft::UnsignedMessage {
    let msg_id = world.id().message_id;
    let step = QbftMessage {
        msg_type,
        height: world.slot,
        round: Round(1),
        identifier: ByteList::new(msg_id.0.to_vec()).unwrap(),
        root: Root::repeat_byte(3),
        data_round: Round(0),
        round_change_justification: List::empty(),
        prepare_justification: List::empty(),
    };
    let data = ByteList::new(step.as_ssz_bytes()).unwrap();
    let message = SsvMessage { msg_type: MsgType::Consensus, msg_id, data };
    qbft::UnsignedMessage { message, full_data: ByteList::empty() }
}

/// What another node with the operator's key makes of it.
fn made_elsewhere(world: &World, unsigned: qbft::UnsignedMessage) -> SignedSsvMessage {
    signed_by(world, world.own, unsigned)
}

fn signed_by(world: &World, signer: OperatorId, unsigned: qbft::UnsignedMessage) -> SignedSsvMessage {
    let signature = world.rsa[place(signer)].sign(&unsigned.message.signed_bytes()).unwrap();
    unsigned.with_signature(signer, ByteList::new(signature.to_vec()).unwrap())
}

/// Another node, from which messages reach ours.
async fn neighbour(world: &mut World) -> Witness {
    let mut other = Witness::of(world).await;
    loop {
        if let NetworkEvent::PeerSubscribed { .. } = other.events.recv().await.unwrap() {
            return other;
        }
    }
}

/// Publishes a message from the other node, and takes it in at ours.
async fn bring(world: &mut World, other: &Witness, intake: &GossipProcessor, message: &SignedSsvMessage) {
    let sizes = world.context.clock.rules().forks_at(world.slot).sizes();
    other.handle.publish(topic(), message.to_wire(sizes).unwrap()).await.unwrap();
    loop {
        if let NetworkEvent::Message(message) = world.events.recv().await.unwrap() {
            return intake.handle(message);
        }
    }
}

/// The kinds of the messages that reached the committee's mailbox.
fn delivered(world: &mut World) -> Vec<QbftMessageType> {
    let mut kinds = Vec::new();
    while let Ok(letter) = world.inbox.try_recv() {
        if let CommitteeEvent::Message { message, .. } = letter {
            kinds.push(QbftMessage::from_ssz_bytes(&message.ssv_message.data).unwrap().msg_type);
        }
    }
    kinds
}

#[tokio::test(flavor = "multi_thread")]
async fn another_live_copy_is_recognised_and_nothing_more_is_said() {
    let mut world = World::new().await;
    let other = neighbour(&mut world).await;
    let intake = intake(&world);
    let identity = world.context.identity.clone();
    identity.duplicate_detector().enable_after_slot(world.slot.saturating_sub(2));

    // What this node said itself may come back.
    let own = identity.sign(step(&world, QbftMessageType::Prepare)).unwrap();
    bring(&mut world, &other, &intake, &own).await;
    assert_eq!(intake.verdicts.refusal_counts(), []);
    assert_eq!(delivered(&mut world), [QbftMessageType::Prepare]);
    assert!(!identity.duplicate_detector().has_found_duplicate());

    let foreign = made_elsewhere(&world, step(&world, QbftMessageType::Commit));
    bring(&mut world, &other, &intake, &foreign).await;
    assert_eq!(intake.verdicts.refusal_counts(), []);
    assert!(delivered(&mut world).is_empty(), "nobody acts on it");
    let told = identity.duplicate_detector().subscribe().borrow().clone().unwrap();
    assert_eq!((told.operator, told.slot, told.role), (world.own, world.slot, RunnerRole::Committee));
    let again = identity.sign(step(&world, QbftMessageType::RoundChange));
    assert!(matches!(again, Err(SignError::DuplicateInstance)));
}

#[tokio::test(flavor = "multi_thread")]
async fn what_was_said_before_the_start_and_what_others_say_is_nobodys_duplicate_instance() {
    let mut world = World::new().await;
    let other = neighbour(&mut world).await;
    let intake = intake(&world);
    let identity = world.context.identity.clone();
    // Started in this slot: the process before may have spoken in it.
    identity.duplicate_detector().enable_after_slot(world.slot);
    let before = made_elsewhere(&world, step(&world, QbftMessageType::Prepare));
    bring(&mut world, &other, &intake, &before).await;

    // Long at work, and somebody else speaks, or says that we did.
    identity.duplicate_detector().enable_after_slot(world.slot.saturating_sub(9));
    let next = members().into_iter().find(|member| *member != world.own).unwrap();
    let unsigned = step(&world, QbftMessageType::Commit);
    let signature = world.rsa[place(next)].sign(&unsigned.message.signed_bytes()).unwrap();
    let signature = ByteList::new(signature.to_vec()).unwrap();
    let theirs = unsigned.clone().with_signature(next, signature.clone());
    bring(&mut world, &other, &intake, &theirs).await;
    assert_eq!(intake.verdicts.refusal_counts(), []);
    let forged = unsigned.with_signature(world.own, signature);
    bring(&mut world, &other, &intake, &forged).await;
    assert_eq!(intake.verdicts.refusal_counts().len(), 1, "a signature that does not hold");
    assert!(!identity.duplicate_detector().has_found_duplicate());
    assert_eq!(delivered(&mut world), [QbftMessageType::Prepare, QbftMessageType::Commit]);
}

/// What another process of this operator tells builders for a proposal to come.
fn wishes_made_elsewhere(world: &World, proposal: Slot) -> SignedSsvMessage {
    let domain = world.context.clock.rules().network.domain_at(proposal);
    let entry = PartialSignatureMessage {
        partial_signature: SignatureBytes([1; 96]),
        signing_root: Root::repeat_byte(5),
        signer: world.own,
        validator_index: VALIDATOR,
    };
    let bundle = PartialSignatureMessages {
        msg_type: PartialSignatureType::ProposerPreferences,
        slot: proposal,
        messages: List::new(vec![entry]).unwrap(),
    };
    let message = SsvMessage {
        msg_type: MsgType::PartialSignature,
        msg_id: MessageId::validator(domain, RunnerRole::ProposerPreferences, &public(50)),
        data: ByteList::new(bundle.as_ssz_bytes()).unwrap(),
    };
    made_elsewhere(world, qbft::UnsignedMessage { message, full_data: ByteList::empty() })
}

/// Preferences are about slots to come: a node that restarts hears what it said of them itself.
#[tokio::test(flavor = "multi_thread")]
async fn preferences_are_a_duplicate_instances_if_they_cannot_be_from_before_the_start() {
    for (epochs_at_work, is_doubled) in [(0, false), (1, true)] {
        let mut world = World::in_gloas().await;
        let other = neighbour(&mut world).await;
        let intake = intake(&world);
        let identity = world.context.identity.clone();
        let network = Arc::clone(&world.context.clock.rules().network);
        let epoch = network.epoch_of(world.slot);
        // The last slot of an epoch, and the last proposal that can be told of in it.
        let last_of = |epoch: u64| Slot(network.first_slot(Epoch(epoch + 1)).get() - 1);
        identity.duplicate_detector().enable_after_slot(last_of(epoch.get() - epochs_at_work));
        let preferences = wishes_made_elsewhere(&world, last_of(epoch.get() + 1));
        bring(&mut world, &other, &intake, &preferences).await;
        assert_eq!(intake.verdicts.refusal_counts(), []);
        assert_eq!(
            identity.duplicate_detector().has_found_duplicate(),
            is_doubled,
            "{epochs_at_work} epochs at work"
        );
    }
}

/// The next question or answer that reaches a node, and that it passes on.
async fn next_probe(node: &mut Witness) -> DuplicateProbe {
    loop {
        if let NetworkEvent::Message(message) = node.events.recv().await.unwrap() {
            node.handle.verdict(message.receipt, network::Verdict::Accept);
            let signed = SignedSsvMessage::from_wire(&message.data, SsvFork::Alan).unwrap();
            if let Some(probe) = DuplicateProbe::parse(&signed.ssv_message) {
                return probe;
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn who_is_at_work_answers_a_newcomer_and_goes_on() {
    let mut world = World::new().await;
    let mut other = neighbour(&mut world).await;
    let intake = intake(&world);
    let detector = world.context.identity.duplicate_detector().clone();
    detector.enable_after_slot(world.slot.saturating_sub(2));
    let asked = probe_request(world.id().message_id, world.slot, Round(1));
    let asked = made_elsewhere(&world, asked);
    bring(&mut world, &other, &intake, &asked).await;
    assert_eq!(intake.verdicts.refusal_counts(), []);
    let answer = next_probe(&mut other).await;
    assert_eq!(answer, DuplicateProbe { kind: ProbeKind::Answer, slot: world.slot, round: Round(2) });
    assert!(!detector.has_found_duplicate() && delivered(&mut world).is_empty());

    // Of two that are at work neither may go on.
    let answer = made_elsewhere(&world, answer.with_new_nonce(world.id().message_id));
    bring(&mut world, &other, &intake, &answer).await;
    assert!(detector.has_found_duplicate());
}

#[tokio::test(flavor = "multi_thread")]
async fn of_two_that_ask_at_once_none_goes_on() {
    let mut world = World::new().await;
    let other = neighbour(&mut world).await;
    let intake = intake(&world);
    let identity = world.context.identity.clone();
    identity.duplicate_detector().enable_after_slot(world.slot.saturating_sub(1));
    identity.duplicate_detector().set_stage(SearchStage::Silent);
    let asked = || probe_request(world.id().message_id, world.slot, Round(1));
    let (own, theirs) = (identity.sign(asked()).unwrap(), made_elsewhere(&world, asked()));
    bring(&mut world, &other, &intake, &theirs).await;
    assert!(identity.duplicate_detector().has_found_duplicate());
    assert_ne!(own.ssv_message, theirs.ssv_message, "no echo");
}

/// A newcomer beside a node that knows it under an unknown peer ID alone, and the slots it searches.
async fn newcomer(world: &mut World) -> (DuplicateSearcher, Witness) {
    let other = neighbour(world).await;
    let (context, intake) = (Arc::clone(&world.context), intake(world));
    context.identity.duplicate_detector().enable_after_slot(context.clock.slot());
    let stranger = NetworkConfig { bootnodes: vec![other.handle.local_enr()], ..NetworkConfig::loopback() };
    (
        DuplicateSearcher {
            context,
            intake,
            stranger: Some(stranger),
            spoken: Slot(0),
            used: Default::default(),
        },
        other,
    )
}

#[tokio::test(flavor = "multi_thread")]
async fn a_newcomer_asks_and_takes_silence_for_an_answer() {
    let mut world = World::new().await;
    let (searcher, mut other) = newcomer(&mut world).await;
    let mut search = searcher.start_search().await;
    let asked = tokio::spawn(async move { [next_probe(&mut other).await, next_probe(&mut other).await] });
    let (slot, found) = loop {
        let (slot, found) = search.search_next_slot().await;
        if found != SearchOutcome::Inconclusive {
            break (slot, found);
        }
    };
    assert_eq!(found, SearchOutcome::NoDuplicate);
    let questions =
        [1, 3].map(|round| DuplicateProbe { kind: ProbeKind::Question, slot, round: Round(round) });
    assert_eq!(asked.await.unwrap(), questions);
    assert_eq!(
        *world.context.identity.duplicate_detector().subscribe_to_stage().borrow(),
        SearchStage::Active
    );
    assert!(
        !world.context.identity.duplicate_detector().has_found_duplicate(),
        "its own words are no other copy's"
    );
    // The clock may turn out to have been ahead: what is written down for a slot to come silences the
    // committee until then.
    assert_eq!(world.vault.last_consensus_slot().unwrap(), None);
}

/// As while the watermarks cannot follow the present.
#[tokio::test(flavor = "multi_thread")]
async fn a_search_that_is_held_after_its_probe_does_not_end() {
    let mut world = World::new().await;
    let (searcher, mut other) = newcomer(&mut world).await;
    let (mut search, detector) = (searcher.start_search().await, world.context.identity.duplicate_detector());
    let searching = async {
        while search.search_next_slot().await.1 == SearchOutcome::Inconclusive {}
        detector.is_search_held()
    };
    let holding = async {
        next_probe(&mut other).await;
        detector.hold_search(true);
        tokio::time::sleep(Duration::from_millis(2 * world.context.clock.slot_millis())).await;
        detector.hold_search(false);
    };
    assert!(!tokio::join!(searching, holding).0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_larger_committee_without_a_peer_does_not_hold_up_the_search() {
    let mut world = World::new().await;
    let (searcher, _other) = newcomer(&mut world).await;
    let with = |last| vec![world.own, OperatorId(101), OperatorId(102), OperatorId(last)];
    let members = (103..).map(with).find(|all| SubnetId::of(SsvFork::Alan, all) != topic().subnet).unwrap();
    let id = CommitteeId::of(&members);
    let dead = crate::state::directory::Committee { id, members, validators: 40, ..listed(&world.rsa) };
    let mut directory = RegistrySnapshot::clone(&world.context.directory.load());
    directory.committees.insert(id, Arc::new(dead));
    directory.own.insert(public(50), Arc::new(own_validator(&world)));
    world.context.directory.store(Arc::new(directory));
    let mut search = searcher.start_search().await;
    let searching = async { while search.search_next_slot().await.1 != SearchOutcome::NoDuplicate {} };
    tokio::time::timeout(Duration::from_secs(60), searching).await.expect("the search ends");
    world.context.statuses.add(&[active()]);
    assert_eq!(searcher.committees_by_size(), [super::id()], "nobody relays a probe for the other");
}

/// It was at work, and left its peers to search under an unknown peer ID.
#[tokio::test(flavor = "multi_thread")]
async fn without_a_bootnode_those_are_asked_that_the_node_has_met() {
    let mut world = World::new().await;
    let (mut searcher, mut other) = newcomer(&mut world).await;
    searcher.stranger = Some(NetworkConfig::loopback());
    // The neighbour may be connected before discovery has met it.
    world.context.network.meet(vec![other.handle.local_enr()]).await.unwrap();
    let searching = tokio::spawn(async move {
        let mut search = searcher.start_search().await;
        while search.search_next_slot().await.1 == SearchOutcome::Inconclusive {}
    });
    let asked = tokio::time::timeout(Duration::from_secs(60), next_probe(&mut other)).await.unwrap();
    assert_eq!(asked.kind, ProbeKind::Question);
    searching.abort();
}

/// Behind a firewall that lets discovery through, the only node that the temporary peer reaches is this one.
#[tokio::test(flavor = "multi_thread")]
async fn the_nodes_own_peer_id_is_no_peer_of_its_search() {
    let mut world = World::new().await;
    let (context, intake) = (Arc::clone(&world.context), intake(&world));
    context.network.subscribe([topic()]).await.unwrap();
    let stranger =
        NetworkConfig { bootnodes: vec![context.network.local_enr()], ..NetworkConfig::loopback() };
    let searcher = DuplicateSearcher {
        context,
        intake,
        stranger: Some(stranger),
        spoken: Slot(0),
        used: Default::default(),
    };
    let mut search = searcher.start_search().await;
    while !matches!(world.events.recv().await.unwrap(), NetworkEvent::PeerSubscribed { .. }) {}
    for _ in 0..2 {
        assert_eq!(search.search_next_slot().await.1, SearchOutcome::Inconclusive);
        assert_eq!(
            *world.context.identity.duplicate_detector().subscribe_to_stage().borrow(),
            SearchStage::Hidden { peers: 0 }
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_newcomer_ends_at_an_answer() {
    let mut world = World::new().await;
    let (searcher, mut other) = newcomer(&mut world).await;
    let searching = tokio::spawn(async move {
        let mut search = searcher.start_search().await;
        while search.search_next_slot().await.1 == SearchOutcome::Inconclusive {}
    });
    let answer = next_probe(&mut other).await.to_reply().with_new_nonce(world.id().message_id);
    let answer = made_elsewhere(&world, answer).to_wire(SsvFork::Alan).unwrap();
    other.handle.publish(topic(), answer).await.unwrap();
    let detector = world.context.identity.duplicate_detector();
    detector.subscribe().wait_for(Option::is_some).await.unwrap();
    assert!(!searching.is_finished() && *detector.subscribe_to_stage().borrow() != SearchStage::Active);
    searching.abort();
}

/// The lease of an instance that has not heard of a takeover. It remembers what it is told.
#[derive(Default)]
pub(super) struct Believed {
    preferences: std::sync::Mutex<Vec<SignedProposerPreferences>>,
    duplicate_instance: std::sync::OnceLock<()>,
    heard: std::sync::OnceLock<Slot>,
}

impl Lease for Believed {
    fn is_held(&self) -> bool {
        true
    }

    fn last_claim(&self) -> Option<SlotClaim> {
        None
    }

    fn claim(&self, _: SlotClaim) -> std::pin::Pin<Box<dyn Future<Output = bool> + Send + '_>> {
        Box::pin(async { true })
    }

    fn tick(&self) {}

    fn heard_committee(&self, slot: Slot) {
        self.heard.get_or_init(|| slot);
    }

    fn on_duplicate_instance(&self) {
        self.duplicate_instance.set(()).unwrap();
    }

    fn exchange_preferences(
        &self,
        _: Slot,
        own: Vec<SignedProposerPreferences>,
    ) -> std::pin::Pin<Box<dyn Future<Output = Vec<SignedProposerPreferences>> + Send + '_>> {
        let mut all = self.preferences.lock().unwrap();
        all.extend(own);
        Box::pin(std::future::ready(all.clone()))
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn in_a_standby_group_a_duplicate_instance_is_one_that_speaks_in_our_slot() {
    let lease = Arc::<Believed>::default();
    let mut world =
        World::with_lease(chain(), &nobody(), DoppelgangerHandle::default(), Some(lease.clone())).await;
    let other = neighbour(&mut world).await;
    let (intake, identity) = (intake(&world), world.context.identity.clone());
    identity.duplicate_detector().enable_after_slot(world.slot.saturating_sub(2));
    for (slot, kind, is_copy) in [
        (world.slot.saturating_sub(1), QbftMessageType::Prepare, false),
        (world.slot, QbftMessageType::Commit, true),
    ] {
        identity
            .claimed_slots()
            .unwrap()
            .try_claim_slot(SlotClaim { slot, is_alone: true, cleared: None })
            .await;
        let message = made_elsewhere(&world, step(&world, kind));
        bring(&mut world, &other, &intake, &message).await;
        assert_eq!(intake.verdicts.refusal_counts(), []);
        assert_eq!(
            [identity.duplicate_detector().has_found_duplicate(), lease.duplicate_instance.get().is_some()],
            [is_copy; 2]
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn one_member_alone_does_not_make_a_standby_report_an_attestation() {
    let lease = Arc::<Believed>::default();
    let mut world =
        World::with_lease(chain(), &nobody(), DoppelgangerHandle::default(), Some(lease.clone())).await;
    let other = neighbour(&mut world).await;
    let intake = intake(&world);
    let peers: Vec<_> = members().into_iter().filter(|member| *member != world.own).collect();
    for (signer, kind, heard) in [
        (peers[0], QbftMessageType::Prepare, None),
        (peers[0], QbftMessageType::Commit, None),
        (world.own, QbftMessageType::Prepare, None),
        (peers[1], QbftMessageType::Prepare, Some(world.slot)),
    ] {
        let message = signed_by(&world, signer, step(&world, kind));
        bring(&mut world, &other, &intake, &message).await;
        assert_eq!(intake.verdicts.refusal_counts(), []);
        assert_eq!(lease.heard.get().copied(), heard);
    }
}
