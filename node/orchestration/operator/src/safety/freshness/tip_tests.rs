//! The rule for the tip: against the floor of the next operators, against the rule for the cursor, and on
//! chains with few blocks.

use std::collections::BTreeSet;

use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use registry::BlockRef;
use test_support::rules::chain_rules;
use types::{Epoch, NetworkRules, Root};
use vault::WatermarkFloor;

use super::*;

const SLOT: u64 = 12;
const GENESIS: u64 = 1_700_000_000;
const STAYS: PublicKeyBytes = PublicKeyBytes([1; 48]);
const LEAVES: PublicKeyBytes = PublicKeyBytes([2; 48]);

/// Presets and follow distances.
const NETWORKS: [(&str, u64); 8] = [
    ("mainnet", 1),
    ("mainnet", 8),
    ("mainnet", 29),
    ("mainnet", 40),
    ("minimal", 2),
    ("minimal", 5),
    ("minimal", 8),
    ("minimal", 20),
];

struct Node {
    registry: watch::Sender<RegistryStatus>,
    freshness: RegistryFreshness,
    network: Arc<NetworkRules>,
    epoch: u64,
}

const fn time(slot: u64) -> u64 {
    GENESIS + slot * SLOT
}

impl Node {
    /// With a limit of so many slots.
    fn new(preset: &str, distance: u64, limit: Option<u64>) -> Self {
        let network = NetworkRules::from_toml(&format!(
            "name = \"local\"\npreset = \"{preset}\"\nchain_id = 1\ndeploy_block = 1\nfollow_distance = {distance}\n\
             contract = \"0x5FbDB2315678afecb367f032d93F642f64180aa3\"\nseconds_per_slot = {SLOT}\n[domains]\nalan = \"0x00000402\"\n"
        ))
        .unwrap();
        let chain = chain_rules(network, GENESIS, Root::repeat_byte(9), &[], &[]);
        let (network, clock) = (Arc::clone(&chain.network), SlotClock::new(Arc::new(chain)));
        let (registry, statuses) = watch::channel(RegistryStatus::default());
        let limit = limit.map(|slots| Duration::from_secs(slots * SLOT));
        let freshness = RegistryFreshness::new(Arc::new(clock), statuses, limit);
        Self { registry, freshness, epoch: network.slots_per_epoch(), network }
    }

    /// Cursor and tip are blocks of these slots, and the tip is the head.
    fn read(&self, cursor: u64, tip: u64) {
        let head = Some(100 + self.network.follow_distance);
        self.registry.send_replace(RegistryStatus {
            block: Some(BlockRef { number: 100, hash: Root::ZERO }),
            block_time: Some(time(cursor)),
            tip: Some(Arc::new(Tip {
                block_time: time(tip),
                leaving: BTreeSet::from([LEAVES]),
                ..Tip::default()
            })),
            tip_block: head,
            head_block: head,
            ..RegistryStatus::default()
        });
    }

    fn covers(&self, slot: u64) -> bool {
        self.freshness.is_fresh_for_validator(Slot(slot), &STAYS)
    }

    fn last_covered(&self, validator: &PublicKeyBytes) -> u64 {
        let slots = 0..24 * self.epoch;
        slots.rev().find(|slot| self.freshness.is_fresh_for_validator(Slot(*slot), validator)).unwrap()
    }

    /// Every place of the tip in an epoch, with every cursor from a full chain to one of four empty epochs.
    fn readings(&self) -> impl Iterator<Item = (u64, u64)> + use<> {
        let (epoch, distance) = (self.epoch, self.network.follow_distance);
        let cursors = move |tip| (0..4 * epoch).map(move |empty| (tip - distance - empty, tip));
        (10 * epoch..11 * epoch).flat_map(cursors)
    }

    /// Whether operators who were given the validator in a slot, and applied that at once, sign nothing for
    /// this one.
    fn next_operators_wait(&self, moved: u64, slot: u64) -> bool {
        let floor = WatermarkFloor::for_new_share(
            &self.network,
            Epoch(moved / self.epoch),
            Slot(moved),
            Some(Epoch(0)),
        );
        Slot(slot) <= floor.slot && Epoch(slot / self.epoch) <= floor.target
    }
}

