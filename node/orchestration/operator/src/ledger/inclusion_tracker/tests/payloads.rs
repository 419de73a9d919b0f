//! Gloas blocks of ours, with and without their payloads. This node is operator 1.

use beacon::Bid;
use duty::FailureReason;
use journal::{PayloadCause, PayloadLoss, PayloadState};
use types::Round;

use super::*;
use crate::ledger::recent_inclusion::RoleInclusion;

type Tracker = InclusionTracker<Arc<Shelf>>;

/// A self-built block of our validator. A payload's hash is the root of its block.
fn gloas(branch: char, slot: u64, parent: Root, builds_on: Root) -> Block {
    let bid = Bid { block_hash: root(branch, slot), parent_block_hash: builds_on, is_self_built: true };
    Block { proposer: VALIDATOR, bid: Some(bid), ..block(branch, slot, parent) }
}

/// Slot 102 has the first Gloas block. Branch `a` has its payload. Branch `b` does not, and neither does `c`,
/// after empty slots. Branch `d` lacks the block.
fn branches() -> Vec<Block> {
    let before = root('a', 101);
    let ours = root('a', 102);
    let mut blocks = vec![block('a', 101, root('a', 100)), gloas('a', 102, before, before)];
    for (branch, first, parent, builds_on) in [
        ('a', 103, ours, ours),
        ('b', 103, ours, before),
        ('c', 105, ours, before),
        ('d', 103, before, before),
    ] {
        blocks.push(gloas(branch, first, parent, builds_on));
        let whole = |slot| gloas(branch, slot, root(branch, slot - 1), root(branch, slot - 1));
        blocks.extend((first + 1..140).map(whole));
    }
    blocks
}

fn propose(ledger: &Ledger, slot: u64, leader: u64, end: DutyEnd) {
    ledger.schedule(Epoch(slot / EPOCH), COMMITTEE, &[duty(slot, BeaconRole::Proposer)]);
    ledger.update_record(Slot(slot), (VALIDATOR, BeaconRole::Proposer), |record| {
        record.own_operator = Some(OperatorId(1));
        record.block.get_or_insert_default().proposed_by = Some(OperatorId(leader));
    });
    ledger.end_duty(Slot(slot), VALIDATOR, BeaconRole::Proposer, end);
}

fn tracker_of(blocks: Vec<Block>) -> Tracker {
    let clock = clock_with(&[1, 2, 3, 4, 5, 6, 7]);
    InclusionTracker { clock, ..tracker(&Arc::default(), blocks, None) }
}

/// Operator 2 has led a proposal in slot 102, and its block is the head.
async fn led_by_another() -> Tracker {
    let mut tracker = tracker_of(branches());
    propose(&tracker.ledger, 102, 2, DutyEnd::Submitted);
    follow(&mut tracker, 'a', 101..=102).await;
    tracker
}

/// Each of these blocks becomes the head, and the next slot begins. Returns what is to be written then.
async fn follow(tracker: &mut Tracker, branch: char, slots: RangeInclusive<u64>) -> Vec<(Slot, CommitteeId)> {
    let mut to_write = Vec::new();
    for slot in slots {
        tracker.on_head(Slot(slot), root(branch, slot)).await;
        to_write = tracker.begin_slot(Slot(slot + 1)).await;
    }
    to_write
}

fn record(tracker: &Tracker, slot: u64) -> DutyRecord {
    tracker.ledger.slot_records(Slot(slot)).unwrap().remove(0)
}

fn verdict(tracker: &Tracker, slot: u64) -> (Option<PayloadState>, String) {
    (record(tracker, slot).payload(), warnings(&tracker.ledger, slot))
}

fn lost(cause: PayloadCause, leader: Option<u64>) -> (Option<PayloadState>, String) {
    let loss = PayloadLoss { cause, leader: leader.map(OperatorId) };
    (Some(PayloadState::Lost(loss)), "payload_not_included".to_owned())
}

fn lost_by_another() -> (Option<PayloadState>, String) {
    lost(PayloadCause::OfLeader, Some(2))
}

fn plainly(state: PayloadState) -> (Option<PayloadState>, String) {
    (Some(state), String::new())
}

