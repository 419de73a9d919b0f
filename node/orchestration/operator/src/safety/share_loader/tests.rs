use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use crypto::bls::SecretKey;
use test_support::beacon_node::{Answer, FakeNode, PATH_FINALITY};
use test_support::until;
use vault::Watermarks;

use super::*;
use crate::safety::tests::log::Log;

/// A local chain that is a thousand slots old, a vault on it, and a beacon node whose newest block can be
/// chosen.
struct World {
    clock: SlotClock,
    vault: Arc<Vault>,
    head: Arc<AtomicU64>,
    armer: ShareLoader,
    is_disk_broken: Arc<AtomicBool>,
}

impl World {
    fn new() -> Self {
        // In the middle of a slot, so that it does not end while a test runs.
        Self::with_genesis(unix_millis() / 1_000 - 12_000 - 4)
    }

    fn with_genesis(time: u64) -> Self {
        let mut rules = crate::schedule::plan::tests::chain();
        Arc::make_mut(&mut rules.beacon).genesis.genesis_time = time;
        let clock = SlotClock::new(Arc::new(rules));
        let (vault, is_disk_broken) = Vault::on_faulty_disk(Arc::clone(clock.rules())).unwrap();
        let (vault, head) = (Arc::new(vault), Arc::new(AtomicU64::new(clock.slot().get())));
        let justified = JustifiedEpoch::default();
        *justified.0.lock() = Some(clock.epoch().saturating_sub(1));
        let seen = Arc::clone(&head);
        let evidence = move || {
            let newest_block = Some(Slot(seen.load(Ordering::Relaxed)));
            BeaconTimes { newest_block, ..BeaconTimes::default() }
        };
        let armer = ShareLoader::new(Arc::clone(&vault), clock.clone(), justified, evidence);
        Self { clock, vault, head, armer, is_disk_broken }
    }

    fn arm(&self, number: u8, since: Option<u64>, arming: Arming) -> Result<(), ArmFailed> {
        let secret = SecretKey::from_be_bytes(&[number; 32]).unwrap();
        let share = secret.public_key().to_bytes();
        let place = SharePlace { validator: PublicKeyBytes([number; 48]), share };
        let secret = ShareKey::Plain(secret);
        self.armer.arm(vec![ShareToArm { place, secret, since }], arming)
    }

    fn watermarks(&self, number: u8) -> Option<Watermarks> {
        let share = SecretKey::from_be_bytes(&[number; 32]).unwrap().public_key().to_bytes();
        self.vault.watermarks(&[share]).unwrap()[0]
    }

    fn time_of(&self, slot: Slot) -> Option<u64> {
        Some(self.clock.slot_start_ms(slot) / 1_000)
    }
}

#[test]
fn a_share_waits_for_the_epoch_after_the_block_that_gave_it() {
    let world = World::new();
    let (now, network) = (world.clock.slot(), &world.clock.rules().network);
    let epoch = network.epoch_of(now);
    let waits = |number, since| {
        world.arm(number, since, Arming::Anew).unwrap();
        let watermarks = world.watermarks(number).unwrap();
        (watermarks.target, watermarks.slot)
    };
    let until = |epoch: Epoch| (epoch, network.last_slot(epoch));
    assert_eq!(waits(1, world.time_of(now)), until(epoch.next()));
    assert_eq!(
        waits(2, world.time_of(network.first_slot(epoch).saturating_sub(1))),
        (epoch, network.last_slot(epoch))
    );
    assert_eq!(waits(3, world.time_of(Slot(3))), (epoch, now), "moved long ago");
    assert_eq!(waits(4, Some(0)), (epoch, now), "so long ago that nobody asked when");
    assert_eq!(
        waits(5, world.time_of(Slot(0)).map(|genesis| genesis - 10)),
        (epoch, now),
        "before the chain began"
    );
    assert_eq!(
        waits(6, None),
        until(epoch.next()),
        "a lost block gave it back: others may have had it until now"
    );
}

