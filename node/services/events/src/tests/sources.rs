//! Duties and changes of state.

use health::committee::{Committee, Committees, Evidence};
use journal::{BlockFault, BlockRecord, DutyLog, DutyRecord, Flaw, Outcome};
use registry::{Finalized, ValidatorSet};
use serde_json::json;
use types::{Address, CommitteeId, Epoch, OperatorId, PublicKeyBytes, Slot};

use super::contract::activity;
use super::*;
use crate::sources::{ClusterRunway, DutyEvents, OwnValidator, ScheduledFork, ValidatorState, Verdict};

const COMMITTEE: CommitteeId = CommitteeId([3; 32]);

fn record(slot: u64, role: &str, outcome: &str) -> DutyRecord {
    let record = json!({
        "slot": slot, "epoch": slot / 32, "role": role, "outcome": outcome, "validator_index": 7, "public_key": PublicKeyBytes([2; 48]),
        "committee_id": COMMITTEE, "committee_index": 0, "micros": {}, "operators": [1, 2, 3, 4], "own_operator": 1,
    });
    serde_json::from_str(&record.to_string()).unwrap()
}

fn duty_log(journal: &Journal) -> DutyLog {
    let (_, sets) = tokio::sync::watch::channel(Arc::new(ValidatorSet::empty()));
    let events = DutyEvents {
        log: journal.log.clone(),
        sets,
        harmless: Some(types::failure::FailureReason::NeverStarted),
    };
    DutyLog::new(Arc::clone(&journal.db)).committed_by(Arc::new(events))
}

fn final_kinds(journal: &Journal) -> Vec<String> {
    let events = journal.matching(&FilterText { final_only: true, ..FilterText::default() });
    events.into_iter().map(|event| event.kind).collect()
}

#[test]
fn the_finalized_chain_decides_about_a_proposal_after_a_restart() {
    let finalized = Finalized { block: 9, time: u64::MAX };
    for (warnings, verdict, expected) in [
        (vec![], Verdict::Canonical, vec!["proposal.made"]),
        (vec![], Verdict::Orphaned, vec!["duty.missed", "proposal.missed"]),
        (vec![], Verdict::Unknown, vec!["proposal.made", "log.gap"]),
        (vec!["not_canonical".into()], Verdict::Orphaned, vec!["duty.missed", "proposal.missed"]),
        (
            vec!["not_canonical".into()],
            Verdict::Canonical,
            vec!["proposal.made", "event.reverted", "event.reverted"],
        ),
    ] {
        let (journal, block) =
            (Journal::new(), DutyRecord { warnings, ..record(5, "proposer", "submitted") });
        duty_log(&journal).write([&block]).unwrap();
        let journal = journal.restarted();
        journal.log.report_finality(finalized, &[]).unwrap();
        assert!(final_kinds(&journal).is_empty());
        let open = journal.log.open_proposals(finalized).unwrap().remove(0);
        let lost = journal.log.report_finality(finalized, &[(open, verdict)]).unwrap();
        assert_eq!(lost.len(), usize::from(verdict == Verdict::Orphaned && block.warnings.is_empty()));
        duty_log(&journal).write([&block]).unwrap();
        assert_eq!(final_kinds(&journal), expected);
        assert!(journal.log.open_proposals(finalized).unwrap().is_empty());
    }
}

#[test]
fn a_proposal_tells_its_value_and_recipient_where_they_are_known() {
    let journal = Journal::new();
    let block = BlockRecord {
        fee_recipient: Some(types::Address::repeat_byte(0xab)),
        origin: Some(journal::Origin::Builder),
        value_wei: Some(journal::Wei(10_u128.pow(20))),
        ..Default::default()
    };
    let known = DutyRecord { block: Some(Box::new(block)), ..record(5, "proposer", "submitted") };
    duty_log(&journal).write(&[known, record(6, "proposer", "submitted")]).unwrap();
    let told = |event| {
        let event = serde_json::to_value(event).unwrap();
        serde_json::json!(
            ["value_wei", "origin", "fee_recipient"].map(|name| event["data"].get(name).unwrap())
        )
    };
    let recipient = format!("0x{}", "ab".repeat(20));
    assert_eq!(
        journal.all().into_iter().map(told).collect::<Vec<_>>(),
        [
            serde_json::json!(["100000000000000000000", "builder", recipient]),
            serde_json::json!([null, null, null])
        ]
    );
}