#[test]
fn the_next_operators_wait_for_whatever_is_signed_by_the_tip() {
    for (preset, distance) in NETWORKS {
        let node = Node::new(preset, distance, None);
        for (cursor, tip) in node.readings() {
            node.read(cursor, tip);
            // In a block that was not read yet, or on a branch that has replaced the last slots.
            let last = node.last_covered(&STAYS);
            for moved in tip - distance..tip + 2 * node.epoch {
                assert!(node.next_operators_wait(moved, last), "{preset} {distance}: {cursor} {tip} {moved}");
            }
            // In any block of the tip.
            let last = node.last_covered(&LEAVES);
            assert_eq!(last, cursor + node.epoch, "the cursor alone covers who leaves");
            assert!((cursor..=tip).all(|moved| node.next_operators_wait(moved, last)));
        }
    }
}

#[test]
fn the_tip_reaches_no_later_epoch_than_the_cursor_of_a_full_chain_and_takes_no_slot_away() {
    for (preset, distance) in NETWORKS {
        for epochs in [1, 3] {
            let epoch = Node::new(preset, distance, None).epoch;
            let (limit, accepted) = (epochs * epoch, (epochs - 1) * epoch);
            let node = Node::new(preset, distance, Some(limit));
            for (cursor, tip) in node.readings() {
                node.read(cursor, tip);
                let last = node.last_covered(&STAYS);
                let by_full_chain = tip - distance + limit;
                assert!((last - accepted) / epoch <= (by_full_chain - accepted) / epoch);
                assert!((cursor + limit..=tip + limit).contains(&last));
                assert!(distance > limit || last >= by_full_chain, "{preset} {distance}: {cursor} {tip}");
            }
        }
    }
}

#[test]
fn a_limit_below_an_epoch_holds_for_the_tip_too() {
    let node = Node::new("mainnet", 8, Some(12));
    for (cursor, tip) in node.readings() {
        node.read(cursor, tip);
        assert_eq!(node.last_covered(&STAYS), tip + 12);
    }
}

#[test]
fn the_age_is_too_old_exactly_where_nothing_is_signed() {
    for (preset, distance) in NETWORKS {
        let node = Node::new(preset, distance, None);
        for (cursor, tip) in node.readings() {
            node.read(cursor, tip);
            for slot in tip..tip + 2 * node.epoch {
                let age = node.freshness.age_at_slot(Slot(slot));
                assert_eq!(age.is_too_old(), !node.covers(slot));
                assert!(age.is_too_old() || age.seconds == Some((slot - tip) * SLOT));
            }
        }
    }
}

#[test]
fn a_tip_counts_neither_without_a_cursor_nor_for_a_validator_that_leaves() {
    let node = Node::new("mainnet", 8, None);
    node.read(280, 340);
    assert!(node.covers(341) && !node.freshness.is_fresh_for_validator(Slot(341), &LEAVES));
    let tip = Tip { block_time: time(340), ..Tip::default() };
    node.registry.send_modify(|status| status.tip = Some(Arc::new(tip)));
    assert!(node.freshness.is_fresh_for_validator(Slot(341), &LEAVES));
    node.registry.send_modify(|status| status.block_time = None);
    assert!(!node.covers(341));
}

/// Of a thousand slots, those that are covered before their own block is there.
fn covered_per_mille(node: &Node, blocks: &[u64]) -> u64 {
    let distance = usize::try_from(node.network.follow_distance).unwrap();
    let (mut covered, mut slots) = (0, 0);
    for window in blocks.windows(distance + 2) {
        let (tip, next) = (window[distance], window[distance + 1]);
        node.read(window[0], tip);
        covered += (tip + 1..=next).map(|slot| u64::from(node.covers(slot))).sum::<u64>();
        slots += next - tip;
    }
    covered * 1_000 / slots
}

#[test]
fn a_chain_with_four_to_eight_blocks_an_epoch_is_signed_for() {
    let (node, mut random) = (Node::new("mainnet", 8, None), StdRng::seed_from_u64(44));
    for per_epoch in 4..=8 {
        let blocks: Vec<u64> = (0..64_000).filter(|_| random.random_ratio(per_epoch, 32)).collect();
        let covered = covered_per_mille(&node, &blocks);
        println!("{per_epoch} blocks in 32 slots: {covered} of 1000 slots");
        assert!(covered >= 950, "{per_epoch} blocks in 32 slots: {covered} of 1000 slots");
    }
}