#[test]
fn a_doubt_about_the_clock_is_a_warning_only_if_a_share_waits_for_it() {
    let world = World::new();
    let log = Log::start();
    world.head.store(world.clock.slot().get() - 600, Ordering::Relaxed);
    world.armer.arm(Vec::new(), Arming::Anew).unwrap();
    assert_eq!(log.count("shares are waiting to be activated"), 0);
    world.arm(1, world.time_of(Slot(3)), Arming::Anew).unwrap();
    assert_eq!(log.count("shares are waiting to be activated"), 1);
}

#[test]
fn nothing_is_armed_by_a_clock_that_contradicts_the_chain() {
    let world = World::new();
    let (now, network) = (world.clock.slot(), &world.clock.rules().network);
    // Our clock is two epochs behind, and the share was assigned long ago.
    let head = now.saturating_add(64);
    world.head.store(head.get(), Ordering::Relaxed);
    world.arm(2, Some(0), Arming::Anew).unwrap();
    let watermarks = world.watermarks(2).unwrap();
    assert_eq!((watermarks.target, watermarks.slot), (network.epoch_of(head), head));

    world.head.store(now.get() - 600, Ordering::Relaxed);
    world.arm(1, world.time_of(Slot(3)), Arming::Anew).expect("the registry goes on");
    world.armer.retry_pending_watermarks().unwrap();
    assert_eq!(
        (world.vault.ready_share_count(), world.watermarks(1).unwrap().target),
        (1, Epoch(1)),
        "the share waits alone"
    );
    world.head.store(now.get(), Ordering::Relaxed);
    world.armer.retry_pending_watermarks().unwrap();
    assert_eq!(
        (world.vault.ready_share_count(), world.watermarks(1).unwrap().target),
        (2, network.epoch_of(now))
    );
}

#[test]
fn a_waiting_period_that_is_not_known_is_not_stored() {
    let world = World::new();
    let now = world.clock.slot();
    world.head.store(now.get() - 600, Ordering::Relaxed);
    for since in [None, world.time_of(now.saturating_add(600))] {
        let refused = world.arm(1, since, Arming::Anew).unwrap_err().to_string();
        assert!(refused.contains("either the clock is ahead"), "{refused}");
    }
    assert_eq!(world.watermarks(1), None);
}

#[test]
fn one_failed_question_for_the_justified_epoch_silences_no_share() {
    let world = World::new();
    *world.armer.justified.0.lock() = None;
    world.arm(1, world.time_of(Slot(3)), Arming::Anew).unwrap();
    *world.armer.justified.0.lock() = Some(Epoch(5));
    world.armer.retry_pending_watermarks().unwrap();
    assert_eq!(world.watermarks(1).unwrap().source, Epoch(5));
}

#[test]
fn the_registry_does_not_wait_for_a_look_once_the_disk_works() {
    let world = World::new();
    world.is_disk_broken.store(true, Ordering::Relaxed);
    assert!(world.arm(1, world.time_of(Slot(3)), Arming::Anew).is_err());
    world.is_disk_broken.store(false, Ordering::Relaxed);
    world.arm(1, world.time_of(Slot(3)), Arming::Anew).unwrap();
    assert_eq!(world.vault.ready_share_count(), 1);
}

#[test]
fn a_restart_waits_for_nothing_with_shares_that_are_armed() {
    let world = World::new();
    world.arm(1, world.time_of(Slot(3)), Arming::Anew).unwrap();
    let watermarks = world.watermarks(1);
    world.head.store(0, Ordering::Relaxed);
    world.arm(1, None, Arming::Resume).unwrap();
    assert_eq!(world.watermarks(1), watermarks);
    world.arm(2, None, Arming::Resume).unwrap();
    assert_eq!(world.vault.ready_share_count(), 1, "one that the history does not know needs a floor");
}

#[test]
fn a_share_without_its_history_leaves_out_the_next_block_too() {
    let world = World::new();
    let now = world.clock.slot();
    world.arm(1, None, Arming::Resume).unwrap();
    assert!(world.watermarks(1).unwrap().slot > now);
}

#[test]
fn a_takeover_leaves_out_the_next_block_too() {
    let world = World::new();
    world.arm(1, world.time_of(Slot(3)), Arming::Anew).unwrap();
    let floor = world.watermarks(1).unwrap().slot;
    world.armer.raise_watermarks_to_now().unwrap();
    assert!(world.watermarks(1).unwrap().slot > floor);
}

