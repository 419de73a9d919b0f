//! Chains of blocks against the ledger.

mod double_votes;
mod payloads;

use std::collections::HashMap;
use std::sync::Mutex;

use beacon::Paid;
use duty::DutyEnd;
use journal::{BlockFault, BlockRecord, Flaw, Origin};
use test_support::rules::chain_rules;
use types::beacon::AttestationData;
use types::{
    BeaconRole, Checkpoint, Epoch, List, NetworkRules, OperatorId, PublicKeyBytes, ValidatorDuty,
    ValidatorIndex,
};

use super::*;

const COMMITTEE: CommitteeId = CommitteeId([3; 32]);
const VALIDATOR: ValidatorIndex = ValidatorIndex(7);
const OWNER: Address = Address::repeat_byte(0xab);
const STRANGER: Address = Address::repeat_byte(0xbd);
/// Slots of an epoch of the minimal preset.
const EPOCH: u64 = 8;

/// A beacon node that knows these blocks; what was asked of it is written down.
#[derive(Default)]
struct Shelf {
    blocks: HashMap<Root, Block>,
    /// The block that it does not give for now.
    unreadable: Mutex<Option<Root>>,
    committees: Option<Committees>,
    /// What every payload does, once one is given.
    paid: Mutex<Option<Paid>>,
    asked: Mutex<Vec<String>>,
}

impl BlockSource for Arc<Shelf> {
    async fn fetch_block(&self, root: Root) -> Option<Block> {
        let found =
            self.blocks.get(&root).filter(|_| *self.unreadable.lock().unwrap() != Some(root)).cloned();
        self.asked.lock().unwrap().push(format!("block {}", found.as_ref()?.slot));
        found
    }

    async fn fetch_committees(&self, slot: Slot) -> Option<Committees> {
        self.asked.lock().unwrap().push(format!("committees {slot}"));
        self.committees.clone()
    }

    async fn fetch_payout(&self, _: Root, slot: Slot, owed_to: &[Address]) -> Option<Payout> {
        assert_eq!(owed_to, [OWNER]);
        self.asked.lock().unwrap().push(format!("payout {slot}"));
        self.paid.lock().unwrap().map(|paid| Payout { fee_recipient: STRANGER, paid })
    }
}

fn clock() -> Arc<SlotClock> {
    clock_with(&[1, 2, 3, 4, 5])
}

fn clock_with(forks: &[u64]) -> Arc<SlotClock> {
    let network = NetworkRules::from_toml(
        "name = \"local\"\npreset = \"minimal\"\nchain_id = 1\ndeploy_block = 1\nfollow_distance = 0\n\
         contract = \"0x00000000000000000000000000000000000000c0\"\nseconds_per_slot = 3\n\
         [domains]\nalan = \"0x00000402\"\n",
    );
    let chain = chain_rules(network.unwrap(), 1_700_000_000, Root::repeat_byte(9), forks, &[]);
    Arc::new(SlotClock::new(Arc::new(chain)))
}

fn duty(slot: u64, role: BeaconRole) -> ValidatorDuty {
    ValidatorDuty {
        role,
        public_key: PublicKeyBytes([1; 48]),
        slot: Slot(slot),
        validator_index: VALIDATOR,
        committee_index: CommitteeIndex(0),
        committee_length: 2,
        committees_at_slot: 2,
        validator_committee_index: 1,
        validator_sync_committee_indices: List::empty(),
    }
}

/// Branches are told apart by a letter.
fn root(branch: char, slot: u64) -> Root {
    let mut bytes = [u8::try_from(branch).unwrap(); 32];
    bytes[..8].copy_from_slice(&slot.to_be_bytes());
    Root::from(bytes)
}

fn block(branch: char, slot: u64, parent: Root) -> Block {
    Block { root: root(branch, slot), slot: Slot(slot), parent, ..Block::default() }
}

/// A block with our attestation of the slot before, for these committees.
fn with_attestation(block: Block, committees: &[u64]) -> Block {
    let data = AttestationData {
        slot: block.slot.saturating_sub(1),
        index: CommitteeIndex(0),
        beacon_block_root: block.parent,
        source: Checkpoint { epoch: Epoch(0), root: Root::ZERO },
        target: Checkpoint { epoch: Epoch(0), root: Root::ZERO },
    };
    let committees: Vec<_> = committees.iter().map(|index| CommitteeIndex(*index)).collect();
    let mut bits = vec![false; committees.len() * 2];
    bits[1] = true;
    let signature = types::SignatureBytes([0; 96]);
    Block { attestations: vec![BlockAttestation { data, committees, bits, signature }], ..block }
}