#[test]
fn epochs_as_short_as_the_follow_distance_need_a_longer_limit_and_are_told_so() {
    let full: Vec<u64> = (0..809).collect();
    let node = Node::new("minimal", 8, None);
    assert_eq!(covered_per_mille(&node, &full), 875, "no block for the first slot of an epoch");
    node.read(71, 79);
    let problem = node.freshness.age_at_slot(Slot(80)).reason().unwrap().to_string();
    assert!(problem.contains("lower follow_distance"), "{problem}");

    let thin: Vec<u64> = (0..800).step_by(3).collect();
    for node in [Node::new("minimal", 5, None), Node::new("minimal", 8, Some(8 + MIN_MARGIN_SLOTS))] {
        assert_eq!([&full, &thin].map(|blocks| covered_per_mille(&node, blocks)), [1_000; 2]);
    }
}

#[test]
fn the_message_blames_the_execution_client_only_where_it_is_at_fault() {
    let node = Node::new("mainnet", 8, None);
    let told = |newest: Option<u64>, change: &dyn Fn(&mut RegistryStatus)| {
        node.read(280, 340);
        node.registry.send_modify(change);
        let age =
            node.freshness.clone().with_head_slot_source(move || newest.map(Slot)).age_at_slot(Slot(380));
        (age.awaited, age.reason().unwrap().to_string().contains("execution.urls"))
    };
    let stale = Problem::HeadStale { url: String::new(), age_seconds: 480 };
    for problem in [None, Some(stale)] {
        let answers = |status: &mut RegistryStatus| status.problem.clone_from(&problem);
        assert_eq!(told(Some(340), &answers), (Awaited::Block, false));
        assert_eq!(told(Some(379), &answers), (Awaited::StalledClient, true));
        assert_eq!(told(None, &answers), (Awaited::BlockOrClient, false));
    }
    let away = Problem::Unreachable { url: String::new(), reason: String::new() };
    assert_eq!(told(Some(340), &|status| status.problem = Some(away.clone())), (Awaited::Client, true));
    let disk = Problem::Internal { reason: String::new() };
    assert_eq!(told(Some(379), &|status| status.problem = Some(disk.clone())), (Awaited::Storage, false));
    assert_eq!(told(Some(379), &|status| status.head_block = Some(109)), (Awaited::Tip, true));
    assert_eq!(told(Some(379), &|status| status.block_time = None), (Awaited::History, false));
}

#[test]
fn a_registry_that_is_recent_enough_has_no_problem() {
    let node = Node::new("mainnet", 8, None);
    node.read(332, 340);
    assert_eq!(node.freshness.age_at_slot(Slot(341)).reason(), None);
}

#[test]
fn a_limit_that_leaves_just_the_least_room_is_not_blamed() {
    let blames_settings = [8 + MIN_MARGIN_SLOTS - 1, 8 + MIN_MARGIN_SLOTS].map(|limit| {
        let node = Node::new("mainnet", 8, Some(limit));
        node.read(332, 340);
        node.freshness.age_at_slot(Slot(380)).awaited == Awaited::Settings
    });
    assert_eq!(blames_settings, [true, false]);
}

#[test]
fn a_node_is_abreast_of_the_others_up_to_the_follow_distance_after_its_last_block() {
    let node = Node::new("mainnet", 8, None);
    node.read(332, 340);
    assert_eq!([348, 349].map(|slot| node.freshness.has_caught_up(Slot(slot))), [true, false]);
}

#[test]
fn the_recipients_of_the_tip_are_coming() {
    let (node, named) = (Node::new("mainnet", 8, None), (Address::repeat_byte(1), Address::repeat_byte(2)));
    let tip = Tip { recipients: [named].into_iter().collect(), ..Tip::default() };
    node.registry.send_modify(|status| status.tip = Some(Arc::new(tip)));
    assert_eq!(node.freshness.pending_fee_recipients(), [named]);
}

/// Registrations are repeated only after all earlier fee recipient changes have been applied.
#[test]
fn the_applied_block_time_ignores_blocks_that_are_only_read() {
    let node = Node::new("mainnet", 8, None);
    assert_eq!(node.freshness.applied_block_time(), None);
    node.read(332, 340);
    assert_eq!(node.freshness.applied_block_time(), Some(time(332)));
}
