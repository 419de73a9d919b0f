//! Exits from the event to the slashing protection database and back. The database is the vault's own;
//! opening the exits over it again is what a restart does.

use std::sync::atomic::Ordering;

use registry::Armer;
use types::Root;
use types::rules::ChainRules;

use super::*;
use crate::clock::unix_millis;
use crate::safety::clock_check::BeaconTimes;
use crate::safety::share_loader::{JustifiedEpoch, ShareLoader};

/// A local chain that is a thousand slots of three seconds old.
fn clock() -> Arc<SlotClock> {
    let mut rules: ChainRules = crate::schedule::plan::tests::chain();
    let beacon = Arc::make_mut(&mut rules.beacon);
    beacon.genesis.genesis_time = unix_millis() / 1_000 - 12_000;
    Arc::new(SlotClock::new(Arc::new(rules)))
}

fn sound(clock: &SlotClock) -> Arc<Vault> {
    let (vault, _) = Vault::on_faulty_disk(Arc::clone(clock.rules())).unwrap();
    Arc::new(vault)
}

/// The path by which requests get from the registry into the slashing protection database.
fn door(vault: &Arc<Vault>, clock: &SlotClock) -> ShareLoader {
    ShareLoader::new(Arc::clone(vault), clock.clone(), JustifiedEpoch::default(), BeaconTimes::default)
}

/// Nobody asks for anything.
pub(crate) fn none() -> ExitTracker {
    let clock = clock();
    ExitTracker::open(sound(&clock), clock).unwrap()
}

fn request(clock: &SlotClock, slot: Slot, number: u8, own: bool) -> ExitRequest {
    ExitRequest {
        validator: PublicKeyBytes([number; 48]),
        own,
        block: registry::BlockRef { number: 7, hash: Root::ZERO },
        timestamp: clock.slot_start_ms(slot) / 1_000,
    }
}