/// A ledger with a submitted attestation for each of these slots.
fn ledger(slots: RangeInclusive<u64>) -> Arc<Ledger> {
    let ledger = Arc::new(Ledger::default());
    for slot in slots {
        ledger.schedule(Epoch(slot / EPOCH), COMMITTEE, &[duty(slot, BeaconRole::Attester)]);
        ledger.end_duty(Slot(slot), VALIDATOR, BeaconRole::Attester, DutyEnd::Submitted);
    }
    ledger
}

fn tracker(
    ledger: &Arc<Ledger>,
    blocks: Vec<Block>,
    committees: Option<Committees>,
) -> InclusionTracker<Arc<Shelf>> {
    let blocks = blocks.into_iter().map(|block| (block.root, block)).collect();
    let shelf = Arc::new(Shelf { blocks, committees, ..Shelf::default() });
    InclusionTracker::new(Arc::clone(ledger), clock(), DropCounters::default(), shelf)
}

fn asked(tracker: &InclusionTracker<Arc<Shelf>>) -> Vec<String> {
    std::mem::take(&mut *tracker.blocks.asked.lock().unwrap())
}

fn included(ledger: &Ledger, slot: u64) -> Option<u64> {
    ledger.slot_records(Slot(slot)).unwrap()[0].included.map(|included| included.slot.get())
}

fn warnings(ledger: &Ledger, slot: u64) -> String {
    ledger.slot_records(Slot(slot)).unwrap()[0].warnings.join(",")
}

fn unseen(tracker: &InclusionTracker<Arc<Shelf>>) -> u64 {
    tracker.drops.counts().into_iter().find(|(name, _)| *name == "block_not_seen").unwrap().1
}

/// Slots 100 to `last`, one block each, each with our attestation of the slot before.
fn chain(last: u64) -> Vec<Block> {
    (100..=last).map(|slot| with_attestation(block('a', slot, root('a', slot - 1)), &[0])).collect()
}

#[tokio::test]
async fn each_head_is_looked_at_once_with_the_blocks_that_were_skipped() {
    let ledger = ledger(100..=104);
    let mut tracker = tracker(&ledger, chain(105), None);
    tracker.on_head(Slot(101), root('a', 101)).await;
    assert_eq!(asked(&tracker), ["block 101"], "the first look begins with the head");
    assert_eq!((included(&ledger, 100), included(&ledger, 101)), (Some(101), None));
    tracker.on_head(Slot(104), root('a', 104)).await;
    assert_eq!(asked(&tracker), ["block 104", "block 103", "block 102"]);
    assert_eq!((included(&ledger, 102), included(&ledger, 103)), (Some(103), Some(104)));
    tracker.on_head(Slot(104), root('a', 104)).await;
    assert!(asked(&tracker).is_empty());
    assert_eq!(unseen(&tracker), 0);
    let record = &ledger.slot_records(Slot(103)).unwrap()[0];
    assert_eq!((record.included.unwrap().head, warnings(&ledger, 103).as_str()), (Some(true), ""));
    assert!(record.micros.included.is_some());
}

#[tokio::test]
async fn a_tracker_that_is_too_far_behind_leaves_blocks_out_and_counts_them() {
    let ledger = ledger(100..=139);
    let mut tracker = tracker(&ledger, chain(140), None);
    tracker.on_head(Slot(101), root('a', 101)).await;
    tracker.on_head(Slot(140), root('a', 140)).await;
    assert_eq!(asked(&tracker).len(), 1 + MAX_WALK_BACK_BLOCKS);
    assert_eq!(unseen(&tracker), 23, "102 to 124");
    assert_eq!((included(&ledger, 123), included(&ledger, 124)), (None, Some(125)));
    for now in 100..=150 {
        tracker.on_slot(Slot(now));
    }
    assert_eq!((warnings(&ledger, 123).as_str(), warnings(&ledger, 124).as_str()), ("not_checked", ""));
}

#[tokio::test]
async fn a_block_that_nobody_gives_is_counted_and_looked_for_with_the_next_head() {
    let ledger = ledger(100..=102);
    let mut tracker = tracker(&ledger, chain(103), None);
    tracker.on_head(Slot(101), root('a', 101)).await;
    tracker.on_head(Slot(102), root('x', 102)).await;
    assert_eq!(unseen(&tracker), 1);
    tracker.on_head(Slot(103), root('a', 103)).await;
    assert_eq!((included(&ledger, 101), included(&ledger, 102)), (Some(102), Some(103)));
}

