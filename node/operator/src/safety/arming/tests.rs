use std::sync::atomic::AtomicBool;

use crypto::bls::SecretKey;
use vault::Marks;

use super::*;

/// A local chain that is a thousand slots old, a vault on it, and a beacon node whose newest block can be chosen.
struct World {
    clock: SlotClock,
    vault: Arc<Vault>,
    head: Arc<AtomicU64>,
    armory: Armory,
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
        let justified = Justified::default();
        justified.0.store(clock.epoch().get().saturating_sub(1), Ordering::Relaxed);
        let seen = Arc::clone(&head);
        let witness = move || {
            let newest_block = Some(Slot(seen.load(Ordering::Relaxed)));
            ChainWitness { newest_block, ..ChainWitness::default() }
        };
        let armory = Armory::new(Arc::clone(&vault), clock.clone(), justified, witness);
        Self { clock, vault, head, armory, is_disk_broken }
    }

    fn arm(&self, number: u8, since: Option<u64>, arming: Arming) -> Result<(), ArmFailed> {
        let secret = SecretKey::from_be_bytes(&[number; 32]).unwrap();
        let share = secret.public_key().to_bytes();
        let place = SharePlace { validator: PublicKeyBytes([number; 48]), share };
        self.armory.arm(vec![ShareToArm { place, secret: ShareKey::Plain(secret), since }], arming)
    }

    fn marks(&self, number: u8) -> Option<Marks> {
        let share = SecretKey::from_be_bytes(&[number; 32]).unwrap().public_key().to_bytes();
        self.vault.marks(&[share]).unwrap()[0]
    }

    fn time_of(&self, slot: Slot) -> Option<u64> {
        Some(self.clock.start_of(slot) / 1_000)
    }
}

#[test]
fn a_share_waits_for_the_epoch_after_the_block_that_gave_it() {
    let world = World::new();
    let (now, network) = (world.clock.slot(), &world.clock.rules().network);
    let epoch = network.epoch_of(now);
    let waits = |number, since| {
        world.arm(number, since, Arming::Anew).unwrap();
        let marks = world.marks(number).unwrap();
        (marks.target, marks.slot)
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
fn nothing_is_armed_by_a_clock_that_contradicts_the_chain() {
    let world = World::new();
    let (now, network) = (world.clock.slot(), &world.clock.rules().network);
    // Our clock is two epochs behind, and the share was assigned long ago.
    let head = now.saturating_add(64);
    world.head.store(head.get(), Ordering::Relaxed);
    world.arm(2, Some(0), Arming::Anew).unwrap();
    let marks = world.marks(2).unwrap();
    assert_eq!((marks.target, marks.slot), (network.epoch_of(head), head));

    world.head.store(now.get() - 600, Ordering::Relaxed);
    world.arm(1, world.time_of(Slot(3)), Arming::Anew).expect("the registry goes on");
    world.armory.look().unwrap();
    assert_eq!((world.vault.ready(), world.marks(1).unwrap().target), (1, Epoch(1)), "the share waits alone");
    world.head.store(now.get(), Ordering::Relaxed);
    world.armory.look().unwrap();
    assert_eq!((world.vault.ready(), world.marks(1).unwrap().target), (2, network.epoch_of(now)));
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
    assert_eq!(world.marks(1), None);
}

#[test]
fn one_failed_question_for_the_justified_epoch_silences_no_share() {
    let world = World::new();
    world.armory.justified.0.store(UNKNOWN, Ordering::Relaxed);
    world.arm(1, world.time_of(Slot(3)), Arming::Anew).unwrap();
    world.armory.justified.0.store(5, Ordering::Relaxed);
    world.armory.look().unwrap();
    assert_eq!(world.marks(1).unwrap().source, Epoch(5));
}

#[test]
fn the_registry_does_not_wait_for_a_look_once_the_disk_works() {
    let world = World::new();
    world.is_disk_broken.store(true, Ordering::Relaxed);
    assert!(world.arm(1, world.time_of(Slot(3)), Arming::Anew).is_err());
    world.is_disk_broken.store(false, Ordering::Relaxed);
    world.arm(1, world.time_of(Slot(3)), Arming::Anew).unwrap();
    assert_eq!(world.vault.ready(), 1);
}

#[test]
fn a_restart_waits_for_nothing_with_shares_that_are_armed() {
    let world = World::new();
    world.arm(1, world.time_of(Slot(3)), Arming::Anew).unwrap();
    let marks = world.marks(1);
    world.head.store(0, Ordering::Relaxed);
    world.arm(1, None, Arming::Resume).unwrap();
    assert_eq!(world.marks(1), marks);
    world.arm(2, None, Arming::Resume).unwrap();
    assert_eq!(world.vault.ready(), 1, "one that the history does not know needs a floor");
}

#[test]
fn a_share_without_its_history_leaves_out_the_next_block_too() {
    let world = World::new();
    let now = world.clock.slot();
    world.arm(1, None, Arming::Resume).unwrap();
    assert!(world.marks(1).unwrap().slot > now);
}

#[test]
fn a_takeover_leaves_out_the_next_block_too() {
    let world = World::new();
    world.arm(1, world.time_of(Slot(3)), Arming::Anew).unwrap();
    let floor = world.marks(1).unwrap().slot;
    world.armory.raise_to_present().unwrap();
    assert!(world.marks(1).unwrap().slot > floor);
}

#[test]
fn a_node_that_starts_before_genesis_may_sign_the_first_block() {
    let world = World::with_genesis(unix_millis() / 1_000 + 3_600);
    world.arm(1, None, Arming::Resume).unwrap();
    world.armory.raise_to_present().unwrap();
    assert_eq!(world.marks(1).unwrap().slot, Slot(0));
}