#[test]
fn a_lost_payload_is_reported_once_and_follows_reorgs() {
    use journal::{PayloadCause, PayloadLoss, PayloadState};

    let journal = Journal::new();
    let lost = PayloadState::Lost(PayloadLoss { cause: PayloadCause::OfLeader, leader: Some(OperatorId(2)) });
    for state in [PayloadState::Awaited, lost, lost, PayloadState::Included, lost] {
        let block = BlockRecord { payload: Some(state), ..BlockRecord::default() };
        let record = DutyRecord { block: Some(Box::new(block)), ..record(5, "proposer", "submitted") };
        duty_log(&journal).write([&record]).unwrap();
    }
    assert_eq!(
        journal.kinds(),
        ["proposal.made", "proposal.payload_lost", "event.reverted", "event.restored"]
    );
    let events = journal.all();
    assert_eq!(json!([events[1].data["cause"], events[1].data["leader"]]), json!(["payload_of_leader", 2]));
    assert_eq!(super::schemas::schema_problem(&events), "");
    assert!(final_kinds(&journal).is_empty());
}

#[test]
fn each_fault_of_a_block_is_reported_once_with_its_leader() {
    let (owner, stranger) = (Address::repeat_byte(0xaa), Address::repeat_byte(0xbb));
    let faults = [
        (2, Flaw::Parent, false),
        (2, Flaw::FeeRecipient, false),
        (3, Flaw::Parent, true),
        (3, Flaw::Unpaid, true),
    ]
    .map(|(leader, flaw, was_signed)| BlockFault {
        leader: OperatorId(leader),
        flaw,
        was_signed,
        fee_recipient: Some(stranger),
    });
    let write = |journal: &Journal, outcome, known: usize| {
        let block =
            BlockRecord { faults: faults[..known].to_vec(), owed_to: vec![owner], ..BlockRecord::default() };
        let record = DutyRecord { block: Some(Box::new(block)), ..record(5, "proposer", outcome) };
        duty_log(journal).write([&record, &record]).unwrap();
    };
    let journal = Journal::new();
    write(&journal, "running", 2);
    assert_eq!(journal.kinds(), ["proposal.wrong"; 2]);
    let journal = journal.restarted();
    write(&journal, "submitted", 3);
    // The last one is found after the finalized chain has settled the proposal.
    let finalized = Finalized { block: 9, time: u64::MAX };
    let open = journal.log.open_proposals(finalized).unwrap().remove(0);
    journal.log.report_finality(finalized, &[(open, Verdict::Canonical)]).unwrap();
    write(&journal, "submitted", 4);
    let journal = journal.restarted();
    write(&journal, "submitted", 4);

    let wrong = journal.matching(&FilterText { types: "proposal.wrong".into(), ..FilterText::default() });
    let told = |event: &Event| json!(["leader", "flaw", "was_signed"].map(|name| &event.data[name]));
    assert_eq!(
        wrong.iter().map(told).collect::<Vec<_>>(),
        faults.map(|fault| json!([fault.leader, fault.flaw.name(), fault.was_signed]))
    );
    assert_eq!(wrong[3].data["fee_recipient"], format!("{stranger:#x}"));
    assert_eq!(wrong[3].data["owed_to"], format!("{owner:#x}"));
    assert_eq!(super::schemas::schema_problem(&wrong), "");
}

#[test]
fn a_registration_that_no_relay_took_is_no_missed_duty() {
    for (role, reason, events) in [
        ("validator_registration", "submission_refused", 0),
        ("validator_registration", "submission_unanswered", 0),
        ("validator_registration", "pre_signatures_disagree", 1),
        ("proposer_preferences", "submission_refused", 1),
        ("attester", "submission_refused", 1),
    ] {
        let journal = Journal::new();
        let failed = DutyRecord { reason: Some(reason.into()), ..record(5, role, "failed") };
        duty_log(&journal).write([&failed]).unwrap();
        assert_eq!(journal.kinds(), vec!["duty.missed"; events], "{role}: {reason}");
    }
}

