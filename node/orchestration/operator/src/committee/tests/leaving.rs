//! An exit that the others completed without this operator: the chain knows of it, and nobody sends partial
//! signatures again.

use beacon::{Validator, ValidatorStatus};
use duty::collector::SignatureId;
use duty::runner::SignedDutyMessage;
use registry::{BlockRef, ExitRequest};
use types::Signable;
use types::beacon::VoluntaryExit;

use super::registered::{own_validator, set_liquidated};
use super::*;
use crate::committee::routes::Mailboxes;
use crate::committee::submit::submit;
use crate::ledger::scope::DutyScope;
use crate::schedule::DutyScheduler;
use crate::schedule::begun_preferences::StartedPreferences;
use crate::schedule::exits;
use crate::schedule::fee_recipient_changes::FeeRecipientChanges;
use crate::state::duty_cache::DutyCache;
use crate::state::duty_fetcher::tests::beacon_node;

/// A world whose validator's owner has asked for its exit, and its schedule.
async fn asked() -> (World, DutyScheduler) {
    asked_in(World::new().await).await
}

async fn asked_in(world: World) -> (World, DutyScheduler) {
    let context = &world.context;
    let mut directory = RegistrySnapshot::clone(&context.directory.load());
    directory.own.insert(public(50), Arc::new(own_validator(&world)));
    context.directory.store(Arc::new(directory));
    let routes = Arc::new(Mailboxes::default());
    routes.insert_mailbox(id(), world.mailbox.clone());
    let exit = vault::PendingExit { slot: world.slot, validator: public(50) };
    world.vault.put_exit(exit).unwrap();
    let request = ExitRequest {
        validator: public(50),
        own: true,
        block: BlockRef { number: 7, hash: Root::ZERO },
        timestamp: context.clock.slot_start_ms(world.slot.saturating_sub(4)) / 1_000,
    };
    context.exits.on_request(request).await;
    assert_eq!(context.exits.pending_exits(), [exit]);
    let duty_cache = Arc::new(DutyCache::default());
    let heads = tokio::sync::watch::channel(None).1;
    let changes = FeeRecipientChanges::new(tokio::sync::broadcast::channel(1).1);
    let schedule = DutyScheduler {
        context: Arc::clone(context),
        duty_cache,
        routes,
        heads,
        changes,
        preferences: StartedPreferences::default(),
        searcher: None,
        used: Default::default(),
    };
    (world, schedule)
}

/// What the chain says of the validator.
fn says(world: &World, status: ValidatorStatus, exit_epoch: Epoch) {
    let validator = Validator {
        public_key: public(50),
        index: VALIDATOR,
        status,
        activation_epoch: Epoch(0),
        exit_epoch,
    };
    world.context.statuses.add(&[validator]);
}

