//! Aggregates in blocks against the votes of our committee. A slot has two beacon committees of five, and the
//! validator's duty is position 1 of the second.

use duty::{CommitteeSubmission, SignedObject};
use types::{Signable, SignatureBytes, TreeHash};

use super::*;
use crate::ledger::committee_votes::{DoubleVote, MAX_DOUBLE_VOTES};
use crate::ledger::inclusion_tracker::double_votes::{KEPT_AGGREGATES, MAX_REQUESTS};

/// The slot of the duty, in epoch 12.
const DUTY: u64 = 98;
const OWN_BIT: usize = 6;
const SIZE: usize = 5;
const STRANGERS: [u64; 10] = [20, 21, 22, 23, 24, 25, 26, 27, 28, 29];

/// The committees of a slot in which the validator has this bit, or none.
fn seating(own_bit: Option<usize>) -> Committees {
    let mut members = STRANGERS.map(ValidatorIndex);
    own_bit.into_iter().for_each(|bit| members[bit] = VALIDATOR);
    members.chunks(SIZE).map(<[_]>::to_vec).collect()
}

fn data(slot: u64, head: u8) -> AttestationData {
    let target = Checkpoint { epoch: Epoch(slot / EPOCH), root: Root::ZERO };
    AttestationData {
        slot: Slot(slot),
        beacon_block_root: Root::repeat_byte(head),
        target,
        ..AttestationData::default()
    }
}

fn aggregate(data: AttestationData, set: &[usize]) -> BlockAttestation {
    BlockAttestation {
        data,
        committees: vec![CommitteeIndex(0), CommitteeIndex(1)],
        bits: (0..2 * SIZE).map(|bit| set.contains(&bit)).collect(),
        signature: SignatureBytes([5; 96]),
    }
}

fn own_duty() -> ValidatorDuty {
    ValidatorDuty {
        committee_index: CommitteeIndex(1),
        committee_length: 5,
        ..duty(DUTY, BeaconRole::Attester)
    }
}

/// A chain that a test extends block by block.
#[derive(Default)]
struct Chain {
    blocks: HashMap<Root, Block>,
    /// Slots that are not named have strangers only.
    seatings: HashMap<Slot, Committees>,
    refuses_committees: bool,
    asked: Vec<u64>,
}

impl BlockSource for Arc<Mutex<Chain>> {
    async fn fetch_block(&self, root: Root) -> Option<Block> {
        self.lock().unwrap().blocks.get(&root).cloned()
    }

    async fn fetch_committees(&self, slot: Slot) -> Option<Committees> {
        let mut chain = self.lock().unwrap();
        chain.asked.push(slot.get());
        let committees = chain.seatings.get(&slot).cloned().unwrap_or_else(|| seating(None));
        (!chain.refuses_committees).then_some(committees)
    }

    async fn fetch_payout(&self, _: Root, _: Slot, _: &[Address]) -> Option<Payout> {
        None
    }
}

struct World {
    ledger: Arc<Ledger>,
    chain: Arc<Mutex<Chain>>,
    tracker: InclusionTracker<Arc<Mutex<Chain>>>,
    head: Root,
}

impl World {
    /// The duty is scheduled, and its slot has a block.
    async fn new() -> Self {
        let ledger = Arc::new(Ledger::default());
        ledger.schedule(Epoch(DUTY / EPOCH), COMMITTEE, &[own_duty()]);
        let seatings = [(Slot(DUTY), seating(Some(OWN_BIT)))].into();
        let chain = Arc::new(Mutex::new(Chain { seatings, ..Chain::default() }));
        let tracker =
            InclusionTracker::new(Arc::clone(&ledger), clock(), DropCounters::default(), Arc::clone(&chain));
        let mut world = Self { ledger, chain, tracker, head: Root::ZERO };
        world.extend('a', DUTY, Vec::new()).await;
        world
    }

    async fn signed() -> Self {
        let world = Self::new().await;
        world.sign();
        world
    }

    fn sign(&self) {
        let object = Signable::Attestation(data(DUTY, 1));
        let objects = vec![SignedObject { duty: own_duty(), object, signature: SignatureBytes([1; 96]) }];
        self.ledger.record_committee_votes(&CommitteeSubmission { slot: Slot(DUTY), objects });
    }