#[test]
fn a_duty_and_its_event_are_one_commit() {
    let journal = Journal::new();
    let duties = duty_log(&journal);
    let (mut block, before) = (record(5, "proposer", "submitted"), journal.db.generation());
    duties
        .write(&[block.clone(), record(5, "attester", "submitted"), record(6, "attester", "running")])
        .unwrap();
    assert_eq!((journal.db.generation().0, journal.all().len()), (before.0 + 1, 1));
    duties.write([&block]).unwrap();
    duties
        .close_open(|left| (left.outcome, left.reason) = (Outcome::Failed, Some("node_stopped".into())))
        .unwrap();
    duties
        .write([&DutyRecord { reason: Some("never_started".into()), ..record(7, "attester", "failed") }])
        .unwrap();
    block.warnings.push("not_canonical".into());
    duties.write([&block]).unwrap();
    duties.write([&block]).unwrap();
    assert_eq!(
        journal.kinds(),
        ["proposal.made", "duty.missed", "event.reverted", "duty.missed", "proposal.missed"]
    );
    let missed = &journal.all()[1];
    assert_eq!(missed.id, format!("31337:duty-missed:1:attester:6:{COMMITTEE}:7"));
    assert_eq!(missed.data["reason"], "node_stopped");
}

#[test]
fn the_slots_of_an_interruption_are_reported_once_to_readers_of_missed_duties() {
    let vote = |journal: &Journal, slots: &[u64]| {
        let records: Vec<_> = slots.iter().map(|slot| record(*slot, "attester", "submitted")).collect();
        duty_log(journal).write(&records).unwrap();
    };
    let journal = Journal::new();
    vote(&journal, &[3, 60]);
    let journal = journal.restarted();
    vote(&journal, &[61]);
    let journal = journal.restarted();
    let left_open = DutyRecord { reason: Some("node_stopped".into()), ..record(62, "attester", "failed") };
    duty_log(&journal).write([&left_open]).unwrap();
    vote(&journal, &[72, 70]);
    // The machine was suspended.
    vote(&journal, &[70, 80, 200]);
    let filter = FilterText { types: "duty.missed".into(), owners: "ab".repeat(20), ..FilterText::default() };
    let gaps: Vec<_> = journal.matching(&filter).into_iter().map(|event| event.data).collect();
    let gap = |from, to| json!({ "operator": 1, "from_slot": Slot(from), "to_slot": Slot(to) });
    assert_eq!(gaps, [gap(62, 69), gap(81, 199)]);
}

fn validator(state: ValidatorState) -> OwnValidator {
    OwnValidator {
        key: PublicKeyBytes([2; 48]),
        index: None,
        owner: Address::ZERO,
        operators: vec![],
        state,
        because: String::new(),
        slashed: false,
    }
}

#[test]
fn ready_is_reverted_restored_and_final_with_its_assignment() {
    let mut journal = Journal::new();
    for blocks in [&[(2, 0xa2)][..], &[], &[(2, 0xa2)], &[(3, 0xb3)]] {
        let own = vec![validator(ValidatorState::Ready); blocks.len()];
        journal.log.report_contract(&activity(blocks), None, &ValidatorSet::empty()).unwrap();
        journal.log.report_validators(Some(OperatorId(1)), &own, &activity(blocks)).unwrap();
        journal = journal.restarted();
    }
    let ready = journal.matching(&FilterText { types: "validator.ready".into(), ..FilterText::default() });
    assert_eq!(
        ready.iter().map(|event| event.kind.as_str()).collect::<Vec<_>>(),
        ["validator.ready", "event.reverted", "event.restored", "event.reverted", "validator.ready"]
    );
    assert!(ready.iter().all(|event| !event.is_final));
    journal.log.report_finality(Finalized { block: 3, time: 0 }, &[]).unwrap();
    assert_eq!(final_kinds(&journal), ["validator.assigned", "validator.ready"]);
}