#[test]
fn a_node_that_starts_before_genesis_may_sign_the_first_block() {
    let world = World::with_genesis(unix_millis() / 1_000 + 3_600);
    world.arm(1, None, Arming::Resume).unwrap();
    world.armer.raise_watermarks_to_now().unwrap();
    assert_eq!(world.watermarks(1).unwrap().slot, Slot(0));
}

fn place(number: u8) -> SharePlace {
    let share = SecretKey::from_be_bytes(&[number; 32]).unwrap().public_key().to_bytes();
    SharePlace { validator: PublicKeyBytes([number; 48]), share }
}

#[test]
fn a_node_that_starts_in_the_first_slot_leaves_out_the_next_block() {
    let world = World::with_genesis(unix_millis() / 1_000 - 1);
    world.arm(1, None, Arming::Resume).unwrap();
    assert!(world.watermarks(1).unwrap().slot > Slot(0));
}

#[test]
fn who_signs_for_longer_without_a_block_is_armed_for_as_long() {
    let ready = [None, Some(Duration::from_secs(100 * 12))].map(|age| {
        let world = World::new();
        let world = World { armer: world.armer.with_registry_max_age(age), ..world };
        world.head.fetch_sub(50, Ordering::Relaxed);
        world.arm(1, None, Arming::Resume).unwrap();
        world.vault.ready_share_count()
    });
    assert_eq!(ready, [0, 1]);
}

#[test]
fn a_look_does_not_judge_the_clock_unless_a_share_waits_for_it() {
    let (world, log) = (World::new(), Log::start());
    world.head.fetch_add(64, Ordering::Relaxed);
    world.armer.retry_pending_watermarks().unwrap();
    assert_eq!(log.count("several slots behind"), 0);
}

#[test]
fn a_takeover_raises_a_share_that_a_failed_write_has_stopped() {
    let world = World::new();
    world.arm(1, world.time_of(Slot(3)), Arming::Anew).unwrap();
    let floor = world.watermarks(1).unwrap();
    let mut data = types::beacon::AttestationData::default();
    (data.source.epoch, data.target.epoch) = (floor.target, floor.target.next());
    data.slot = world.clock.rules().network.first_slot(data.target.epoch);
    world.is_disk_broken.store(true, Ordering::Relaxed);
    let request = vault::AttestationRequest { signer: to_signer(&place(1)), data };
    assert!(world.vault.permit_attestations(data.slot, &[request])[0].is_err());
    world.is_disk_broken.store(false, Ordering::Relaxed);
    world.armer.raise_watermarks_to_now().unwrap();
    assert!(world.watermarks(1).unwrap().slot > floor.slot);
}

#[test]
fn a_share_belongs_to_its_first_validator_also_when_that_is_gone() {
    let world = World::new();
    world.arm(1, None, Arming::Resume).unwrap();
    world.armer.disarm(&[place(1)]).unwrap();
    assert_eq!(world.vault.ready_share_count(), 0);
    let other = SharePlace { validator: PublicKeyBytes([9; 48]), ..place(1) };
    assert_eq!(world.armer.claim(&[place(1), other]).unwrap(), [other]);
}

#[test]
fn a_request_to_exit_is_told_once_and_kept_until_its_validator_is_removed() {
    let (world, log, validator) = (World::new(), Log::start(), place(1).validator);
    let block = registry::BlockRef { number: 7, hash: types::Root::ZERO };
    let request = ExitRequest { validator, own: true, block, timestamp: world.time_of(Slot(3)).unwrap() };
    world.armer.keep_exits(&[request, request]).unwrap();
    assert_eq!((world.vault.pending_exits().unwrap().len(), log.count("requested a voluntary exit")), (1, 1));
    world.armer.remove_exits(&[validator]).unwrap();
    assert_eq!(world.vault.pending_exits().unwrap(), []);
}

/// A beacon node that does not tell the justified epoch.
async fn without_finality() -> BeaconNodes {
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let node = FakeNode::start().await;
    node.on(PATH_FINALITY, Answer::Json(404, "{}".to_owned()));
    let settings = beacon::Settings::new(vec![node.url.clone()], Duration::from_secs(3_600));
    BeaconNodes::connect(&settings, beacon::Expectations::default()).await.unwrap().0
}

