//! Promise 5: the bounds of a committee's mailbox and of its early messages; and that its task leaves no duty
//! open.

use futures::FutureExt;
use tokio::task::unconstrained;
use types::Decode;

use super::*;
use crate::committee::messages::early;
use crate::committee::routes::Mailboxes;

fn read(letter: CommitteeEvent) -> SignedSsvMessage {
    let CommitteeEvent::Message { message, .. } = letter else { panic!("it is a message") };
    message
}

fn message(world: &World) -> SignedSsvMessage {
    read(world.decided())
}

/// A round change of one operator that has prepared nothing, or says that it has, with full data.
fn round_change(world: &World, operator: OperatorId, data_round: u64, full_data: usize) -> SignedSsvMessage {
    let mut message = read(world.said(QbftMessageType::RoundChange, [operator], vec![7; full_data]));
    let mut inner = QbftMessage::from_ssz_bytes(&message.ssv_message.data).unwrap();
    inner.data_round = Round(data_round);
    message.ssv_message.data = ByteList::new(inner.as_ssz_bytes()).unwrap();
    message
}

fn dropped(world: &World, reason: &str) -> u64 {
    world.context.drops.counts().into_iter().find(|(name, _)| *name == reason).unwrap().1
}

#[tokio::test(flavor = "multi_thread")]
async fn a_flood_of_messages_leaves_room_for_duties_and_answers() {
    let world = World::new().await;
    let offered = |message: SignedSsvMessage| {
        (0..MAILBOX_CAPACITY).filter(|_| world.mailbox.try_send_message(world.id(), message.clone())).count()
    };
    for operator in MEMBERS.map(OperatorId) {
        assert_eq!(offered(read(world.prepare_of(operator))), mailbox::QUOTA.messages, "its quota");
    }
    let send = || unconstrained(world.mailbox.send(world.begin())).now_or_never();
    for _ in 0..mailbox::RESERVED {
        assert_eq!(send(), Some(()), "a duty finds a place");
    }
    assert_eq!(send(), None, "then it waits: the mailbox is bounded");
}

#[tokio::test(flavor = "multi_thread")]
async fn large_messages_of_one_operator_leave_room_for_those_of_others() {
    let mut world = World::new().await;
    let [one, other, ..] = MEMBERS.map(OperatorId);
    let large = |operator| round_change(&world, operator, 1, 5 << 20);
    let offers =
        [one, one, other].map(|operator| world.mailbox.try_send_message(world.id(), large(operator)));
    assert_eq!(offers, [true, false, true]);
    assert!(
        (0..10).all(|_| world.mailbox.try_send_message(world.id(), round_change(&world, one, 0, 5 << 20)))
    );
    let mut kept = Vec::new();
    while let Ok(letter) = world.inbox.try_recv() {
        let CommitteeEvent::Message { id, message } = letter else { panic!("it is a message") };
        kept.push(message.full_data.len());
        world.committee.open(CommitteeEvent::Message { id, message }).await;
    }
    assert_eq!(kept, [&[5 << 20; 2][..], &[0; 10]].concat(), "full data that mean nothing are left out");
    assert!(
        world.mailbox.try_send_message(world.id(), round_change(&world, one, 1, 5 << 20)),
        "what was read left its place"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn early_messages_are_held_up_to_their_bound_and_then_counted() {
    let mut world = World::new().await;
    let (message, later) = (message(&world), Slot(world.slot.get() + 100));
    let id = DutyId { slot: later, ..world.id() };
    for _ in 0..early::QUOTA.messages + 3 {
        world.committee.open(CommitteeEvent::Message { id, message: message.clone() }).await;
    }
    assert_eq!(world.committee.early.len(), early::QUOTA.messages);
    assert_eq!(dropped(&world, "too_many_early"), 3);
}

#[tokio::test(flavor = "multi_thread")]
async fn messages_of_a_duty_that_has_ended_take_no_place() {
    let mut world = World::new().await;
    let prepare = world.assignment();
    world.committee.open(prepare).await;
    world.committee.open(CommitteeEvent::Leave).await;
    assert!(world.committee.runs.is_empty());
    let late = world.decided();
    world.committee.open(late).await;
    assert_eq!(world.committee.early.len(), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_duty_that_is_prepared_while_its_committee_leaves_is_ended() {
    let world = World::new().await;
    world.mailbox.send(CommitteeEvent::Leave).await;
    world.mailbox.send(world.assignment()).await;
    assert_eq!(world.context.ledger.duty_counts().running, 1);
    assert_eq!(reason_at_the_end(world).await.as_deref(), Some("committee_left"));
}

/// Nobody but this node is to blame for that.
#[tokio::test(flavor = "multi_thread")]
async fn a_duty_that_runs_while_the_node_stops_is_ended_and_says_so() {
    let world = World::new().await;
    world.mailbox.send(world.assignment()).await;
    assert_eq!(reason_at_the_end(world).await.as_deref(), Some("node_stopped"));
}

/// Lets the committee's task open what lies in its mailbox, and end; why its one duty failed.
async fn reason_at_the_end(world: World) -> Option<String> {
    let World { committee, mailbox, inbox, context, slot, .. } = world;
    drop(mailbox);
    committee.run(inbox).await;
    let balance = context.ledger.duty_counts();
    assert_eq!((balance.scheduled, balance.failed, balance.running), (1, 1, 0));
    context.ledger.slot_records(slot).unwrap().remove(0).reason
}

/// What a duty of another role does must not end the committee duty, and each ends in its time.
#[tokio::test(flavor = "multi_thread")]
async fn duties_are_given_up_when_they_are_worth_nothing() {
    let mut world = World::new().await;
    let prepare = world.assignment();
    world.committee.open(prepare).await;
    let epoch = world.context.clock.rules().network.slots_per_epoch();
    let last = world.slot.saturating_add(epoch);
    world.committee.open(CommitteeEvent::Tick { slot: last }).await;
    assert_eq!(world.context.ledger.duty_counts().running, 1);
    world.committee.open(CommitteeEvent::Tick { slot: last.next() }).await;
    assert_eq!((world.context.ledger.duty_counts().running, world.committee.runs.len()), (0, 0));
}

/// A defect in a runner costs the committee its running duties, not the ledger its balance.
#[tokio::test(flavor = "multi_thread")]
async fn the_duties_of_a_task_that_failed_are_ended() {
    let world = World::new().await;
    let _prepared = world.assignment();
    assert_eq!(world.context.ledger.duty_counts().running, 1);
    world.context.fail_all_duties(CommitteeId([9; 32]), FailureReason::NodeStopped);
    assert_eq!(world.context.ledger.duty_counts().running, 1, "another committee");
    world.context.fail_all_duties(id(), FailureReason::NodeStopped);
    let balance = world.context.ledger.duty_counts();
    assert_eq!((balance.failed, balance.running), (1, 0));
}

/// Promise 4: one committee is handled by one task, and by a new one only when the old one is gone.
#[tokio::test(flavor = "multi_thread")]
async fn a_committee_has_one_task() {
    let World { context, inbox, mailbox, .. } = World::new().await;
    let routes = Mailboxes::default();
    let first = routes.get_or_spawn(id(), &context);
    assert!(first.events.same_channel(&routes.get_or_spawn(id(), &context).events));

    drop(inbox);
    routes.insert_mailbox(id(), mailbox.clone());
    let again = routes.get_or_spawn(id(), &context);
    assert!(!again.events.same_channel(&mailbox.events) && !again.is_closed());
}