#[tokio::test]
async fn after_a_reorganisation_the_other_branch_counts() {
    let ledger = ledger(100..=103);
    let mut blocks = chain(103);
    blocks.push(block('b', 102, root('a', 101)));
    blocks.push(block('b', 104, root('b', 102)));
    let mut tracker = tracker(&ledger, blocks, None);
    for slot in 101..=103 {
        tracker.on_head(Slot(slot), root('a', slot)).await;
    }
    assert_eq!((included(&ledger, 100), included(&ledger, 101)), (Some(101), Some(102)));
    tracker.on_head(Slot(104), root('b', 104)).await;
    assert_eq!(
        (included(&ledger, 100), included(&ledger, 101), included(&ledger, 102)),
        (Some(101), None, None)
    );
}

#[tokio::test]
async fn committees_are_asked_for_where_several_are_together_and_one_is_waited_for() {
    let ledger = ledger(101..=101);
    let together = |slot| with_attestation(block('a', slot, root('a', slot - 1)), &[0, 1]);
    let mut tracker = tracker(
        &ledger,
        (100..=104).map(together).collect(),
        Some(vec![vec![ValidatorIndex(1), VALIDATOR], vec![ValidatorIndex(2); 2]]),
    );
    for slot in 100..=104 {
        tracker.on_head(Slot(slot), root('a', slot)).await;
    }
    let questions = asked(&tracker).into_iter().filter(|question| question.starts_with("committees"));
    assert_eq!(questions.collect::<Vec<_>>(), ["committees 101"]);
    assert_eq!(included(&ledger, 101), Some(102));
}

#[tokio::test]
async fn accounts_are_closed_after_an_epoch_and_written() {
    let ledger = ledger(100..=110);
    let mut blocks = chain(112);
    blocks[5].attestations.clear();
    let mut tracker = tracker(&ledger, blocks, None);
    ledger.update_slot_records(Slot(90), |_, _| true);
    for slot in 100..=112 {
        tracker.on_head(Slot(slot), root('a', slot)).await;
    }
    let to_write = tracker.on_slot(Slot(112));
    assert_eq!(to_write.first(), Some(&(Slot(100), COMMITTEE)));
    assert_eq!(to_write.last(), Some(&(Slot(110), COMMITTEE)), "what may still change waits");
    let _ = ledger.records_to_persist(Slot(100), COMMITTEE);
    assert_eq!(tracker.on_slot(Slot(112)).first(), Some(&(Slot(101), COMMITTEE)), "written");
    assert_eq!(warnings(&ledger, 104), "", "slot 104 is not an epoch old");
    tracker.on_slot(Slot(115));
    assert_eq!((warnings(&ledger, 104).as_str(), included(&ledger, 103)), ("not_included", Some(104)));
    assert_eq!(ledger.recent_inclusion()[0].missed, 1);
    let figures = ledger.duty_metrics();
    let role = journal::DutyRole::Attester;
    assert_eq!(figures.warned, [((role, "not_included".to_owned()), 1)].into());
    assert_eq!(
        figures.included,
        [(role, 3)].into(),
        "slots 102, 103 and 105: what was before the first look is not closed"
    );
}

/// A late attestation finds its committees although those of many newer slots were fetched before.
#[tokio::test]
async fn the_committees_of_an_old_slot_stay_while_it_is_judged() {
    let ledger = ledger(101..=110);
    let mut blocks: Vec<_> =
        (103..=111).map(|slot| with_attestation(block('a', slot, root('a', slot - 1)), &[0, 1])).collect();
    blocks[8].attestations[0].data = AttestationData { slot: Slot(101), ..blocks[8].attestations[0].data };
    let other = vec![ValidatorIndex(1), ValidatorIndex(2)];
    let mut tracker = tracker(&ledger, blocks, Some(vec![vec![ValidatorIndex(0), VALIDATOR], other]));
    for slot in 103..=110 {
        tracker.on_head(Slot(slot), root('a', slot)).await;
        assert_eq!(included(&ledger, slot - 1), Some(slot));
    }
    asked(&tracker);
    tracker.on_head(Slot(111), root('a', 111)).await;
    assert_eq!(asked(&tracker), ["block 111", "committees 101"]);
    assert_eq!(included(&ledger, 101), Some(111));
}

#[test]
fn accounts_are_closed_after_a_clock_that_was_ahead_is_corrected() {
    let ledger = ledger(100..=110);
    let mut tracker = tracker(&ledger, Vec::new(), None);
    for now in [9_000, 100, 115] {
        tracker.on_slot(Slot(now));
    }
    assert_eq!(warnings(&ledger, 104), "not_checked");
}