/// Lets the armer follow until something holds. It must not end before.
async fn follow_until(armer: ShareLoader, holds: impl Fn() -> bool) {
    tokio::select! {
        error = Arc::new(armer).run_justified_epoch_loop(without_finality().await) => panic!("{error}"),
        () = until("the armer has looked", async || holds()) => {}
    }
}

#[tokio::test]
async fn an_unknown_justified_epoch_is_a_warning_only_if_a_share_needs_it() {
    let (world, log) = (World::new(), Log::start());
    let justified = world.armer.justified.clone();
    follow_until(world.armer, || justified.get().is_none()).await;
    assert_eq!(log.count("newly activated shares cannot attest"), 0);

    let (world, log) = (World::new(), Log::start());
    *world.armer.justified.0.lock() = None;
    world.arm(1, None, Arming::Resume).unwrap();
    follow_until(world.armer, || log.count("the justified epoch is not known") > 0).await;
    assert_eq!(log.count("newly activated shares cannot attest"), 1);
}

#[tokio::test]
async fn the_armory_outlasts_a_failing_disk() {
    let (world, log) = (World::new(), Log::start());
    world.is_disk_broken.store(true, Ordering::Relaxed);
    assert!(world.arm(1, None, Arming::Resume).is_err());
    follow_until(world.armer, || log.count("still failing") > 0).await;
}

#[test]
fn a_row_that_cannot_be_read_ends_the_armory() {
    assert!(permanent_failure(HistoryError::Layout { table: "marks" }).is_some());
}

#[test]
fn a_rebound_share_belongs_to_its_new_validator_alone() {
    let world = World::new();
    world.arm(1, None, Arming::Resume).unwrap();
    world.armer.disarm(&[place(1)]).unwrap();
    let other = SharePlace { validator: PublicKeyBytes([9; 48]), ..place(1) };
    world.armer.rebind(&[other]).unwrap();
    assert_eq!(world.armer.claim(&[place(1), other]).unwrap(), [place(1)]);
}

impl World {
    fn watched_from(&self, number: u8) -> Option<Epoch> {
        self.vault.watched_from(&PublicKeyBytes([number; 48]), types::Address::ZERO)
    }
}

#[test]
fn a_share_is_watched_whenever_it_gets_a_floor_however_old_its_registration() {
    let world = World::new();
    let after_the_wait = world.clock.epoch().saturating_add(2);
    for (number, since, arming, from) in [
        (1, world.time_of(world.clock.slot()), Arming::Anew, after_the_wait),
        (2, world.time_of(Slot(5 * 32)), Arming::Anew, Epoch(7)),
        (3, Some(0), Arming::Anew, Epoch(1)),
        (4, None, Arming::Anew, after_the_wait),
        (5, None, Arming::Resume, Epoch(1)),
    ] {
        world.arm(number, since, arming).unwrap();
        assert_eq!(world.watched_from(number), Some(from), "{number}");
    }
}

#[test]
fn a_restart_opens_no_watch_on_a_share_that_an_earlier_version_has_loaded() {
    let world = World::new();
    let secret = SecretKey::from_be_bytes(&[1; 32]).unwrap();
    let share =
        SecretShare { validator: PublicKeyBytes([1; 48]), share: secret.public_key().to_bytes(), secret };
    let floor = WatermarkFloor::new_final(Epoch(1), Epoch(2), Slot(64));
    world.vault.load_shares(vec![share], floor, vault::LoadReason::Anew).unwrap();
    world.arm(1, None, Arming::Resume).unwrap();
    assert_eq!(world.watched_from(1), None);
    world.arm(1, Some(0), Arming::Anew).unwrap();
    assert_eq!(world.watched_from(1), Some(Epoch(1)));
}

#[test]
fn a_node_that_starts_with_the_chain_watches_nothing_from_before_genesis() {
    let now = unix_millis() / 1_000;
    for genesis in [now + 1_000, now - 4] {
        let world = World::with_genesis(genesis);
        world.arm(1, Some(0), Arming::Anew).unwrap();
        assert_eq!(world.watched_from(1), None);
    }
}