#[test]
fn a_validator_is_ready_once_for_each_registration() {
    use ValidatorState::{Exited, Exiting, Idle, Ready, ShareUnusable};
    let report = |journal: &Journal, own, state, blocks: &[(u64, u8)]| {
        journal.log.report_validators(Some(OperatorId(own)), &[validator(state)], &activity(blocks)).unwrap();
    };
    let (journal, other) = (Journal::new(), Journal::new());
    report(&journal, 1, Idle, &[(2, 2)]);
    report(&journal, 1, Ready, &[]);
    report(&other, 2, Ready, &[(2, 2)]);
    let journal = journal.restarted();
    report(&journal, 1, Idle, &[]);
    report(&journal, 1, Ready, &[]);
    assert_eq!(journal.ids(), other.ids());
    for state in [Ready, ShareUnusable, Ready, Exiting, Ready, Exiting, Exited, Exiting] {
        report(&journal, 1, state, &[(9, 9)]);
    }
    journal.log.report_validators(None, &[], &activity(&[])).unwrap();
    report(&journal, 1, Exited, &[(12, 12)]);
    let expected = ["ready", "ready", "share_unusable", "ready", "exiting", "exited"];
    assert_eq!(journal.kinds(), expected.map(|kind| format!("validator.{kind}")));
}

#[test]
fn a_slashing_is_reported_once_in_whatever_state_it_is_first_seen() {
    use ValidatorState::{Exited, Idle};
    for (steps, expected) in [
        (&[(Exited, true), (Idle, false), (Exited, true)][..], &[("slashed", true), ("exited", true)][..]),
        (&[(Exited, false), (Exited, true)], &[("exited", false), ("slashed", true)]),
        (&[(Idle, true)], &[("slashed", true)]),
    ] {
        let mut journal = Journal::new();
        for (state, slashed) in steps {
            let own = [OwnValidator { slashed: *slashed, ..validator(*state) }];
            journal.log.report_validators(Some(OperatorId(1)), &own, &activity(&[])).unwrap();
            journal = journal.restarted();
        }
        let found = journal.all().into_iter().map(|event| (event.kind, event.data["slashed"].clone()));
        let expected = expected.iter().map(|(kind, slashed)| (format!("validator.{kind}"), json!(slashed)));
        assert_eq!(found.collect::<Vec<_>>(), expected.collect::<Vec<_>>());
    }
}

#[test]
fn a_failed_proposal_has_an_event_of_its_own() {
    let journal = Journal::new();
    let failed = |role| DutyRecord { reason: Some("not_decided".into()), ..record(5, role, "failed") };
    for _ in 0..2 {
        duty_log(&journal).write(&[failed("attester"), failed("proposer")]).unwrap();
    }
    let found = journal.matching(&FilterText { types: "proposal.missed".into(), ..FilterText::default() });
    assert_eq!((found.len(), &found[0].data["reason"]), (1, &json!("not_decided")));
    assert_eq!(found[0].id, format!("31337:proposal-missed:1:proposer:5:{COMMITTEE}:7"));
}

fn committee(operators: Vec<OperatorId>, health: health::committee::Health) -> Committee {
    let owners = [0xab, 0xcd].map(Address::repeat_byte).into();
    Committee { id: COMMITTEE, operators, owners, validators: 1, is_acknowledged: false, health }
}

/// Reports operator 1's verdict in `slot`, when operators 2, 3 and 4 were last heard about these slots (0:
/// never).
fn judged(journal: &Journal, slot: u64, heard: [u64; 3], evidence: Evidence) {
    let operators = [1, 2, 3, 4].map(OperatorId).to_vec();
    let others = || operators[1..].iter().copied().zip(heard.map(Slot)).filter(|(_, slot)| *slot > Slot(0));
    let missed = others().map(|(operator, slot)| (operator, slot.next())).collect();
    let evidence = Evidence { heard: others().collect(), missed, decided: Some(Slot(1)), ..evidence };
    let health =
        evidence.judge(&operators, Some(OperatorId(1)), Some(Slot(slot).saturating_sub(3)), Slot(slot));
    journal
        .log
        .report_committees(Slot(slot), &Committees::new([committee(operators, health)], false))
        .unwrap();
}

