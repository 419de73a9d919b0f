//! Validator 1 in epoch 10 or later, on the calendar of the roster's tests.

use beacon::BlockHeader;
use journal::{DutyRecord, DutyRole, Outcome};
use types::{BeaconRole, CommitteeId, Epoch, PublicKeyBytes, SsvFork, ValidatorDuty};

use super::*;
use crate::findings::AttestationPay;
use crate::roster::History;
use crate::roster::tests::{history, liquidated, removed, subject};

const ONE: ValidatorIndex = ValidatorIndex(1);
const OURS: [u64; 4] = [1, 2, 3, 4];

fn findings(earned: i64) -> Findings {
    let blocks = BlockFindings {
        last: Root::ZERO,
        own: [ONE].into(),
        sync: BTreeMap::new(),
        not_in_sync: Figure::Known(()),
        proposed: Vec::new(),
        missed: Vec::new(),
        missed_unknown: None,
    };
    Findings {
        closing: Root::ZERO,
        votes: [(ONE, Figure::Known(AttestationPay { earned, ideal: Some(4) }))].into(),
        blocks,
        payloads: BTreeMap::new(),
    }
}

fn ledger(epoch: u64) -> Ledger {
    Ledger::of(Slot(epoch * 8)..Slot(epoch * 8 + 8))
}

fn subjects(history: &History, epoch: u64) -> BTreeMap<ValidatorIndex, CountedValidator> {
    [(ONE, subject(history, epoch, None).unwrap())].into()
}

/// The causes of a missed attestation, and how many operators share its loss.
fn causes(history: &History, epoch: u64, ledger: &Ledger) -> (Vec<(String, i64)>, usize) {
    let estimates =
        EpochRecord::of(&subjects(history, epoch), &findings(-3), ledger).entries.remove(0).estimates;
    (estimates.lost_by_cause.into_iter().collect(), estimates.lost_by_operator.len())
}

fn lost(cause: &str, operators: usize) -> (Vec<(String, i64)>, usize) {
    (vec![(cause.to_owned(), 7)], operators)
}

#[test]
fn a_loss_without_a_record_is_named_by_what_became_of_the_validator() {
    let present = history(Vec::new(), Some((OURS, false)));
    assert_eq!(causes(&present, 10, &ledger(10)), lost("no_record", 0));
    let mut waiting = ledger(10);
    waiting.add_waiting(Slot(81), &[(ONE, DutyRole::Attester)]);
    assert_eq!(causes(&present, 10, &waiting), lost("share_waiting", 0));
    assert_eq!(causes(&history(Vec::new(), Some((OURS, true))), 10, &ledger(10)), lost("liquidated", 0));
    assert_eq!(causes(&history(vec![(83, removed(OURS))], None), 11, &ledger(11)), lost("removed", 0));
}

#[test]
fn operators_that_stop_at_a_liquidation_are_not_blamed() {
    let history = history(vec![(83, liquidated())], Some((OURS, true)));
    let failed_in = |slot| {
        let duty =
            ValidatorDuty::without_committee(BeaconRole::Attester, PublicKeyBytes([7; 48]), ONE, Slot(slot));
        let mut record = DutyRecord::open(Epoch(10), CommitteeId([2; 32]), &duty).unwrap();
        (record.operators, record.own_operator) = (OURS.map(OperatorId).to_vec(), Some(OperatorId(1)));
        record.heard.prepares = [1, 2].map(|id| (OperatorId(id), 5)).into();
        (record.outcome, record.reason) = (Outcome::Failed, Some("not_decided".to_owned()));
        let mut ledger = ledger(10);
        ledger.add_records(&[record], SsvFork::Alan);
        causes(&history, 10, &ledger)
    };
    assert_eq!([83, 84].map(failed_in), [lost("not_decided", 2), lost("liquidated", 0)]);
}

#[test]
fn what_a_removed_validator_earns_elsewhere_is_not_counted() {
    let gone = history(vec![(83, removed(OURS))], None);
    let rows = |(epoch, earned)| {
        EpochRecord::of(&subjects(&gone, epoch), &findings(earned), &ledger(epoch)).entries.len()
    };
    assert_eq!([(10, 4), (11, -3), (12, 4)].map(rows), [1, 1, 0]);
}

#[test]
fn what_this_node_did_before_it_learnt_of_a_removal_is_counted() {
    let (subjects, mut findings) = (subjects(&history(vec![(79, removed(OURS))], None), 10), findings(4));
    let header = BlockHeader {
        root: Root::ZERO,
        slot: Slot(81),
        parent: Root::ZERO,
        state: Root::ZERO,
        proposer: ONE,
    };
    findings.blocks.proposed =
        vec![ProposedBlock { header, reward: Figure::Known(100), has_bid: false, payment: None }];
    let earned = |role, slot| {
        let duty = ValidatorDuty::without_committee(role, PublicKeyBytes([7; 48]), ONE, Slot(slot));
        let mut ledger = ledger(10);
        ledger.add_records(
            &[DutyRecord::open(Epoch(slot / 8), CommitteeId([2; 32]), &duty).unwrap()],
            SsvFork::Alan,
        );
        Some(EpochRecord::of(&subjects, &findings, &ledger).entries.first()?.sums().gwei?.earned)
    };
    assert_eq!([earned(BeaconRole::Proposer, 81), earned(BeaconRole::Attester, 82)], [Some(104); 2]);
    assert_eq!(earned(BeaconRole::Attester, 79), None, "a duty of the epoch before");
}

#[test]
fn a_missing_payment_spoils_nothing_else_and_is_entered_later() {
    let (subjects, mut findings) = (subjects(&history(Vec::new(), Some((OURS, false))), 10), findings(4));
    let block = |slot: u8| {
        let (root, parent, state) = (Root::repeat_byte(slot), Root::ZERO, Root::ZERO);
        let header = BlockHeader { root, slot: Slot(slot.into()), parent, state, proposer: ONE };
        ProposedBlock { header, reward: Figure::Known(100), has_bid: false, payment: None }
    };
    findings.blocks.proposed = vec![block(81), block(82)];
    let mut account = EpochRecord::of(&subjects, &findings, &ledger(10));
    let owed = |owner, _| Owed::new(vec![owner], true);
    claims(&subjects, &findings.blocks, &ledger(10), owed)
        .into_iter()
        .for_each(|claim| account.add_claim(claim));
    let arrived = |wei| Ok(Received { wei, account: Address::repeat_byte(9) });

    account.record_payment(Root::repeat_byte(81), &Err("down".to_owned()));
    account.record_payment(Root::repeat_byte(82), &arrived(Figure::Known(5)));
    let entry = &account.entries[0];
    assert_eq!((&entry.received, &entry.blocks), (&Figure::Unknown("down".to_owned()), &Figure::Known(200)));
    assert_eq!((entry.block_rows[1].received_wei, account.claims.len()), (Some(Wei(5)), 1));
    let paid_to: Vec<_> = entry.block_rows.iter().map(|row| row.paid_to.clone().unwrap()).collect();
    assert_eq!(paid_to, ["01", "09"].map(|byte| format!("0x{}", byte.repeat(20))));

    account.record_payment(Root::repeat_byte(81), &arrived(Figure::Unchecked(2)));
    assert_eq!((&account.entries[0].received, account.claims.len()), (&Figure::Unchecked(7), 0));
}