    fn add_block(&mut self, branch: char, slot: u64, attestations: Vec<BlockAttestation>) {
        let block = Block { attestations, ..block(branch, slot, self.head) };
        self.head = block.root;
        self.chain.lock().unwrap().blocks.insert(block.root, block);
    }

    async fn extend(&mut self, branch: char, slot: u64, attestations: Vec<BlockAttestation>) {
        self.add_block(branch, slot, attestations);
        self.tracker.on_head(Slot(slot), self.head).await;
        self.tracker.search_double_votes().await;
    }

    fn found(&self) -> Vec<DoubleVote> {
        std::iter::from_fn(|| self.ledger.take_double_vote()).collect()
    }

    fn asked(&self) -> Vec<u64> {
        std::mem::take(&mut self.chain.lock().unwrap().asked)
    }
}

#[tokio::test]
async fn other_data_at_our_seat_is_reported_once_with_all_signers() {
    let mut world = World::signed().await;
    world.extend('a', 99, vec![aggregate(data(DUTY, 2), &[0, OWN_BIT, 9])]).await;
    let [found] = &world.found()[..] else { panic!("not one") };
    assert_eq!(found.signers, [ValidatorIndex(20), VALIDATOR, ValidatorIndex(29)]);
    assert_eq!(found.data, data(DUTY, 2));
    assert_eq!(found.signature, SignatureBytes([5; 96]));
    assert_eq!(found.block_slot, Slot(99));
    let [vote] = found.contradicted[..] else { panic!("not one") };
    assert_eq!(vote.public_key, own_duty().public_key);
    assert_eq!(vote.data_root, data(DUTY, 1).tree_hash_root());
    world.extend('a', 100, Vec::new()).await;
    assert_eq!(world.found(), []);
}

#[tokio::test]
async fn every_field_of_the_data_counts_also_after_our_own_vote_is_included() {
    let ours = data(DUTY, 1);
    let checkpoint = |epoch| Checkpoint { epoch, root: Root::repeat_byte(9) };
    for other in [
        AttestationData { index: CommitteeIndex(1), ..ours },
        AttestationData { source: checkpoint(Epoch(0)), ..ours },
        AttestationData { target: checkpoint(ours.target.epoch), ..ours },
    ] {
        let mut world = World::signed().await;
        world.extend('a', 99, vec![aggregate(ours, &[OWN_BIT])]).await;
        assert_eq!(world.found(), []);
        // The last slot that can include it.
        world.extend('a', 111, vec![aggregate(other, &[OWN_BIT])]).await;
        assert_eq!(world.found().len(), 1, "{other:?}");
    }
}

#[tokio::test]
async fn an_ordinary_epoch_costs_no_request_and_shows_nothing() {
    let mut world = World::signed().await;
    for slot in 99..=112 {
        let majority = aggregate(data(slot - 1, 1), &[0, OWN_BIT]);
        let late_minority = aggregate(data(DUTY, 2), &[1, 5, 7]);
        world.extend('a', slot, vec![majority, late_minority]).await;
        // Other slots take the place of this one in the cache of committees.
        world.tracker.committees.clear();
    }
    assert_eq!(world.found(), []);
    assert_eq!(world.asked(), [DUTY], "that of the inclusion check");
}

#[tokio::test]
async fn only_a_vote_of_the_committee_is_contradicted_even_if_it_comes_after_the_block() {
    let mut world = World::new().await;
    world.extend('a', 99, vec![aggregate(data(DUTY, 2), &[OWN_BIT])]).await;
    assert_eq!(world.found(), [], "former operators, say");
    world.sign();
    world.tracker.search_double_votes().await;
    assert_eq!(world.found().len(), 1);
}

#[tokio::test]
async fn a_vote_that_this_node_only_followed_counts_without_a_duty_record() {
    let mut world = World::new().await;
    world.ledger.inner.lock().evict_slot(Slot(DUTY));
    world.sign();
    world.extend('a', 99, vec![aggregate(data(DUTY, 1), &[OWN_BIT])]).await;
    assert_eq!(world.found(), []);
    world.extend('a', 100, vec![aggregate(data(DUTY, 2), &[OWN_BIT])]).await;
    assert_eq!(world.found().len(), 1);
}

