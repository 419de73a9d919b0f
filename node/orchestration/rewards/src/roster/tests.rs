//! Epochs of 8 slots of one second, from time 0. Operator 1 is this node.

use registry::{Entry, LogPlace};
use serde_json::json;
use test_support::beacon_node::{Answer, FakeNode, PATH_VALIDATORS};
use types::{Root, ValidatorIndex};

use super::*;
use crate::pace::Pace;
use crate::payments::tests::{Quiet, connect};

pub(crate) const TIMES: Times = Times { genesis: 0, slot_millis: 1_000, slots_per_epoch: 8 };
const KEY: PublicKeyBytes = PublicKeyBytes([7; 48]);
const OWNER: Address = Address::repeat_byte(1);
const OURS: [u64; 4] = [1, 2, 3, 4];
const ALSO_OURS: [u64; 4] = [1, 5, 6, 7];
const FOREIGN: [u64; 4] = [5, 6, 7, 8];

fn ids(operators: [u64; 4]) -> Vec<OperatorId> {
    operators.map(OperatorId).to_vec()
}

pub(crate) fn added(operators: [u64; 4]) -> Action {
    Action::ValidatorAdded { validator: KEY, owner: OWNER, operators: ids(operators) }
}

pub(crate) fn removed(operators: [u64; 4]) -> Action {
    Action::ValidatorRemoved { validator: KEY, owner: OWNER, operators: ids(operators) }
}

pub(crate) fn liquidated() -> Action {
    Action::ClusterLiquidated { owner: OWNER, operators: ids(OURS) }
}

/// These events by slot, and the validator's operators and liquidation after them.
pub(crate) fn history(events: Vec<(u64, Action)>, present: Option<([u64; 4], bool)>) -> History {
    let row = |(operators, liquidated)| {
        let committee = ids(operators).into_iter().map(|operator| Member { operator, share: KEY }).collect();
        (KEY, Arc::new(ValidatorRow { key: KEY, owner: OWNER, committee, liquidated }))
    };
    let entry = |(index, (time, action))| {
        (LogPlace { block: time, index }, Arc::new(Entry { block_hash: Root::ZERO, time, action }))
    };
    History {
        set: Arc::new(ValidatorSet::empty().with_validators(present.map(row).into_iter().collect())),
        activity: Activity {
            entries: Arc::new((0..).zip(events).map(entry).collect()),
            ..Activity::default()
        },
        read_until: 1_000,
    }
}

pub(crate) fn active() -> Validator {
    Validator {
        public_key: KEY,
        index: ValidatorIndex(1),
        status: ValidatorStatus::ActiveOngoing,
        activation_epoch: Epoch(0),
        exit_epoch: Epoch::FAR_FUTURE,
    }
}

pub(crate) fn subject(
    history: &History,
    epoch: u64,
    validator: Option<Validator>,
) -> Option<CountedValidator> {
    let mut all = history.subjects(TIMES, Epoch(epoch), |row| row.share_of(OperatorId(1)).is_some());
    assert!(all.len() <= 1);
    all.pop()?.on_chain(&validator.unwrap_or_else(active), Epoch(epoch))
}

/// For each epoch the cluster's last operator and the absence, or a dash.
fn story(history: &History, epochs: Range<u64>) -> String {
    let told = |epoch| {
        let Some(subject) = subject(history, epoch, None) else { return "-".to_owned() };
        let why = subject.absence(&(Slot(epoch * 8)..Slot(epoch * 8 + 8)));
        format!(
            "{}{}",
            subject.row.committee[3].operator,
            why.map(|why| format!(":{why:?}")).unwrap_or_default()
        )
    };
    epochs.map(told).collect::<Vec<_>>().join(" ")
}

#[test]
fn a_removal_takes_no_earlier_epoch_away_and_is_followed_for_a_while() {
    let gone = history(vec![(83, removed(OURS))], None);
    assert_eq!(story(&gone, 8..12), "4 4 4:Removed 4:Removed");
    assert_eq!(story(&gone, 18..20), "4:Removed -");
    assert_eq!([10, 11].map(|epoch| subject(&gone, epoch, None).unwrap().gone_for), [0, 1]);

    let exiting = Some(Validator { exit_epoch: Epoch(100), ..active() });
    let votes = |epoch| subject(&gone, epoch, exiting).map(|subject| subject.votes);
    assert_eq!([99, 100, 266, 267].map(votes), [Some(true), Some(false), Some(false), None]);
}

