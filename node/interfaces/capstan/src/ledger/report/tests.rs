//! The words, as an operator reads them.

use journal::{Party, RoundHeard, RoundSpan, Wait, Waited};
use types::{BeaconRole, Root, Round};

use super::super::samples::{failed, proposed, scheduled, submitted, times};
use super::*;

fn told(records: Vec<DutyRecord>) -> String {
    Report::new(Slot(40), "the node at http://127.0.0.1:16000".to_owned(), records).to_string()
}

#[test]
fn two_operators_down_and_a_duty_that_failed() {
    let records = vec![submitted(6), failed(proposed(7), FailureReason::NotDecided)];
    let expected = "\
slot 40 (epoch 5), from the node at http://127.0.0.1:16000: 2 duties, 1 submitted and 1 failed

attestation of validator 7 (operators 1, 2, 3 and 4; this node is operator 2): FAILED, not_decided, where the committee agrees on one value
  There was a proposal, but too few operators agreed on it before the duty expired.
  who was missing
    operators 3 and 4 were not heard at all
  what this node did
      0.800 s  started, on the head event
      0.820 s  received duty data from its beacon node
      0.850 s  accepted the proposal of operator 1 (round 1)
      0.853 s  sent its prepare
  what to do
    Contact the operators listed as missing or late. If this node is listed, `capstan duty` shows what it waited for.

attestation of validator 6 (operators 1, 2, 3 and 4; this node is operator 2): submitted: sent 0.945 s into the slot, accepted at 0.960 s
  Not seen in a block so far; the node checks blocks for one epoch, while it is running.
  what this node did
      0.800 s  started, on the head event
      0.820 s  received duty data from its beacon node
      0.850 s  accepted the proposal of operator 1 (round 1)
      0.853 s  sent its prepare
      0.856 s  had a quorum of prepares
      0.872 s  sent its commit
      0.900 s  saw the committee decide in round 1
      0.915 s  sent its partial signature
      0.940 s  had a quorum of partial signatures
      0.945 s  submitted the signed object to its beacon nodes
      0.960 s  had the submission accepted
";
    assert_eq!(told(records), expected);
}

#[test]
fn validators_whose_duties_went_the_same_way_are_told_of_together() {
    let text = told(vec![submitted(6), submitted(9), submitted(12)]);
    assert!(text.contains("\nattestation of validators 6, 9 and 12 (operators"), "{text}");
    assert_eq!(text.matches("attestation of").count(), 1, "{text}");
    let mut other = submitted(9);
    other.bad_partial_signatures = vec![OperatorId(3)];
    let text = told(vec![submitted(6), other]);
    assert_eq!(text.matches("attestation of").count(), 2, "{text}");
    assert!(text.contains("who was wrong\n    operator 3: invalid partial signatures"), "{text}");
}

#[test]
fn a_late_operator_is_named_with_how_late_and_against_what() {
    let mut record = failed(proposed(7), FailureReason::NotDecided);
    record.heard.prepares = times(&[(1, 851), (2, 853), (3, 1_600)]);
    let text = told(vec![record]);
    let line = "operator 3: its prepare came at 1.600 s, 0.747 s after the others, and the committee waited for it, 0.100 s after the end of the round";
    assert!(text.contains(line), "{text}");
    assert!(text.contains("operator 4 was not heard at all"), "{text}");
}

/// A duty to which this node's prepare came a second late, and for which every party was quick.
fn own_late() -> DutyRecord {
    let (mut record, quick) = (submitted(7), Some(7_000));
    record.heard.prepares = times(&[(1, 851), (2, 1_910), (3, 856), (4, 860)]);
    record.waits = Waited { beacon_node: quick, remote_signer: quick, disk: quick, etcd: quick, cpu: quick };
    record
}

fn verdict(record: DutyRecord) -> String {
    let text = told(vec![record]);
    text.split_once("  what to do\n").map(|(_, lines)| lines.trim().to_owned()).unwrap_or_default()
}

#[test]
fn the_one_slow_party_is_named_with_its_own_time_and_no_other() {
    let causes = [
        (Party::BeaconNode, "beacon node took 1.100 s"),
        (Party::RemoteSigner, "signer took 1.100 s"),
        (Party::Disk, "database took 1.100 s"),
        (Party::Etcd, "etcd took 1.100 s"),
        (Party::Cpu, "waited 1.100 s for the CPU"),
    ];
    for (party, words) in causes {
        let mut record = own_late();
        record.micros.data = Some(1_900_000);
        record.waits.note(Wait { party, micros: 1_100_000 });
        let said = verdict(record);
        assert!(said.starts_with("This node was late: ") && said.contains(words), "{said}");
        let named =
            ["beacon node", "signer", "disk", "etcd", "CPU"].iter().filter(|name| said.contains(**name));
        assert_eq!(named.count(), 1, "{said}");
    }
}

