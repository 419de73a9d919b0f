//! An owner's new fee recipient: registered for the slot that all operators know, once the directory has the
//! block of the event.

use beacon::{Validator, ValidatorStatus};
use registry::{BlockRef, RecipientChange};
use tokio::sync::broadcast;

use super::registered::{own_validator, set_liquidated};
use super::*;
use crate::committee::routes::Mailboxes;
use crate::schedule::DutyScheduler;
use crate::schedule::begun_preferences::StartedPreferences;
use crate::schedule::fee_recipient_changes::FeeRecipientChanges;
use crate::state::duty_cache::DutyCache;

const EVENT: BlockRef = BlockRef { number: 7, hash: Root::ZERO };

/// What the registry says after this block.
pub(super) fn read(world: &World, block: u64) {
    let mut directory = RegistrySnapshot::clone(&world.context.directory.load());
    directory.block = block;
    directory.own.insert(public(50), Arc::new(own_validator(world)));
    world.context.directory.store(Arc::new(directory));
}

/// A scheduler for the world's validator, which is active.
pub(super) fn scheduler(world: &World) -> DutyScheduler {
    let context = Arc::clone(&world.context);
    context.statuses.add(&[Validator {
        public_key: public(50),
        index: VALIDATOR,
        status: ValidatorStatus::ActiveOngoing,
        activation_epoch: Epoch(0),
        exit_epoch: Epoch::FAR_FUTURE,
    }]);
    let routes = Arc::new(Mailboxes::default());
    routes.insert_mailbox(id(), world.mailbox.clone());
    DutyScheduler {
        context,
        duty_cache: Arc::new(DutyCache::default()),
        routes,
        heads: tokio::sync::watch::channel(None).1,
        changes: FeeRecipientChanges::new(broadcast::channel(1).1),
        preferences: StartedPreferences::default(),
        searcher: None,
        used: Default::default(),
    }
}

/// A scheduler that has heard of a change, whose duty is four slots before the world's.
fn told_of_a_change(world: &World) -> DutyScheduler {
    let (tell, told) = broadcast::channel(1);
    let schedule = DutyScheduler { changes: FeeRecipientChanges::new(told), ..scheduler(world) };
    let timestamp = world.context.clock.slot_start_ms(world.slot.saturating_sub(8)) / 1_000;
    tell.send(RecipientChange { owner: own_validator(world).owner, block: EVENT, timestamp }).unwrap();
    schedule
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_recipient_is_registered_once_the_directory_has_it() {
    let mut world = World::new().await;
    let (context, mut schedule) = (Arc::clone(&world.context), told_of_a_change(&world));
    read(&world, EVENT.number - 1);
    schedule.prepare_slot_duties(world.slot.saturating_sub(1)).await;
    assert_eq!(context.ledger.duty_counts().scheduled, 0);

    read(&world, EVENT.number);
    schedule.prepare_slot_duties(world.slot).await;
    while let Ok(letter) = world.inbox.try_recv() {
        world.committee.open(letter).await;
    }
    let [run] = world.committee.runs.keys().collect::<Vec<_>>()[..] else { panic!("one registration") };
    assert_eq!((run.slot, run.role()), (world.slot.saturating_sub(4), RunnerRole::ValidatorRegistration));
    assert_eq!((context.ledger.duty_counts().scheduled, context.ledger.duty_counts().running), (1, 1));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_recipient_of_a_liquidated_cluster_is_registered_two_slots_after_its_reactivation() {
    let world = World::new().await;
    let mut schedule = told_of_a_change(&world);
    read(&world, EVENT.number);
    let mut scheduled = Vec::new();
    for slots_ago in (0..4).rev() {
        let slot = world.slot.saturating_sub(slots_ago);
        set_liquidated(&world, slots_ago == 3, world.context.clock.slot_start_ms(slot));
        schedule.prepare_slot_duties(slot).await;
        scheduled.push(world.context.ledger.duty_counts().scheduled);
    }
    assert_eq!(scheduled, [0, 0, 0, 1]);
    assert_eq!(world.context.ledger.slot_records(world.slot.saturating_sub(4)).unwrap().len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_recipient_also_waits_if_the_reactivation_came_just_before_its_slot() {
    let world = World::new().await;
    let mut schedule = told_of_a_change(&world);
    read(&world, EVENT.number);
    let duty_slot = world.slot.saturating_sub(4);
    for liquidated in [true, false] {
        set_liquidated(&world, liquidated, world.context.clock.slot_start_ms(duty_slot) - 1);
    }
    for (slots_later, scheduled) in [(0, 0), (1, 0), (2, 1)] {
        schedule.prepare_slot_duties(duty_slot.saturating_add(slots_later)).await;
        assert_eq!(world.context.ledger.duty_counts().scheduled, scheduled);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_catches_up_on_two_changes_of_one_epoch_joins_their_repeat() {
    let world = World::new().await;
    let (context, mut schedule) = (&world.context, told_of_a_change(&world));
    let (tell, told) = broadcast::channel(2);
    schedule.changes = FeeRecipientChanges::new(told);
    let network = &context.clock.rules().network;
    let repeat = network.first_slot(network.epoch_of(world.slot)).saturating_sub(1);
    let second = repeat.saturating_sub(2 * network.slots_per_epoch());
    for duty_slot in [second.saturating_sub(1), second] {
        let timestamp = context.clock.slot_start_ms(duty_slot.saturating_sub(4)) / 1_000;
        tell.send(RecipientChange { owner: own_validator(&world).owner, block: EVENT, timestamp }).unwrap();
    }
    read(&world, EVENT.number);
    for (slot, scheduled) in [(second, 1), (repeat.saturating_sub(1), 1), (repeat, 2)] {
        schedule.prepare_slot_duties(slot).await;
        assert_eq!(context.ledger.duty_counts().scheduled, scheduled, "slot {slot}");
    }
}