#[test]
fn an_operator_falls_silent_and_comes_back_across_a_restart() {
    let journal = Journal::new();
    judged(&journal, 56, [55, 55, 49], Evidence::default());
    judged(&journal, 57, [9, 9, 9], Evidence { deaf_at: Some(Slot(56)), ..Evidence::default() });
    assert_eq!(journal.all(), []);
    judged(&journal, 58, [57, 57, 49], Evidence::default());
    judged(&journal, 66, [65, 57, 49], Evidence::default());
    let journal = journal.restarted();
    for (slot, heard) in [(71, [70, 0, 0]), (80, [79, 0, 0]), (82, [81; 3])] {
        judged(&journal, slot, heard, Evidence { first: Slot(70), ..Evidence::default() });
    }
    let (silent, risk, back) = ("operator.silent", "quorum.at_risk", "operator.back");
    assert_eq!(journal.kinds(), [silent, risk, silent, risk, back, back, "quorum.restored"]);
    let all = journal.all();
    assert_eq!(all[0].data["slot"], json!(Slot(50)));
    assert_eq!([1, 3, 6].map(|at| all[at].data["spare"].clone()), [0, -1, 1]);
    let of =
        |owner: &str| journal.matching(&FilterText { owners: owner.repeat(20), ..FilterText::default() });
    assert_eq!([of("ab"), of("cd"), of("ef")], [all.clone(), all, Vec::new()]);
}

#[test]
fn a_committee_that_never_decides_is_at_risk_until_it_does() {
    let journal = Journal::new();
    for (slot, undecided) in [(20, Some((Slot(10), Slot(18)))), (21, Some((Slot(10), Slot(19)))), (22, None)]
    {
        judged(&journal, slot, [19; 3], Evidence { undecided, ..Evidence::default() });
    }
    assert_eq!(journal.kinds(), ["quorum.at_risk", "quorum.restored"]);
    assert_eq!(journal.all()[0].data["state"], "never_decides");
}

#[test]
fn restored_is_not_the_last_word_on_a_committee_that_still_never_decides() {
    let journal = Journal::new();
    let stuck = |first, last| Evidence { undecided: Some((Slot(first), Slot(last))), ..Evidence::default() };
    judged(&journal, 20, [19, 19, 5], stuck(10, 18));
    let journal = journal.restarted();
    // The fourth operator is back, and nothing is known of decisions yet.
    let operators = [1, 2, 3, 4].map(OperatorId).to_vec();
    let heard = operators.iter().map(|operator| (*operator, Slot(30))).collect();
    let health = Evidence { heard, ..Evidence::default() }.judge(&operators, None, None, Slot(31));
    journal.log.report_committees(Slot(31), &Committees::new([committee(operators, health)], true)).unwrap();
    judged(&journal, 40, [39; 3], stuck(30, 38));
    let last = journal.all().pop().unwrap();
    assert_eq!((last.kind.as_str(), &last.data["state"]), ("quorum.at_risk", &json!("never_decides")));
}

#[test]
fn runways_forks_and_readiness_are_reported_when_they_change() {
    let journal = Journal::new();
    for days in [Some(30), Some(29), None, Some(28), Some(0), Some(20), Some(6)] {
        journal
            .log
            .report_runways(vec![ClusterRunway {
                owner: Address::ZERO,
                operators: vec![],
                days,
                is_upper_bound: false,
            }])
            .unwrap();
    }
    assert_eq!(
        journal.all().iter().map(|event| event.data["below_days"].clone()).collect::<Vec<_>>(),
        [30, 1, 7]
    );
    for reasons in [vec![health::Reason::Starting], vec![health::Reason::NoPeers], vec![], vec![]] {
        let fork =
            ScheduledFork { name: "a\r\nfork".into(), epoch: Epoch(9), begins_at: u64::MAX, problem: None };
        journal.log.report_forks(vec![fork]).unwrap();
        journal.log.report_readiness(None, &health::judge(reasons, health::Role::Operator)).unwrap();
    }
    assert_eq!(journal.kinds()[3..], ["fork.ahead", "node.not_ready", "node.ready"]);
    assert_eq!(journal.ids()[3], "31337:fork-ahead:a--fork:9");
}