fn cause(tracker: &Tracker) -> Option<health::Reason> {
    tracker.ledger.recent_inclusion().iter().find_map(RoleInclusion::payload_reason)
}

#[tokio::test]
async fn a_payload_that_the_next_block_builds_on_is_included_without_a_further_request() {
    let mut tracker = led_by_another().await;
    assert_eq!(verdict(&tracker, 102), plainly(PayloadState::Awaited));
    follow(&mut tracker, 'a', 103..=104).await;
    assert_eq!(asked(&tracker), ["block 101", "block 102", "block 103", "block 104"]);
    assert_eq!((verdict(&tracker, 102), cause(&tracker)), (plainly(PayloadState::Included), None));
}

#[tokio::test]
async fn a_payload_is_lost_two_blocks_later_also_after_empty_slots_and_is_a_cause_for_a_while() {
    for (branch, next) in [('b', 103), ('c', 105)] {
        let mut tracker = led_by_another().await;
        follow(&mut tracker, branch, next..=next).await;
        assert_eq!((record(&tracker, 102).payload(), cause(&tracker)), (Some(PayloadState::Awaited), None));
        let _written = tracker.ledger.records_to_persist(Slot(102), COMMITTEE);
        assert_eq!(follow(&mut tracker, branch, next + 1..=next + 1).await, [(Slot(102), COMMITTEE)]);
        assert_eq!(verdict(&tracker, 102), lost_by_another());
        let cause_now = cause(&tracker).unwrap();
        assert_eq!(cause_now.operators(), [OperatorId(2)]);
        assert!(
            cause_now.to_string().contains("1 of the last 1, of validator 7; in slot 102"),
            "{cause_now}"
        );
        follow(&mut tracker, branch, next + 2..=130).await;
        assert_eq!((verdict(&tracker, 102), cause(&tracker)), (lost_by_another(), None));
        let counted = [((DutyRole::Proposer, "payload_not_included".to_owned()), 1)];
        assert_eq!(tracker.ledger.duty_metrics().warned, counted.into());
    }
}

#[tokio::test]
async fn the_leader_tells_why_its_own_payload_is_lost_and_a_builders_is_nobodys_fault() {
    for (end, is_self_built, expected) in [
        (DutyEnd::Submitted, true, lost(PayloadCause::PassedOver, Some(1))),
        (DutyEnd::Failed(FailureReason::SubmissionRefused), true, lost(PayloadCause::Refused, Some(1))),
        (
            DutyEnd::Failed(FailureReason::SubmissionUnanswered),
            true,
            lost(PayloadCause::Unconfirmed, Some(1)),
        ),
        (
            DutyEnd::Failed(FailureReason::PartialSignaturesMissing),
            true,
            lost(PayloadCause::NotSigned, Some(1)),
        ),
        (
            DutyEnd::Failed(FailureReason::PartialSignaturesInvalid),
            true,
            lost(PayloadCause::NotSigned, Some(1)),
        ),
        (DutyEnd::Submitted, false, lost(PayloadCause::Withheld, None)),
    ] {
        let mut blocks = branches();
        blocks[1].bid.as_mut().unwrap().is_self_built = is_self_built;
        let mut tracker = tracker_of(blocks);
        propose(&tracker.ledger, 102, 1, end);
        follow(&mut tracker, 'a', 101..=102).await;
        follow(&mut tracker, 'b', 103..=104).await;
        assert_eq!(verdict(&tracker, 102), expected);
        assert_eq!(cause(&tracker).unwrap().operators(), []);
    }
}

#[tokio::test]
async fn an_observer_names_the_leader_only_of_a_first_round() {
    for (round, leader) in [(1, Some(3)), (2, None)] {
        let mut tracker = led_by_another().await;
        tracker.ledger.update_record(Slot(102), (VALIDATOR, BeaconRole::Proposer), |record| {
            record.own_operator = None;
            record.block = None;
            record.micros.decided = Some(1);
            record.round = Some(Round(round));
            record.leader = Some(OperatorId(3));
        });
        follow(&mut tracker, 'b', 103..=104).await;
        assert_eq!(verdict(&tracker, 102), lost(PayloadCause::OfLeader, leader));
    }
}