#[test]
fn lateness_that_no_measured_wait_explains_is_put_down_to_nobody() {
    let unknown = "This node was late: the cause is not known";
    // As an aggregate: it starts with its slot, and asks much later.
    let mut record = own_late();
    (record.micros.start, record.micros.data) = (Some(0), Some(1_900_000));
    assert!(verdict(record.clone()).starts_with(unknown));
    assert!(
        verdict(DutyRecord { waits: Waited::default(), ..record }).starts_with(unknown),
        "an older record"
    );

    let mut record = own_late();
    record.heard.prepares = times(&[(1, 1_480), (2, 1_520), (3, 1_490), (4, 1_495)]);
    assert!(
        verdict(record).starts_with(unknown),
        "a usual wait is no cause of a message that was just too late"
    );

    let mut record = own_late();
    record.waits.beacon_node = Some(800_000);
    assert!(verdict(record.clone()).starts_with(unknown), "the answer was there when the others spoke");
    record.micros.start = Some(1_856_000);
    assert!(verdict(record).contains("it started 1.000 s after the others had sent theirs"));
}

#[test]
fn a_node_that_missed_its_part_hears_of_its_slow_signer_before_it_is_sent_to_others() {
    let mut record = failed(proposed(7), FailureReason::NotDecided);
    record.heard.prepares = times(&[(1, 851), (3, 853)]);
    record.waits.remote_signer = Some(2_000_000);
    assert!(verdict(record).starts_with("This node missed its part: its remote signer took 2.000 s"));
}

#[test]
fn every_round_is_told() {
    let mut record = submitted(7);
    (record.round, record.heard.round) = (Some(Round(2)), Some(Round(2)));
    record.heard.proposals = times(&[(2, 850)]);
    record
        .rounds
        .insert(Round(2), RoundSpan { leader: Some(OperatorId(2)), ..RoundSpan::new(840_000, 3_000_000) });
    let first = RoundHeard {
        proposals: times(&[(1, 810)]),
        prepares: times(&[(1, 811), (3, 812)]),
        ..Default::default()
    };
    record.heard.other_rounds.insert(Round(1), first);
    let text = told(vec![record]);
    let rounds = "  the rounds
    round 1, led by operator 1, from 0.800 s: proposal of operator 1; prepare of operators 1 and 3
    round 2, led by operator 2, from 0.840 s: proposal of operator 2; prepare of operators 1, 2, 3 and 4; commit of";
    assert!(text.contains(rounds), "{text}");
}

#[test]
fn a_node_that_hears_nobody_looks_at_itself_first() {
    let mut record = failed(proposed(7), FailureReason::NoProposal);
    record.heard.proposals.clear();
    record.heard.prepares.clear();
    record.heard.round_changes = times(&[(2, 1_500)]);
    let text = told(vec![record]);
    assert!(text.contains("operators 1, 3 and 4 were not heard at all"), "{text}");
    assert!(text.contains("what to do\n    No other operator was heard"), "{text}");
}

#[test]
fn a_registration_that_nobody_joined_blames_no_block_and_no_outage() {
    let mut record = failed(proposed(7), FailureReason::PreSignaturesMissing);
    record.role = DutyRole::ValidatorRegistration;
    record.heard = journal::Heard::default();
    let text = told(vec![record]);
    assert!(
        text.contains("they took no part") && !text.contains("RANDAO") && !text.contains("down"),
        "{text}"
    );
}

#[test]
fn what_the_beacon_node_said_is_told_where_it_is_the_cause() {
    let mut record = failed(submitted(7), FailureReason::SubmissionRefused);
    record.note_answer("ATTESTATION_ERROR_ATTESTER_NOT_IN_COMMITTEE");
    let text = told(vec![record.clone()]);
    assert!(text.contains("A beacon node said: ATTESTATION_ERROR_ATTESTER_NOT_IN_COMMITTEE\n"), "{text}");
    let text = told(vec![failed(record, FailureReason::NotDecided)]);
    assert!(!text.contains("A beacon node said"), "{text}");
}