#[test]
fn a_move_has_no_gap_and_no_double() {
    let events = |from, to| vec![(83, removed(from)), (99, added(to))];
    let between = history(events(OURS, ALSO_OURS), Some((ALSO_OURS, false)));
    assert_eq!(story(&between, 9..16), "4 4:Removed 4:Removed 7:Removed 7:Waiting 7:Waiting 7");
    let arrived = history(events(FOREIGN, OURS), Some((OURS, false)));
    assert_eq!(story(&arrived, 11..16), "- 4:Waiting 4:Waiting 4:Waiting 4");
    let left = history(events(OURS, FOREIGN), Some((FOREIGN, false)));
    assert_eq!(story(&left, 9..14), "4 4:Removed 4:Removed 4:Removed 4:Removed");
    let at_once = history(vec![(83, removed(OURS)), (83, added(ALSO_OURS))], Some((ALSO_OURS, false)));
    assert_eq!(story(&at_once, 9..11), "4 7:Waiting");
}

#[test]
fn a_liquidation_counts_from_its_block_to_the_reactivation() {
    assert_eq!(
        story(&history(Vec::new(), Some((OURS, true))), 5..6),
        "4:Liquidated",
        "older than the events"
    );
    assert_eq!(
        story(&history(vec![(83, liquidated())], Some((OURS, true))), 9..12),
        "4 4:Liquidated 4:Liquidated"
    );
    let back = Action::ClusterReactivated { owner: OWNER, operators: ids(OURS) };
    let reactivated = history(vec![(83, liquidated()), (90, back)], Some((OURS, false)));
    assert_eq!(story(&reactivated, 9..15), "4 4:Liquidated 4:Liquidated 4:Waiting 4:Waiting 4");
    let abandoned = history(vec![(83, liquidated()), (99, removed(OURS))], None);
    assert_eq!(story(&abandoned, 11..14), "4:Liquidated 4:Liquidated 4:Removed");
}

#[test]
fn the_chain_says_from_when_and_until_when_a_validator_votes() {
    let present = history(Vec::new(), Some((OURS, false)));
    let life = Validator { activation_epoch: Epoch(5), exit_epoch: Epoch(7), ..active() };
    let votes = |epoch| subject(&present, epoch, Some(life)).map(|subject| subject.votes);
    assert_eq!([4, 5, 6, 7].map(votes), [None, Some(true), Some(true), Some(false)]);
    let slashed =
        subject(&present, 9, Some(Validator { status: ValidatorStatus::ExitedSlashed, ..life })).unwrap();
    assert_eq!((slashed.votes, slashed.absence(&(Slot(72)..Slot(80)))), (true, Some(Absence::Slashed)));
}

#[test]
fn a_block_may_pay_the_recipient_of_its_time_and_those_shortly_before() {
    let [first, second] = [2, 3].map(Address::repeat_byte);
    let change = |recipient| Action::FeeRecipientUpdated { owner: OWNER, recipient };
    let mut history = history(vec![(100, change(first)), (400, change(second))], None);
    let owed = |history: &History, slot| {
        let Owed { accounts, is_certain } = history.owed(TIMES, OWNER, Slot(slot));
        (accounts, is_certain)
    };
    assert_eq!(owed(&history, 100), (vec![OWNER], true));
    assert_eq!(owed(&history, 399), (vec![first], true));
    assert_eq!(owed(&history, 401), (vec![second, first], true));
    assert_eq!(owed(&history, 1_001), (vec![second], false), "the registry is behind");
    history.activity.first_block = 50;
    assert_eq!(owed(&history, 101), (vec![first, OWNER], false), "an earlier change may have been dropped");
}

#[tokio::test]
async fn a_validator_that_one_answer_leaves_out_stays_in_the_books() {
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let node = FakeNode::start().await;
    let (beacon, pace) = (&connect(&node).await, &Pace::new(&Quiet, 1_000, 8, true));
    let (history, mut statuses) = (history(Vec::new(), Some((OURS, true))), Statuses::default());
    let validator = json!({ "pubkey": KEY, "withdrawal_credentials": Root::ZERO,
        "effective_balance": "32000000000", "activation_epoch": "0", "exit_epoch": "99" });
    let row = json!({ "index": "1", "status": "active_ongoing", "balance": "1", "validator": validator });
    for (epoch, rows, count) in [(9, json!([]), 0), (10, json!([row]), 1), (11, json!([]), 1)] {
        node.on(PATH_VALIDATORS, Answer::ok(&json!({ "data": rows }).to_string()));
        let asking =
            StatusLookup { beacon, pace, known: registry::SharedMap::default(), now: Epoch(epoch + 2) };
        let candidates = history.subjects(TIMES, Epoch(epoch), |_| true);
        assert_eq!(statuses.counted(asking, candidates, Epoch(epoch)).await.unwrap().len(), count, "{epoch}");
    }
}