#[tokio::test]
async fn each_of_two_adjacent_blocks_has_its_own_verdict() {
    let mut tracker = led_by_another().await;
    propose(&tracker.ledger, 103, 3, DutyEnd::Submitted);
    follow(&mut tracker, 'b', 103..=104).await;
    assert_eq!(verdict(&tracker, 102), lost_by_another());
    assert_eq!(verdict(&tracker, 103), plainly(PayloadState::Included));
}

#[tokio::test]
async fn a_reorg_changes_the_verdict_either_way() {
    let mut tracker = led_by_another().await;
    for (branch, slot, expected) in [
        ('b', 103, plainly(PayloadState::Awaited)),
        ('a', 104, plainly(PayloadState::Included)),
        ('b', 104, lost_by_another()),
        ('c', 105, lost_by_another()),
        ('a', 106, plainly(PayloadState::Included)),
        ('b', 107, lost_by_another()),
        ('d', 108, (None, "not_canonical".to_owned())),
        ('b', 109, lost_by_another()),
    ] {
        follow(&mut tracker, branch, slot..=slot).await;
        assert_eq!(verdict(&tracker, 102), expected, "at {branch} {slot}");
        assert_eq!(cause(&tracker).is_some(), expected == lost_by_another());
    }
}

#[tokio::test]
async fn a_next_block_that_cannot_be_read_is_neither_a_success_nor_a_loss_until_it_can() {
    for (branch, expected) in [('a', plainly(PayloadState::Included)), ('b', lost_by_another())] {
        let mut tracker = led_by_another().await;
        *tracker.blocks.unreadable.lock().unwrap() = Some(root(branch, 103));
        follow(&mut tracker, branch, 103..=114).await;
        assert_eq!(verdict(&tracker, 102), (Some(PayloadState::Awaited), "not_checked".to_owned()));
        let blocks = tracker.ledger.recent_inclusion()[0].clone();
        assert_eq!((blocks.included, blocks.unchecked, cause(&tracker)), (0, 1, None));
        *tracker.blocks.unreadable.lock().unwrap() = None;
        follow(&mut tracker, branch, 115..=115).await;
        assert_eq!(verdict(&tracker, 102), expected);
    }
}

#[tokio::test]
async fn a_proposal_from_before_a_restart_is_judged() {
    let awaited = record(&led_by_another().await, 102);
    let mut unseen = DutyRecord { included: None, ..awaited.clone() };
    unseen.block.as_mut().unwrap().payload = None;
    for stored in [awaited, unseen] {
        let dir = tempfile::tempdir().unwrap();
        let log = DutyLog::open(dir.path()).unwrap();
        log.write([&stored]).unwrap();
        for (branch, expected) in [
            ('a', plainly(PayloadState::Included)),
            ('b', lost_by_another()),
            ('d', (None, "not_canonical".to_owned())),
        ] {
            let mut tracker = tracker_of(branches());
            tracker.restore_proposals(log.clone(), Slot(130)).await;
            tracker.begin_slot(Slot(130)).await;
            assert_eq!(warnings(&tracker.ledger, 102), "", "before the first head");
            assert_eq!(follow(&mut tracker, branch, 130..=131).await, [(Slot(102), COMMITTEE)]);
            assert_eq!(verdict(&tracker, 102), expected);
            assert_eq!(tracker.ledger.duty_counts(), crate::DutyCounts::default());
        }
    }
}

#[tokio::test]
async fn the_payment_of_a_lost_payload_is_checked_only_if_a_reorg_brings_it_back() {
    let mut tracker = tracker_of(branches());
    propose(&tracker.ledger, 102, 3, DutyEnd::Submitted);
    decide(
        &tracker.ledger,
        BlockRecord { root: Some(root('a', 102)), origin: Some(Origin::Local), ..signed() },
    );
    follow(&mut tracker, 'a', 101..=102).await;
    assert_eq!(follow(&mut tracker, 'b', 103..=104).await, [(Slot(102), COMMITTEE)]);
    asked(&tracker);
    *tracker.blocks.paid.lock().unwrap() = Some(Paid::No);
    follow(&mut tracker, 'b', 105..=106).await;
    assert_eq!(payloads_asked(&tracker), 0);
    follow(&mut tracker, 'a', 107..=107).await;
    assert_eq!(faults(&tracker.ledger), [UNPAID]);
}