#[test]
fn what_the_chain_made_of_it_is_told() {
    let mut record = submitted(7);
    record.included = Some(journal::Inclusion {
        slot: Slot(42),
        block_root: Root::repeat_byte(1),
        head: Some(false),
        target: Some(true),
        source: Some(true),
    });
    record.micros.included = Some(6_300_000);
    record.warnings = vec!["included_late".to_owned(), "wrong_head".to_owned(), "from_the_future".to_owned()];
    let text = told(vec![record]);
    assert!(
        text.contains(
            "Included in the block at slot 42, 2 slots later; head WRONG, target right, source right."
        ),
        "{text}"
    );
    assert!(
        text.contains("included_late: The attestation was included, but") && text.contains("wrong_head: "),
        "{text}"
    );
    assert!(text.contains("6.300 s  saw the duty included in a block"), "{text}");
}

#[test]
fn duties_without_work_and_old_records_are_told_briefly() {
    let mut idle = scheduled(7, BeaconRole::Aggregator);
    idle.outcome = Outcome::NotSelected;
    let text = told(vec![idle]);
    assert!(
        text.ends_with("not selected\n  Nothing to do: the validator was not selected to aggregate.\n"),
        "{text}"
    );
    let mut old = failed(scheduled(7, BeaconRole::Attester), FailureReason::NeverStarted);
    old.operators.clear();
    old.own_operator = None;
    let text = told(vec![old]);
    assert!(
        text.contains(
            "attestation of validator 7: FAILED, never_started, where the duty is planned and started"
        ),
        "{text}"
    );
    assert!(text.contains("nothing: the duty was not started") && !text.contains("disconnected"), "{text}");
}

#[test]
fn the_json_has_the_record_and_what_is_said_of_it() {
    let report = Report::new(Slot(40), "x".to_owned(), vec![failed(proposed(7), FailureReason::NotDecided)]);
    let value = serde_json::to_value(&report).unwrap();
    let duty = &value["duties"][0];
    assert_eq!((&duty["validator_index"], &duty["reason"]), (&7.into(), &"not_decided".into()));
    assert_eq!(duty["account"]["missing"][0]["operator"], 3);
    assert!(duty["account"]["missing"][0]["step"].is_null());
    assert_eq!(duty["advice"], FailureReason::NotDecided.advice());
    assert_eq!(duty["heard"]["prepares"]["2"], 853_000);
}

#[test]
fn a_wrong_block_names_its_leader_and_whom_it_pays() {
    let (owner, stranger) = (types::Address::repeat_byte(0xaa), types::Address::repeat_byte(0xbb));
    let faults = [(1, Flaw::Parent, false), (2, Flaw::FeeRecipient, false), (3, Flaw::Unpaid, true)].map(
        |(leader, flaw, was_signed)| BlockFault {
            leader: OperatorId(leader),
            flaw,
            was_signed,
            fee_recipient: Some(stranger),
        },
    );
    let block = journal::BlockRecord { faults: faults.into(), owed_to: vec![owner], ..Default::default() };
    let text =
        told(vec![DutyRecord { role: DutyRole::Proposer, block: Some(Box::new(block)), ..submitted(7) }]);
    let wrong = format!(
        "  who was wrong
    operator 1: its block does not build on the head of the chain; the committee did not sign it
    operator 2: its block pays {stranger:#x}, not the owner's fee recipient {owner:#x}; the committee did not sign it
    operator 3: its block gave its fees to {stranger:#x}, and has no payment to the owner's fee recipient {owner:#x}; the committee signed it
"
    );
    for words in
        [&wrong, "Ask operator 1 to check", "This node proposed the wrong block", "Ask operator 3 to check"]
    {
        assert!(text.contains(words), "{text}");
    }
}

#[test]
fn a_block_tells_what_became_of_its_payload() {
    use journal::{BlockRecord, PayloadCause, PayloadLoss, PayloadState};

    let loss = PayloadLoss { cause: PayloadCause::OfLeader, leader: Some(OperatorId(3)) };
    for (state, words) in [
        (PayloadState::Awaited, "is not known yet"),
        (PayloadState::Included, "Its payload is on the chain too"),
        (PayloadState::Lost(loss), "PAYLOAD LOST, payload_of_leader: only the leader"),
        (PayloadState::Lost(loss), "that was operator 3"),
    ] {
        let block = Some(Box::new(BlockRecord { payload: Some(state), ..BlockRecord::default() }));
        let text = told(vec![DutyRecord { role: DutyRole::Proposer, block, ..submitted(7) }]);
        assert!(text.contains(words), "{text}");
    }
}
