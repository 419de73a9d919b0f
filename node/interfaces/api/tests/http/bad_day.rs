//! The metrics of a node on a bad day, and of one that has just started.

use api::{BeaconNode, BeaconStatus, Counters, Lag, Relay, Results, ValidatorsStatus};
use journal::{BlockFault, BlockRecord, DutyRole, Flaw};

use super::*;

/// In slot 100. Its proposals of slots 30 and 90 failed, that of 95 was lost, and that of 96 is in the chain.
/// That of 91 ended with its validator's removal. Those of 30, 95 and 96 had two wrong blocks each.
struct Troubled;

impl NodeView for Troubled {
    async fn status(&self) -> Status {
        let node = |name: &str| BeaconNode { name: name.to_owned(), ..BeaconNode::default() };
        let nodes = vec![
            BeaconNode { optimistic: Some(true), not_ready_because: Some("optimistic".into()), ..node("a") },
            BeaconNode { wrong_date_millis: Some(20_000), relay: Relay::Working, ..node("b") },
            BeaconNode {
                unanswered: vec!["header".into()],
                is_left_out_at_fork: true,
                relay: Relay::None,
                ..node("c")
            },
            BeaconNode { relay: Relay::Failing, fee_recipients_refused: Some("403".into()), ..node("d") },
        ];
        Status {
            slot: 100,
            results: Results {
                judged: 9,
                failed_here: 5,
                failed_elsewhere: 1,
                reason: None,
                is_failing: true,
            },
            failed_proposals: 2,
            lag: Lag { millis: 700, is_starved: true },
            history_failure: Some("full".into()),
            journal_failure: Some("full".into()),
            beacon: BeaconStatus {
                syncing: Some(false),
                optimistic: Some(true),
                nodes,
                ..BeaconStatus::default()
            },
            validators: ValidatorsStatus {
                waiting_shares: 2,
                blocked_shares: 3,
                unknown: 4,
                slashed: 1,
                by_state: [("not_yet_active".into(), 5)].into(),
                ..ValidatorsStatus::default()
            },
            ..Status::default()
        }
    }

    fn validators(&self) -> Vec<Validator> {
        let validator = |key: &str, state: &str, slashed| Validator {
            public_key: key.to_owned(),
            state: state.into(),
            slashed,
            ..Validator::default()
        };
        vec![
            validator("0x01", "exiting", true),
            validator("0x02", "exiting", false),
            validator("0x03", "removed", true),
        ]
    }

    fn duties(&self, slot: Slot) -> Result<Vec<DutyRecord>, ViewError> {
        let (role, outcome, warnings) = match slot.get() {
            30 | 90 | 91 => (DutyRole::Proposer, Outcome::Failed, vec![]),
            95 => (DutyRole::Proposer, Outcome::Submitted, vec!["not_canonical".to_owned()]),
            96 => (DutyRole::Proposer, Outcome::Submitted, vec![]),
            _ => (DutyRole::Attester, Outcome::Failed, vec![]),
        };
        let fault = |leader, flaw, was_signed| BlockFault {
            leader: OperatorId(leader),
            flaw,
            was_signed,
            fee_recipient: None,
        };
        let faults = vec![fault(2, Flaw::Parent, false), fault(3, Flaw::FeeRecipient, true)];
        let loss =
            journal::PayloadLoss { cause: journal::PayloadCause::OfLeader, leader: Some(OperatorId(3)) };
        let payload = matches!(slot.get(), 30 | 96).then_some(journal::PayloadState::Lost(loss));
        let block = matches!(slot.get(), 30 | 95 | 96)
            .then(|| Box::new(BlockRecord { faults, payload, ..BlockRecord::default() }));
        let reason = (slot == Slot(91)).then(|| "committee_left".to_owned());
        Ok(vec![DutyRecord { role, outcome, reason, warnings, block, ..record(slot) }])
    }

    fn figures(&self) -> Figures {
        let mut figures = Figures::default();
        for role in [DutyRole::Attester, DutyRole::ValidatorRegistration] {
            let reason = Some("submission_refused".to_owned());
            figures.end(&DutyRecord { role, outcome: Outcome::Failed, reason, ..record(Slot(99)) });
        }
        figures
    }

    async fn counters(&self) -> Counters {
        Counters { lost_at_finality: 3, ..Counters::default() }
    }
}

async fn metrics_with(node: impl NodeView, lines: &[&str]) -> String {
    let (_, text) = get(format!("{}/metrics", serve(node).await)).await;
    for line in lines {
        assert!(text.lines().any(|other| other == *line), "{line} is missing in {text}");
    }
    text
}