#[tokio::test]
async fn after_a_new_shuffling_the_validator_is_sought_at_its_new_seat_only() {
    // With the same and another slot, and with a reorg that is deeper than the known blocks.
    for (new_slot, parent) in [(DUTY, root('a', DUTY)), (96, root('a', DUTY)), (96, root('b', 90))] {
        let mut world = World::signed().await;
        world.extend('a', 99, vec![aggregate(data(DUTY, 1), &[OWN_BIT])]).await;
        world.chain.lock().unwrap().seatings = [(Slot(new_slot), seating(Some(2)))].into();
        world.head = parent;
        world.extend('b', 100, vec![aggregate(data(DUTY, 2), &[OWN_BIT])]).await;
        assert_eq!(world.found(), [], "a stranger has the old seat");
        world.extend('b', 101, vec![aggregate(data(new_slot, 2), &[2])]).await;
        let signers: Vec<_> = world.found().into_iter().map(|one| one.signers).collect();
        assert_eq!(signers, [[VALIDATOR]], "slot {new_slot}");
    }
}

#[tokio::test]
async fn a_vote_for_another_epoch_or_with_bits_that_do_not_fit_contradicts_nothing() {
    let mut world = World::signed().await;
    world.chain.lock().unwrap().seatings.insert(Slot(95), seating(Some(OWN_BIT)));
    let mut too_long = aggregate(data(DUTY, 2), &[OWN_BIT]);
    too_long.bits.push(false);
    let unknown_committee = BlockAttestation { committees: vec![CommitteeIndex(9)], ..too_long.clone() };
    world.extend('a', 100, vec![aggregate(data(95, 2), &[OWN_BIT]), too_long, unknown_committee]).await;
    assert_eq!(world.found(), []);
}

#[tokio::test]
async fn committees_that_are_refused_are_asked_for_again_though_the_block_is_orphaned() {
    let mut world = World::signed().await;
    world.chain.lock().unwrap().refuses_committees = true;
    world.extend('a', 99, vec![aggregate(data(DUTY, 2), &[OWN_BIT]); 8]).await;
    assert_eq!(world.asked().len(), 2, "once for the inclusion, once for the search");
    world.chain.lock().unwrap().refuses_committees = false;
    world.head = root('a', DUTY);
    world.extend('b', 100, Vec::new()).await;
    assert_eq!(world.found().len(), 8);
}

#[tokio::test]
async fn a_vote_from_before_a_restart_is_compared_with_the_blocks_that_were_missed() {
    let mut world = World::signed().await;
    let dir = tempfile::tempdir().unwrap();
    let log = DutyLog::open(dir.path()).unwrap();
    log.write(&world.ledger.records_to_persist(Slot(DUTY), COMMITTEE)).unwrap();
    world.add_block('a', 99, vec![aggregate(data(DUTY, 2), &[OWN_BIT])]);
    world.add_block('a', 103, Vec::new());

    world.ledger = Arc::default();
    world.tracker = InclusionTracker::new(
        Arc::clone(&world.ledger),
        clock(),
        DropCounters::default(),
        Arc::clone(&world.chain),
    );
    world.tracker.restore_votes(log, Slot(104)).await;
    world.extend('a', 105, Vec::new()).await;
    assert_eq!(world.found().len(), 1);
}

#[tokio::test]
async fn invented_aggregates_cost_a_bounded_number_of_requests_and_reports() {
    let mut world = World::signed().await;
    world
        .extend('a', 103, [96, 97, 99, 100, 101, 102].map(|slot| aggregate(data(slot, 2), &[0])).into())
        .await;
    assert_eq!(world.asked().len(), MAX_REQUESTS);
    world.tracker.search_double_votes().await;
    world.tracker.search_double_votes().await;
    assert_eq!(world.asked().len(), 6 - MAX_REQUESTS);

    world.extend('a', 104, vec![aggregate(data(DUTY, 2), &[OWN_BIT]); 100]).await;
    assert_eq!(world.found().len(), MAX_DOUBLE_VOTES);
    let mut flood = vec![aggregate(data(DUTY, 3), &[OWN_BIT])];
    flood.extend(vec![aggregate(data(DUTY, 3), &[0]); KEPT_AGGREGATES]);
    world.extend('a', 105, flood).await;
    assert_eq!(world.found(), [], "the oldest is no longer kept");
}
