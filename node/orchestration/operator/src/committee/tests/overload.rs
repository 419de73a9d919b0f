//! Under overload, attestations and blocks do not wait for other duties, and no work goes into what is too
//! late.

use duty::Watermark;
use futures::FutureExt;
use test_support::until;
use types::beacon::ValidatorRegistration;
use types::{Address, Decode, RsaSignature};

use super::registered::begin_signing;
use super::*;
use crate::committee::messages::outbox::QUEUE_CAPACITY;
use crate::safety::identity::{MessageSigner, OperatorKey, SignError};
use crate::schedule::plan::DutyPlan;
use crate::state::urgency::{Pace, Work};

/// Signs the messages of attestations at once, and any other when the test has let go of the other end of
/// `gate`.
struct SlowKey {
    key: OperatorKey,
    gate: Mutex<std::sync::mpsc::Receiver<()>>,
    asked: watch::Sender<Vec<RunnerRole>>,
}

impl MessageSigner for SlowKey {
    fn sign_message(&self, message: &SsvMessage) -> Result<RsaSignature, SignError> {
        self.asked.send_modify(|roles| roles.push(message.msg_id.role()));
        if message.msg_id.role() != RunnerRole::Committee {
            self.gate.lock().recv().unwrap_err();
        }
        self.key.sign(message)
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_attestation_does_not_wait_for_the_signature_of_another_duty() {
    let ((hold, gate), (asked, roles)) = (std::sync::mpsc::sync_channel(0), watch::channel(Vec::new()));
    let identity = |own, key: Arc<OperatorPrivateKey>| {
        let slow = SlowKey { key: key.into(), gate: Mutex::new(gate), asked };
        OperatorIdentity::new(own, OperatorKey::Remote(Arc::new(slow)))
    };
    let mut world = World::with_identity(chain(), &nobody(), DoppelgangerHandle::default(), identity).await;
    let mut peer = Witness::of(&mut world).await;
    let (slot, fee_recipient) = (world.slot, Address::repeat_byte(1));
    let registration =
        ValidatorRegistration { fee_recipient, gas_limit: 1, timestamp: 1, pubkey: public(50) };
    let plan = |duty| DutyPlan { registrations: vec![(duty, registration)], ..DutyPlan::default() };
    let registering = begin_signing(&mut world, BeaconRole::ValidatorRegistration, slot, plan).await;
    let vote = [world.assignment(), world.begin(), world.attestation_data().await];
    tokio::spawn(world.committee.run(world.inbox));

    let is_asked = async |role| roles.borrow().contains(&role);
    until("the registration is being signed", async || is_asked(RunnerRole::ValidatorRegistration).await)
        .await;
    for event in vote {
        world.mailbox.send(event).await;
    }
    until("the vote is proposed", async || is_asked(RunnerRole::Committee).await).await;
    assert_eq!(peer.next().await.unwrap().ssv_message.msg_id.role(), RunnerRole::Committee);

    drop(hold);
    while peer.next().await.unwrap().ssv_message.msg_id != registering.message_id {}
}

/// What is published when the first round runs out, in a duty that began so many epochs ago.
async fn after_the_first_round(epochs: u64) -> Vec<QbftMessageType> {
    let mut world = World::new().await;
    let mut peer = Witness::of(&mut world).await;
    world.slot = world.slot.saturating_sub(epochs * world.context.clock.rules().network.slots_per_epoch());
    let view = LocalAttestationData::with_all_watermarks(
        world.beacon_vote(),
        vec![Watermark { source: Epoch(0), target: Epoch(0) }],
    );
    let answer = |input| CommitteeEvent::Answer { id: world.id(), input };
    let events = [
        world.assignment(),
        world.begin(),
        answer(Input::ConsensusPermitted(true)),
        answer(Input::AttestationData(Some(view))),
        CommitteeEvent::Timeout { id: world.id(), round: Round(1) },
    ];
    world.committee.handle_events(events).await;
    let published = peer.before_sentinels(&world).await;
    let kind = |one: &SignedSsvMessage| QbftMessage::from_ssz_bytes(&one.ssv_message.data).unwrap().msg_type;
    published.iter().map(kind).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_expired_duty_begins_no_further_round() {
    assert!(after_the_first_round(0).await.contains(&QbftMessageType::RoundChange));
    let expired = after_the_first_round(2).await;
    assert!(expired.contains(&QbftMessageType::Proposal), "{expired:?}");
    assert!(!expired.contains(&QbftMessageType::RoundChange), "{expired:?}");
}

/// The clock may have jumped ahead, and come back.
#[tokio::test(flavor = "multi_thread")]
async fn a_duty_that_looks_expired_keeps_its_round_timer() {
    let mut world = World::new().await;
    world.slot = world.slot.saturating_sub(2 * world.context.clock.rules().network.slots_per_epoch());
    let events = [world.assignment(), CommitteeEvent::Timeout { id: world.id(), round: Round(1) }];
    world.committee.handle_events(events).await;
    let again = tokio::time::timeout(Duration::from_secs(60), world.inbox.recv()).await.unwrap();
    assert!(matches!(again, Some(CommitteeEvent::Timeout { round: Round(1), .. })));
}

/// Puts a message into the outbox as one of the world's duty: a prepare of this round, or partial signatures.
fn queue(world: &mut World, round: Option<u64>) {
    queue_as(world, round, Pace::Soon);
}

fn queue_as(world: &mut World, round: Option<u64>, pace: Pace) {
    let message = outgoing(world, round, pace);
    world.committee.interpreter.outbox.push(message);
}

fn outgoing(world: &World, round: Option<u64>, pace: Pace) -> OutgoingMsg {
    let CommitteeEvent::Message { id, message } = world.prepare_of(world.own) else {
        panic!("it is a message")
    };
    let mut message = message.ssv_message;
    let word = QbftMessage::from_ssz_bytes(&message.data).unwrap();
    match round {
        Some(round) => {
            message.data = ByteList::new(QbftMessage { round: Round(round), ..word }.as_ssz_bytes()).unwrap();
        }
        None => message.msg_type = MsgType::PartialSignature,
    }
    let message = qbft::UnsignedMessage { message, full_data: ByteList::empty() };
    let mut message = OutgoingMsg::new(&world.committee.runs[&id], message, Work::Other);
    message.urgency.pace = pace;
    message
}

fn warnings(world: &World) -> Vec<String> {
    world.context.ledger.slot_records(world.slot).unwrap().remove(0).warnings
}

/// A world whose duty is prepared.
async fn prepared() -> World {
    let mut world = World::new().await;
    let prepare = world.assignment();
    world.committee.open(prepare).await;
    world
}

/// The rounds of the messages that the outbox sends next.
async fn next_burst(world: &mut World) -> Vec<Option<u64>> {
    let sent = world.committee.interpreter.outbox.send_next_batch().await.unwrap_or_default();
    let round = |message: SsvMessage| {
        let is_consensus = message.msg_type == MsgType::Consensus;
        is_consensus.then(|| QbftMessage::from_ssz_bytes(&message.data).unwrap().round.get())
    };
    sent.into_iter().map(|(_, one)| round(one.ssv_message)).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn waiting_messages_of_a_round_that_is_over_are_not_signed() {
    let mut world = prepared().await;
    [None, Some(1), Some(2), Some(3)].into_iter().for_each(|round| queue(&mut world, round));
    let id = world.id();
    let CommitteeTask { interpreter, runs, .. } = &mut world.committee;
    interpreter.outbox.drop_rounds_before(DutyId { slot: id.slot.next(), ..id }, Round(9));
    interpreter
        .run_effect(runs.get_mut(&id).unwrap(), Effect::ArmTimer { round: Round(2) }, InputOrigin::default())
        .await;
    assert_eq!(next_burst(&mut world).await, [None, Some(2), Some(3)]);
    assert!(world.context.drops.counts().contains(&("outbox_late", 1)));
    assert_eq!(warnings(&world), [Warning::NotPublished.name()]);
}

#[tokio::test(flavor = "multi_thread")]
async fn messages_of_a_duty_that_has_expired_are_not_signed() {
    let mut world = World::new().await;
    world.slot = world.slot.saturating_sub(2 * world.context.clock.rules().network.slots_per_epoch());
    let prepare = world.assignment();
    world.committee.open(prepare).await;
    queue(&mut world, None);
    assert_eq!(next_burst(&mut world).await, []);
    assert_eq!(warnings(&world), [Warning::NotPublished.name()]);
}

#[tokio::test(flavor = "multi_thread")]
async fn waiting_messages_of_a_duty_that_was_cancelled_are_not_signed() {
    let ends: [fn(&World) -> CommitteeEvent; 2] =
        [|world| CommitteeEvent::Done(world.id()), |_| CommitteeEvent::Leave];
    for end in ends {
        let mut world = prepared().await;
        queue(&mut world, None);
        world.committee.interpreter.decided.mark_in_progress(world.slot);
        assert!(
            world.committee.interpreter.outbox.send_next_batch().now_or_never().is_none(),
            "it gives way"
        );
        let end = end(&world);
        world.committee.handle_event(end).await;
        assert_eq!(next_burst(&mut world).await, []);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_outbox_drops_its_oldest_and_says_so() {
    let mut world = prepared().await;
    queue(&mut world, Some(1));
    // Copies, because on a busy machine so many RSA signatures outlast the duty.
    let filler = outgoing(&world, None, Pace::Soon);
    (1..QUEUE_CAPACITY).for_each(|_| world.committee.interpreter.outbox.push(filler.clone()));
    assert!(warnings(&world).is_empty());
    queue(&mut world, None);
    assert_eq!(warnings(&world), [Warning::NotPublished.name()]);
    assert!(world.context.drops.counts().contains(&("outbox_full", 1)));
    assert_eq!(next_burst(&mut world).await.first(), Some(&None));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_messages_of_a_lower_rank_in_the_committee_go_last_and_few_at_a_time() {
    let mut world = prepared().await;
    let id = world.id();
    world.committee.runs.get_mut(&id).unwrap().duty.rank = crate::PriorityTier::Unproven;
    (0..9).for_each(|_| queue_as(&mut world, None, Pace::Deferrable));
    queue(&mut world, Some(2));
    world.committee.runs.get_mut(&id).unwrap().duty.rank = crate::PriorityTier::Established;
    queue_as(&mut world, Some(1), Pace::Deferrable);
    for burst in [vec![Some(1)], vec![Some(2)], vec![None; 8], vec![None]] {
        assert_eq!(next_burst(&mut world).await, burst);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn consensus_does_not_wait_for_registrations() {
    let mut world = prepared().await;
    (0..20).for_each(|_| queue_as(&mut world, None, Pace::Deferrable));
    queue(&mut world, Some(1));
    assert_eq!(next_burst(&mut world).await, [Some(1)]);
    assert_eq!(next_burst(&mut world).await, [None; 20]);
}