#[tokio::test]
async fn a_slot_tells_whether_it_has_a_proposal() {
    let (_, body) = get(format!("{}/v1/slots?from_slot=94&to_slot=97", serve(Troubled).await)).await;
    let answer: Slots = serde_json::from_str(&body).unwrap();
    assert_eq!(answer.slots.iter().map(|slot| slot.proposals).collect::<Vec<_>>(), [0, 1, 1, 0]);
}

#[tokio::test]
async fn each_trouble_has_its_metric() {
    let lines = [
        "capstan_recent_duties{result=\"failed_here\"} 5",
        "capstan_duties_failing 1",
        "capstan_lag_milliseconds 700",
        "capstan_starved 1",
        "capstan_shares_waiting 2",
        "capstan_shares_blocked 3",
        "capstan_validators_unknown 4",
        "capstan_validators_slashed 1",
        "capstan_validator_slashed{validator=\"0x01\"} 1",
        "capstan_history_failed 1",
        "capstan_journal_failed 1",
        "capstan_recent_proposals_failed 1",
        "capstan_recent_proposals_lost 1",
        "capstan_recent_payloads_lost{cause=\"payload_of_leader\",leader=\"3\"} 1",
        "capstan_proposals_failed_total 2",
        "capstan_proposals_lost_at_finality_total 3",
        "capstan_beacon_node_ready{node=\"a\"} 0",
        "capstan_beacon_node_optimistic{node=\"a\"} 1",
        "capstan_beacon_node_wrong_date{node=\"b\"} 1",
        "capstan_beacon_node_left_out{node=\"c\"} 1",
        "ssv_cl_sync_status{ssv_cl_sync_status=\"synced\"} 0",
        "ssv_cl_sync_status{ssv_cl_sync_status=\"syncing\"} 1",
        "ssv_validator_validators_per_status{ssv_validator_status=\"not_activated\"} 1",
        "ssv_validator_validators_per_status{ssv_validator_status=\"unknown\"} 4",
    ];
    let text = metrics_with(Troubled, &lines).await;
    assert_eq!(text.matches("capstan_validator_slashed{").count(), 1);
    assert_eq!(text.matches("capstan_beacon_node_optimistic{").count(), 1, "not known is not 0");
}

#[tokio::test]
async fn what_pages_is_a_series_before_it_happens() {
    let lines = [
        "capstan_proposals_failed_total 0",
        "capstan_proposals_lost_at_finality_total 0",
        "capstan_recent_proposals_failed 0",
        "capstan_recent_proposals_lost 0",
        "capstan_validators_slashed 0",
        "capstan_journal_failed 0",
    ];
    metrics_with(Node, &lines).await;
}

#[tokio::test]
async fn each_relay_is_in_one_state_and_unknown_is_not_working() {
    let lines = [
        "capstan_beacon_node_relay{node=\"a\",state=\"unknown\"} 1",
        "capstan_beacon_node_relay{node=\"b\",state=\"working\"} 1",
        "capstan_beacon_node_relay{node=\"c\",state=\"none\"} 1",
        "capstan_beacon_node_relay{node=\"d\",state=\"failing\"} 1",
        "capstan_beacon_node_fee_recipients_refused{node=\"c\"} 0",
        "capstan_beacon_node_fee_recipients_refused{node=\"d\"} 1",
        "capstan_beacon_node_unanswered{node=\"c\",call=\"header\"} 1",
    ];
    let text = metrics_with(Troubled, &lines).await;
    let holds = |line: &&str| line.starts_with("capstan_beacon_node_relay{") && line.ends_with(" 1");
    assert_eq!(text.lines().filter(holds).count(), 4);
}

#[test]
fn the_relay_of_a_later_version_is_unknown() {
    assert_eq!(serde_json::from_str::<Relay>(r#""resting""#).unwrap(), Relay::Unknown);
}

#[tokio::test]
async fn a_refused_registration_is_no_failed_submission_for_the_go_nodes_rules() {
    let lines = [
        "ssv_runner_submissions_failed_total{ssv_beacon_role=\"ATTESTER\"} 1",
        "ssv_runner_submissions_failed_total{ssv_beacon_role=\"VALIDATOR_REGISTRATION\"} 0",
    ];
    metrics_with(Troubled, &lines).await;
}

#[tokio::test]
async fn wrong_blocks_name_their_leader_also_from_the_records_of_an_earlier_run() {
    let lines = [
        "capstan_recent_wrong_blocks{leader=\"2\",flaw=\"parent\",signed=\"false\"} 2",
        "capstan_recent_wrong_blocks{leader=\"3\",flaw=\"fee_recipient\",signed=\"true\"} 2",
    ];
    metrics_with(Troubled, &lines).await;
    metrics_with(Node, &["capstan_wrong_blocks_total{leader=\"4\",flaw=\"unpaid\"} 2"]).await;
}