/// A ledger with a proposal in slot 102 that ended like this.
fn proposed(end: DutyEnd) -> Arc<Ledger> {
    let ledger = Arc::new(Ledger::default());
    ledger.schedule(Epoch(102 / EPOCH), COMMITTEE, &[duty(102, BeaconRole::Proposer)]);
    ledger.end_duty(Slot(102), VALIDATOR, BeaconRole::Proposer, end);
    ledger
}

/// Branch `a` passes over slot 102, and `b` has our block there.
fn two_branches() -> Vec<Block> {
    vec![
        block('a', 101, root('a', 100)),
        block('a', 103, root('a', 101)),
        block('a', 105, root('a', 103)),
        Block { proposer: VALIDATOR, ..block('b', 102, root('a', 101)) },
        block('b', 106, root('b', 102)),
        block('b', 107, root('b', 106)),
    ]
}

#[tokio::test]
async fn a_proposal_is_lost_two_blocks_later_and_back_with_its_branch() {
    let ledger = proposed(DutyEnd::Submitted);
    let mut tracker = tracker(&ledger, two_branches(), None);
    for (branch, slot, expected) in
        [('a', 101, ""), ('a', 103, ""), ('a', 105, "not_canonical"), ('b', 106, ""), ('b', 107, "")]
    {
        tracker.on_head(Slot(slot), root(branch, slot)).await;
        let to_write = tracker.on_slot(Slot(slot + 1));
        assert_eq!(warnings(&ledger, 102), expected, "after slot {slot}");
        assert!(expected.is_empty() || to_write == [(Slot(102), COMMITTEE)]);
    }
}

#[tokio::test]
async fn a_proposal_that_is_reorganised_away_is_lost_and_counted_once() {
    let ledger = proposed(DutyEnd::Submitted);
    let mut tracker = tracker(&ledger, two_branches(), None);
    for (branch, slot) in [('a', 101), ('b', 102), ('a', 105)] {
        tracker.on_head(Slot(slot), root(branch, slot)).await;
    }
    for now in 106..=120 {
        tracker.on_slot(Slot(now));
        assert_eq!(warnings(&ledger, 102), "not_canonical");
    }
    assert_eq!(ledger.duty_metrics().warned, [((DutyRole::Proposer, "not_canonical".to_owned()), 1)].into());
}

#[tokio::test]
async fn no_proposal_is_lost_that_failed_or_whose_slot_was_not_seen() {
    for (end, heads) in [
        (DutyEnd::Failed(duty::FailureReason::NotDecided), &[101, 103, 105][..]),
        (DutyEnd::Submitted, &[103, 105]),
    ] {
        let ledger = proposed(end);
        let mut tracker = tracker(&ledger, two_branches(), None);
        for slot in heads {
            tracker.on_head(Slot(*slot), root('a', *slot)).await;
        }
        tracker.on_slot(Slot(106));
        assert_eq!(warnings(&ledger, 102), "");
    }
}

/// What is reported of the block that [`signed`] makes, if it is unpaid.
const UNPAID: BlockFault =
    BlockFault { leader: OperatorId(3), flaw: Flaw::Unpaid, was_signed: true, fee_recipient: Some(STRANGER) };

/// Our block of branch `b`, which names an unknown fee recipient.
fn signed() -> BlockRecord {
    BlockRecord {
        root: Some(root('b', 102)),
        fee_recipient: Some(STRANGER),
        proposed_by: Some(UNPAID.leader),
        owed_to: vec![OWNER],
        ..BlockRecord::default()
    }
}

fn decide(ledger: &Ledger, block: BlockRecord) {
    ledger.update_record(Slot(102), (VALIDATOR, BeaconRole::Proposer), |record| {
        record.block = Some(block.into());
    });
}

fn faults(ledger: &Ledger) -> Vec<BlockFault> {
    ledger.slot_records(Slot(102)).unwrap().remove(0).block.unwrap_or_default().faults
}

/// A tracker that has just seen this block of ours, whose payload does that.
async fn has_seen(
    clock: Arc<SlotClock>,
    block: BlockRecord,
    paid: Option<Paid>,
) -> InclusionTracker<Arc<Shelf>> {
    let ledger = proposed(DutyEnd::Submitted);
    decide(&ledger, block);
    let mut tracker = InclusionTracker { clock, ..tracker(&ledger, two_branches(), None) };
    *tracker.blocks.paid.lock().unwrap() = paid;
    tracker.on_head(Slot(101), root('a', 101)).await;
    tracker.on_head(Slot(102), root('b', 102)).await;
    assert_eq!(included(&ledger, 102), Some(102));
    tracker
}