fn exit(slot: u64, number: u8) -> PendingExit {
    PendingExit { slot: Slot(slot), validator: PublicKeyBytes([number; 48]) }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_exit_survives_a_restart_until_it_is_done() {
    let clock = clock();
    let vault = sound(&clock);
    let open = || Arc::new(ExitTracker::open(Arc::clone(&vault), Arc::clone(&clock)).unwrap());
    let exits = open();
    let asked = request(&clock, Slot(500), 1, true);
    door(&vault, &clock).keep_exits(&[asked]).unwrap();
    exits.on_request(asked).await;
    assert!(exits.take_due_exits(Slot(503)).is_empty(), "its slot is the fourth after the block's");
    assert_eq!(exits.take_due_exits(Slot(504)), [exit(504, 1)]);
    assert!(exits.take_due_exits(Slot(505)).is_empty(), "it is begun once");
    exits.mark_unstarted(exit(504, 1));
    assert_eq!(exits.take_due_exits(Slot(505)), [exit(504, 1)], "unless that was not possible");

    let exits = open();
    assert_eq!(
        exits.request_count(Slot(504), &exit(504, 1).validator),
        1,
        "others' messages for it are believed"
    );
    assert_eq!(exits.take_due_exits(Slot(900)), [exit(504, 1)], "however long the node was away");
    assert_eq!(exits.request_count(Slot(504), &exit(504, 1).validator), 1);
    exits.complete_exit(exit(504, 1)).await;
    assert!(exits.take_due_exits(Slot(901)).is_empty() && exits.pending_exits().is_empty());
    assert!(open().pending_exits().is_empty(), "and it does not come back");
}

/// The registry learns of a request that the database refuses: it holds the block back, and asks again after
/// the restart that a failed database needs.
#[tokio::test(flavor = "multi_thread")]
async fn an_exit_that_is_not_on_disk_is_not_taken_on() {
    let clock = clock();
    let (vault, broken) = Vault::on_faulty_disk(Arc::clone(clock.rules())).unwrap();
    let vault = Arc::new(vault);
    let exits = Arc::new(ExitTracker::open(Arc::clone(&vault), Arc::clone(&clock)).unwrap());
    let asked = request(&clock, Slot(500), 1, true);
    broken.store(true, Ordering::SeqCst);
    assert!(door(&vault, &clock).keep_exits(&[asked]).is_err());
    broken.store(false, Ordering::SeqCst);
    exits.on_request(asked).await;
    assert!(exits.pending_exits().is_empty(), "nothing would be signed for it");

    let vault = sound(&clock);
    for _ in 0..2 {
        door(&vault, &clock).keep_exits(&[asked]).unwrap();
    }
    let exits = ExitTracker::open(Arc::clone(&vault), Arc::clone(&clock)).unwrap();
    assert_eq!(exits.pending_exits(), [exit(504, 1)], "nobody has to be told of it any more");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_exit_ends_with_the_registration_of_its_validator() {
    let clock = clock();
    let vault = sound(&clock);
    let exits = Arc::new(ExitTracker::open(Arc::clone(&vault), Arc::clone(&clock)).unwrap());
    for number in [1, 2] {
        let asked = request(&clock, Slot(500), number, true);
        door(&vault, &clock).keep_exits(&[asked]).unwrap();
        exits.on_request(asked).await;
    }
    door(&vault, &clock).remove_exits(&[exit(504, 1).validator]).unwrap();
    assert!(exits.drop_cancelled().await.is_empty(), "no duty was begun");
    assert_eq!(exits.take_due_exits(Slot(504)), [exit(504, 2)], "no duty begins for the other");
}

#[tokio::test(flavor = "multi_thread")]
async fn foreign_exits_are_announced_for_a_while_and_never_run() {
    let clock = clock();
    let exits = Arc::new(ExitTracker::open(sound(&clock), Arc::clone(&clock)).unwrap());
    exits.on_request(request(&clock, Slot(500), 2, false)).await;
    exits.on_request(request(&clock, Slot(500), 2, false)).await;
    let key = exit(504, 2).validator;
    assert_eq!(exits.request_count(Slot(504), &key), 2);
    assert!(exits.take_due_exits(Slot(536)).is_empty() && exits.request_count(Slot(504), &key) == 2);
    assert!(exits.take_due_exits(Slot(537)).is_empty());
    assert_eq!(exits.request_count(Slot(504), &key), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_signatures_for_an_own_exit_are_accepted_though_its_event_was_lost_in_a_burst() {
    let clock = clock();
    let vault = sound(&clock);
    let exits = Arc::new(ExitTracker::open(Arc::clone(&vault), Arc::clone(&clock)).unwrap());
    let (own, foreign) = (request(&clock, Slot(500), 1, true), request(&clock, Slot(500), 2, false));
    door(&vault, &clock).keep_exits(&[own]).unwrap();
    let (registry, requests) = broadcast::channel(1);
    registry.send(own).unwrap();
    registry.send(foreign).unwrap();
    drop(registry);
    Arc::clone(&exits).run(requests).await;
    assert_eq!(
        (exits.pending_exits(), exits.request_count(Slot(504), &own.validator)),
        (vec![exit(504, 1)], 1)
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_bulk_exit_takes_few_commits_of_the_history() {
    let clock = clock();
    let vault = sound(&clock);
    let commits = || vault.history_version().generation.0;
    let requests: Vec<_> = (0..200).map(|number| request(&clock, Slot(500), number, true)).collect();
    let before = commits();
    door(&vault, &clock).keep_exits(&requests).unwrap();
    assert_eq!(commits(), before + 1);

    let exits = Arc::new(ExitTracker::open(Arc::clone(&vault), Arc::clone(&clock)).unwrap());
    // All finish while another erasure runs.
    let running = exits.erasing.acquire().await.unwrap();
    let mut all =
        futures::future::join_all(exits.pending_exits().into_iter().map(|exit| exits.complete_exit(exit)));
    assert!(futures::poll!(tokio::task::unconstrained(&mut all)).is_pending());
    drop(running);
    all.await;
    assert_eq!((commits(), vault.pending_exits().unwrap()), (before + 2, Vec::new()));
}