async fn open_all(world: &mut World) {
    while let Ok(letter) = world.inbox.try_recv() {
        world.committee.open(letter).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_exit_that_the_chain_knows_of_is_done() {
    let (mut world, mut schedule) = asked().await;
    says(&world, ValidatorStatus::ActiveOngoing, Epoch::FAR_FUTURE);
    let votes = schedule.prepare_slot_duties(world.slot).await;
    open_all(&mut world).await;
    assert!(votes.is_empty());
    assert_eq!((world.committee.runs.len(), world.context.ledger.duty_counts().running), (1, 1));

    says(&world, ValidatorStatus::ActiveExiting, Epoch(9_000));
    exits::end_finished_exits(&world.context, &schedule.routes).await.unwrap().await.unwrap();
    open_all(&mut world).await;
    let balance = world.context.ledger.duty_counts();
    assert_eq!((world.committee.runs.len(), balance.running, balance.submitted), (0, 0, 1));
    let reopened = ExitTracker::open(Arc::clone(&world.vault), Arc::clone(&world.context.clock)).unwrap();
    assert!(world.context.exits.pending_exits().is_empty() && reopened.pending_exits().is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_validator_that_leaves_already_is_not_asked_to_leave_once_more() {
    let (world, mut schedule) = asked().await;
    says(&world, ValidatorStatus::ExitedUnslashed, Epoch(2));
    schedule.prepare_slot_duties(world.slot).await;
    assert!(world.context.exits.pending_exits().is_empty());
    assert_eq!(world.context.ledger.duty_counts().scheduled, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_exit_of_a_liquidated_cluster_is_signed_two_slots_after_its_reactivation() {
    let (mut world, mut schedule) = asked().await;
    let slot = Duration::from_millis(world.context.clock.slot_millis());
    says(&world, ValidatorStatus::ActiveOngoing, Epoch::FAR_FUTURE);
    set_liquidated(&world, true, unix_millis());
    schedule.prepare_slot_duties(world.slot).await;
    open_all(&mut world).await;
    assert_eq!(world.committee.runs.len(), 1, "it takes the signatures of operators that are ahead");
    assert!(tokio::time::timeout(slot / 2, world.inbox.recv()).await.is_err(), "peers would ignore it");

    let reactivated_ms = unix_millis();
    set_liquidated(&world, false, reactivated_ms);
    assert_is_signed(&mut world, slot * 20).await;
    assert!(Duration::from_millis(unix_millis() - reactivated_ms) >= slot * 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_exit_that_a_liquidation_overtakes_does_not_wait_for_an_epoch() {
    assert_refused_exit_is_signed_soon(true).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_exit_that_the_signer_refused_is_signed_while_peers_still_relay_it() {
    assert_refused_exit_is_signed_soon(false).await;
}

async fn assert_refused_exit_is_signed_soon(is_liquidated: bool) {
    // Epochs of 32 slots, which outlast the wait below.
    let network = NetworkRules::from_toml(&LOCAL.replace("minimal", "mainnet")).unwrap();
    let rules = chain_rules(network, unix_millis() / 1_000 - 3_000, Root::ZERO, &TO_GLOAS[..5], &[]);
    let (mut world, mut schedule) =
        asked_in(World::on(rules.into(), &nobody(), DoppelgangerHandle::default()).await).await;
    let slot = Duration::from_millis(world.context.clock.slot_millis());
    says(&world, ValidatorStatus::ActiveOngoing, Epoch::FAR_FUTURE);
    // A liquidation unloads the share before the registry snapshot shows it.
    let signer = share(world.own);
    world.vault.unload_shares(&[signer]).unwrap();
    schedule.prepare_slot_duties(world.slot).await;
    open_all(&mut world).await;
    assert!(tokio::time::timeout(slot / 2, world.inbox.recv()).await.is_err());
    set_liquidated(&world, is_liquidated, unix_millis());
    tokio::time::sleep(slot).await;

    let secret = secret(u8::try_from(world.own.get()).unwrap());
    let share = SecretShare { validator: signer.validator, share: signer.share, secret };
    let floor = WatermarkFloor::new_final(Epoch(1), Epoch(2), world.slot);
    world.vault.load_shares(vec![share], floor, vault::LoadReason::Anew).unwrap();
    set_liquidated(&world, false, unix_millis());
    assert_is_signed(&mut world, slot * 20).await;
}

async fn assert_is_signed(world: &mut World, within: Duration) {
    let answer = tokio::time::timeout(within, world.inbox.recv()).await.unwrap().unwrap();
    let CommitteeEvent::Answer { input: Input::Signed { signatures, .. }, .. } = &answer else {
        panic!("no signature")
    };
    assert!(matches!(signatures[..], [Ok(_)]));
    world.committee.open(answer).await;
}

#[tokio::test]
async fn an_exit_is_not_resent_while_its_cluster_is_liquidated() {
    let (mut world, mut schedule) = asked().await;
    says(&world, ValidatorStatus::ActiveOngoing, Epoch::FAR_FUTURE);
    schedule.prepare_slot_duties(world.slot).await;
    open_all(&mut world).await;
    assert_is_signed(&mut world, Duration::from_mins(1)).await;
    tokio::time::pause();
    for is_liquidated in [true, false] {
        set_liquidated(&world, is_liquidated, 0);
        tokio::time::advance(Duration::from_hours(1)).await;
        world.committee.resend_due_exit();
        let was_resent = !world.context.exits.try_take_resend_permit();
        assert_eq!(was_resent, !is_liquidated);
    }
}

/// Submits the signed exit while `meanwhile` runs; whether a beacon node took it.
async fn is_taken(world: &World, meanwhile: impl Future<Output = ()>) -> bool {
    let scope = DutyScope {
        slot: world.slot,
        committee: id(),
        role: RunnerRole::VoluntaryExit,
        validator: Some(VALIDATOR),
    };
    let exit = SignedDutyMessage {
        id: SignatureId { validator: VALIDATOR, root: Root::ZERO },
        object: Signable::Exit(VoluntaryExit { epoch: Epoch(1), validator_index: VALIDATOR }),
        signature: types::SignatureBytes([1; 96]),
    };
    let (answers, ()) = tokio::join!(biased; submit(&world.context, scope, vec![exit]), meanwhile);
    answers[0].1.is_ok()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refused_exit_is_not_offered_again_after_its_request_was_cancelled() {
    let (world, mut schedule) = asked().await;
    says(&world, ValidatorStatus::ActiveOngoing, Epoch::FAR_FUTURE);
    schedule.prepare_slot_duties(world.slot).await;
    let cancel = async { world.context.exits.complete_exit(world.context.exits.pending_exits()[0]).await };
    // No beacon node answers here, so only the cancellation can end it.
    assert!(!is_taken(&world, cancel).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_exit_that_is_cancelled_while_it_waits_for_its_turn_is_not_offered() {
    let node = beacon_node(public(50)).await;
    for is_cancelled in [false, true] {
        let (world, mut schedule) =
            asked_in(World::beside(&node.url, DoppelgangerHandle::default()).await).await;
        world.context.beacon.chain().await.unwrap();
        says(&world, ValidatorStatus::ActiveOngoing, Epoch::FAR_FUTURE);
        schedule.prepare_slot_duties(world.slot).await;
        let exits = &world.context.exits;
        let turns: Vec<_> = std::iter::from_fn(|| exits.offers.try_acquire().ok()).collect();
        let meanwhile = async {
            if is_cancelled {
                exits.complete_exit(exits.pending_exits()[0]).await;
            }
            drop(turns);
        };
        assert_eq!(is_taken(&world, meanwhile).await, !is_cancelled);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_exit_that_reached_the_chain_before_its_request_was_cancelled_is_submitted() {
    let (world, mut schedule) = asked().await;
    says(&world, ValidatorStatus::ActiveOngoing, Epoch::FAR_FUTURE);
    schedule.prepare_slot_duties(world.slot).await;
    says(&world, ValidatorStatus::ActiveExiting, Epoch(9_000));
    world.vault.remove_exits(&[public(50)]).unwrap();
    exits::end_finished_exits(&world.context, &schedule.routes).await;
    assert_eq!(world.context.ledger.duty_counts().submitted, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_running_exit_ends_when_its_request_is_replaced_or_its_validator_removed() {
    for is_removed in [false, true] {
        let (mut world, mut schedule) = asked().await;
        says(&world, ValidatorStatus::ActiveOngoing, Epoch::FAR_FUTURE);
        schedule.prepare_slot_duties(world.slot).await;
        open_all(&mut world).await;
        assert_eq!(world.context.ledger.duty_counts().running, 1);

        if is_removed {
            world.vault.remove_exits(&[public(50)]).unwrap();
            let mut directory = RegistrySnapshot::clone(&world.context.directory.load());
            directory.own.remove(&public(50));
            world.context.directory.store(Arc::new(directory));
        } else {
            let newer = vault::PendingExit { slot: world.slot.saturating_add(32), validator: public(50) };
            world.vault.put_exit(newer).unwrap();
        }
        exits::end_finished_exits(&world.context, &schedule.routes).await;
        open_all(&mut world).await;
        assert_eq!((world.committee.runs.len(), world.context.ledger.duty_counts().running), (0, 0));
        let records = world.context.ledger.slot_records(world.slot).unwrap();
        assert_eq!(records[0].reason.as_deref(), Some("exit_cancelled"));
    }
}