fn payloads_asked(tracker: &InclusionTracker<Arc<Shelf>>) -> usize {
    asked(tracker).iter().filter(|what| *what == "payout 102").count()
}

#[tokio::test]
async fn a_block_that_has_not_paid_names_its_leader_once() {
    let told = BlockFault { flaw: Flaw::FeeRecipient, ..UNPAID };
    let refused = BlockFault { leader: OperatorId(2), was_signed: false, ..told };
    for (block, paid, questions, expected) in [
        (signed(), Paid::No, 1, vec![UNPAID]),
        (signed(), Paid::Yes, 1, vec![]),
        (signed(), Paid::Perhaps, 1, vec![]),
        (BlockRecord { fee_recipient: Some(OWNER), ..signed() }, Paid::No, 0, vec![]),
        (BlockRecord { faults: vec![told], ..signed() }, Paid::No, 0, vec![told]),
        (BlockRecord { faults: vec![refused], ..signed() }, Paid::No, 1, vec![refused, UNPAID]),
        (BlockRecord { root: Some(root('x', 102)), ..signed() }, Paid::No, 0, vec![]),
        (BlockRecord::default(), Paid::No, 0, vec![]),
    ] {
        let mut tracker = has_seen(clock(), block.clone(), Some(paid)).await;
        assert_eq!(faults(&tracker.ledger), expected, "{block:?}, {paid:?}");
        tracker.recheck_payments().await;
        assert_eq!(payloads_asked(&tracker), questions);
        assert_eq!(tracker.on_slot(Slot(104)), [(Slot(102), COMMITTEE)]);
    }
}

#[tokio::test]
async fn from_gloas_on_a_bid_is_judged_by_whom_it_names_and_an_own_payload_is_read() {
    for (origin, named, questions, expected) in [
        (Some(Origin::Builder), Some(OWNER), 0, vec![]),
        (Some(Origin::Builder), Some(STRANGER), 0, vec![UNPAID]),
        (Some(Origin::Local), None, 1, vec![UNPAID]),
        (Some(Origin::Local), Some(OWNER), 1, vec![UNPAID]),
        (None, None, 0, vec![]),
    ] {
        let block = BlockRecord { origin, fee_recipient: named, ..signed() };
        let tracker = has_seen(clock_with(&[1, 2, 3, 4, 5, 6, 7]), block, Some(Paid::No)).await;
        assert_eq!((payloads_asked(&tracker), faults(&tracker.ledger)), (questions, expected), "{origin:?}");
    }
}

#[tokio::test]
async fn a_payload_that_comes_late_is_checked_before_the_inclusion_is_written() {
    let mut tracker = has_seen(clock(), signed(), None).await;
    tracker.recheck_payments().await;
    assert!(tracker.on_slot(Slot(104)).is_empty() && faults(&tracker.ledger).is_empty());
    *tracker.blocks.paid.lock().unwrap() = Some(Paid::No);
    tracker.recheck_payments().await;
    assert_eq!(
        (tracker.on_slot(Slot(105)), faults(&tracker.ledger)),
        (vec![(Slot(102), COMMITTEE)], vec![UNPAID])
    );
}

#[tokio::test]
async fn a_payload_that_never_comes_or_leaves_the_chain_is_given_up_without_an_alarm() {
    for (head, questions) in [(('b', 106), payments::MAX_ATTEMPTS), (('a', 105), 1)] {
        let mut tracker = has_seen(clock(), signed(), None).await;
        tracker.on_head(Slot(head.1), root(head.0, head.1)).await;
        for _ in 0..2 * payments::MAX_ATTEMPTS {
            tracker.recheck_payments().await;
        }
        assert_eq!(payloads_asked(&tracker), usize::try_from(questions).unwrap());
        assert_eq!(
            (tracker.on_slot(Slot(107)), faults(&tracker.ledger)),
            (vec![(Slot(102), COMMITTEE)], vec![])
        );
    }
}

#[tokio::test]
async fn a_block_that_is_seen_before_its_decision_is_checked_after_it() {
    let ledger = Arc::new(Ledger::default());
    ledger.schedule(Epoch(102 / EPOCH), COMMITTEE, &[duty(102, BeaconRole::Proposer)]);
    let mut tracker = tracker(&ledger, two_branches(), None);
    *tracker.blocks.paid.lock().unwrap() = Some(Paid::No);
    tracker.on_head(Slot(102), root('b', 102)).await;
    decide(&ledger, signed());
    tracker.recheck_payments().await;
    assert_eq!(faults(&ledger), [UNPAID]);
}
