//! Accounts of epoch 2 (slots 16 to 23) from a scripted beacon node that tells no balances.

mod chain;
mod checks;
mod client;
mod running;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use beacon::{BeaconNodes, Budgets, Expectations, Settings};
use journal::{BlockRecord, DutyRecord, Inclusion, Offer, Origin, Outcome, Wei};
use registry::{Member, ValidatorRow};
use serde_json::{Value, json};
use test_support::beacon_node::{
    Answer, FakeNode, PATH_FINALITY, PATH_SYNCING, PATH_VALIDATORS, SYNCING, changed,
};
use types::{
    Address, BeaconRole, CommitteeId, Epoch, OperatorId, PublicKeyBytes, Root, Round, Slot, SsvFork,
    ValidatorDuty, ValidatorIndex,
};

use crate::causes::Cause;
use crate::entry::EpochRecord;
use crate::findings::{BlockFindings, FirstBlocks};
use crate::inquiry::EpochQuery;
use crate::ledger::Ledger;
use crate::pace::{DutyClock, Pace};
use crate::roster::CountedValidator;
use crate::schedule::review;
use crate::{Amounts, Books, Filter, Payloads, Rewards, Times};

const EPOCH: Epoch = Epoch(2);
const ATTESTATIONS: &str = "/eth/v1/beacon/rewards/attestations/2";
const PROPOSERS: &str = "/eth/v1/validator/duties/proposer/2";
const SLOT_MILLIS: u64 = 12_000;
const TIMES: Times = Times { genesis: 0, slot_millis: SLOT_MILLIS, slots_per_epoch: 8 };
const ETHER: u64 = 1_000_000_000;
/// Validator 2 misses its block in slot 20.
const SLOTS: [u8; 7] = [15, 16, 19, 21, 24, 31, 33];

/// Stands in the quiet part of slot 33 until it is set.
struct Clock(AtomicU64);

impl Clock {
    fn set(&self, slot: u64, hundredths: u64) {
        self.0.store(slot * SLOT_MILLIS + hundredths * SLOT_MILLIS / 100, Ordering::Relaxed);
    }
}

impl DutyClock for Clock {
    fn now(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }

    fn may_propose(&self, slot: Slot) -> bool {
        matches!(slot.get(), 43 | 44 | 100..200)
    }
}

struct World {
    node: FakeNode,
    beacon: BeaconNodes,
    books: Books,
    dir: tempfile::TempDir,
    records: Vec<DutyRecord>,
    clock: Arc<Clock>,
}

async fn connect(nodes: &[&FakeNode], agreement: usize) -> BeaconNodes {
    let budgets = Budgets::for_slot(Duration::from_secs(120));
    let urls = nodes.iter().map(|node| node.url.clone()).collect();
    let settings =
        Settings { urls, budgets, agreement, spare_connections: 1, watches_relays: false, split_file: None };
    let anything =
        Expectations { preset: None, seconds_per_slot: None, chain_id: None, genesis_validators_root: None };
    BeaconNodes::connect(&settings, anything).await.unwrap().0
}

fn not_found() -> Answer {
    Answer::Json(404, "{}".into())
}

fn data(data: impl Into<Value>) -> Answer {
    Answer::ok(&json!({ "data": data.into() }).to_string())
}

fn root(slot: u8) -> Root {
    Root::repeat_byte(slot)
}

fn vote(key: &str, of: u64, [source, target, head, inactivity]: [i64; 4]) -> Value {
    json!({ key: of, "source": source, "target": target, "head": head, "inactivity": inactivity })
}

fn record(role: BeaconRole, validator: u64, slot: u64, failure: Option<&str>) -> DutyRecord {
    let duty = ValidatorDuty::without_committee(
        role,
        PublicKeyBytes([1; 48]),
        ValidatorIndex(validator),
        Slot(slot),
    );
    let mut record = DutyRecord::open(EPOCH, CommitteeId([2; 32]), &duty).unwrap();
    record.operators = [1, 2, 3, 4].map(OperatorId).to_vec();
    record.own_operator = Some(OperatorId(1));
    record.heard.prepares = [1, 2].map(|id| (OperatorId(id), 5)).into();
    record.outcome = if failure.is_some() { Outcome::Failed } else { Outcome::Submitted };
    DutyRecord { reason: failure.map(str::to_owned), ..record }
}

impl World {
    /// Validator 1 is perfect and proposes in slot 19; 2 fails at all and is in the sync committee; 3, of 64
    /// ETH, has a wrong head.
    async fn new() -> Self {
        let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
        let (node, dir) = (FakeNode::start().await, tempfile::tempdir().unwrap());
        let beacon = connect(&[&node], 1).await;
        let offer = Offer {
            beacon_node: "a".to_owned(),
            payload_hash: Root::ZERO,
            origin: Origin::Builder,
            value_wei: Some(Wei(77_000_000_000)),
            consensus_value_wei: None,
        };
        let signed = BlockRecord { root: Some(root(19)), value_wei: Some(Wei(55)), ..BlockRecord::default() };
        let unsigned = BlockRecord { offers: vec![offer], ..BlockRecord::default() };
        let records = vec![
            record(BeaconRole::SyncCommittee, 2, 15, Some("no_proposal")),
            record(BeaconRole::Attester, 2, 17, Some("not_decided")),
            DutyRecord {
                warnings: vec!["wrong_head".to_owned()],
                ..record(BeaconRole::Attester, 3, 18, None)
            },
            DutyRecord { block: Some(signed.into()), ..record(BeaconRole::Proposer, 1, 19, None) },
            DutyRecord {
                block: Some(unsigned.into()),
                ..record(BeaconRole::Proposer, 2, 20, Some("not_decided"))
            },
        ];
        let clock = Arc::new(Clock(AtomicU64::default()));
        clock.set(33, 79);
        let world = Self { node, beacon, books: Books::new(dir.path(), true, TIMES), dir, records, clock };
        let duty = |slot| json!({ "slot": slot, "validator_index": if slot == 20 { 2 } else { 9 } });
        world.node.on(PROPOSERS, data((16..24).map(duty).collect::<Vec<_>>()));
        world.chain(&SLOTS);
        world.votes(&[[14, 26, 14, 0]], &[[14, 26, 14, 0], [-15, -28, 0, 0], [29, 53, 0, 0]]);
        for (slot, gwei) in [(16, -5), (19, 5), (21, -5)] {
            let members =
                json!([{ "validator_index": 2, "reward": gwei }, { "validator_index": 9, "reward": 5 }]);
            world.node.on(&format!("/eth/v1/beacon/rewards/sync_committee/{}", root(slot)), data(members));
        }
        let reward = json!({ "proposer_index": 1, "total": 1_000 });
        world.node.on(&format!("/eth/v1/beacon/rewards/blocks/{}", root(19)), data(reward));
        let stake = |(index, ether): (u64, u64)| {
            let validator = json!({ "pubkey": PublicKeyBytes([1; 48]), "withdrawal_credentials": Root::ZERO,
                "effective_balance": ether * ETHER, "activation_epoch": 0, "exit_epoch": 99 });
            json!({ "index": index, "status": "active_ongoing", "balance": 1, "validator": validator })
        };
        world.node.on(PATH_VALIDATORS, data([(1, 32), (2, 32), (3, 64)].map(stake).to_vec()));
        world
    }

    /// A block in each of these slots, the child of the one before.
    fn chain(&self, slots: &[u8]) {
        let path = |id: String| format!("/eth/v1/beacon/headers/{id}");
        (0..40).for_each(|slot| self.node.on(&path(slot.to_string()), Answer::Json(404, "{}".into())));
        for (slot, parent) in slots.iter().zip([0].iter().chain(slots)) {
            let message = json!({ "slot": slot, "parent_root": root(*parent), "proposer_index": if *slot == 19 { 1 } else { 9 } });
            let header = data(json!({ "root": root(*slot), "header": { "message": message } }));
            for id in [slot.to_string(), root(*slot).to_string(), "head".to_owned()] {
                self.node.on(&path(id), header.clone());
            }
        }
    }

    /// The ideal for 32 ETH, if the node tells it, and what validators 1 and on earned.
    fn votes(&self, ideal: &[[i64; 4]], earned: &[[i64; 4]]) {
        let ideal: Vec<_> = ideal.iter().map(|row| vote("effective_balance", 32 * ETHER, *row)).collect();
        let earned: Vec<_> =
            (1..).zip(earned).map(|(index, row)| vote("validator_index", index, *row)).collect();
        self.node.on(ATTESTATIONS, data(json!({ "ideal_rewards": ideal, "total_rewards": earned })));
    }

    fn pace(&self) -> Pace<'_> {
        Pace::new(&*self.clock, SLOT_MILLIS, 8, true)
    }

    async fn account(&self, earlier: Option<&BlockFindings>) -> anyhow::Result<(EpochRecord, BlockFindings)> {
        self.account_at(&self.pace(), 0, &[], earlier).await
    }

    /// This node knows that the `foreign` slots were not its validators'.
    async fn account_at(
        &self,
        pace: &Pace<'_>,
        age: u64,
        foreign: &[u64],
        earlier: Option<&BlockFindings>,
    ) -> anyhow::Result<(EpochRecord, BlockFindings)> {
        let subject = |index: u8| {
            let committee =
                [1, 2, 3, 4].map(|id| Member { operator: OperatorId(id), share: PublicKeyBytes([0; 48]) });
            let owner = Address::repeat_byte(index / 3);
            let row = ValidatorRow {
                key: PublicKeyBytes([index; 48]),
                owner,
                committee: committee.into(),
                liquidated: false,
            };
            (ValidatorIndex(index.into()), CountedValidator::new(Arc::new(row), true))
        };
        let (subjects, mut ledger) = (BTreeMap::from([1, 2, 3].map(subject)), Ledger::of(Slot(16)..Slot(24)));
        ledger.add_records(&self.records, SsvFork::Alan);
        let (voters, own): (Vec<_>, BTreeSet<_>) = subjects.keys().map(|index| (*index, *index)).unzip();
        let inquiry = EpochQuery {
            epoch: EPOCH,
            slots_per_epoch: 8,
            voters: &voters,
            own: &own,
            proposers: &foreign.iter().map(|slot| (Slot(*slot), None)).chain(ledger.proposers()).collect(),
            pace,
            first_blocks: &FirstBlocks::default(),
        };
        let findings = inquiry.findings(&self.beacon, age, earlier).await?;
        Ok((EpochRecord::of(&subjects, &findings, &ledger), findings.blocks))
    }

    async fn rewards(&self) -> Rewards {
        self.books.write(EPOCH, &self.account(None).await.unwrap().0).unwrap();
        self.read(&Filter { each_validator: true, ..Filter::default() })
    }

    /// Whether the account is still there, and final, when the node calls this epoch and block finalized.
    async fn reviewed(&self, finalized: u64, block: u8) -> (bool, bool) {
        let checkpoint = json!({ "epoch": finalized.to_string(), "root": root(block) });
        let all = json!({ "previous_justified": checkpoint, "current_justified": checkpoint, "finalized": checkpoint });
        self.node.on(PATH_FINALITY, data(all));
        review(&self.beacon, &self.books, &self.pace(), 8, &BTreeSet::new()).await.unwrap();
        let epoch = self.read(&Filter::default()).epochs.remove(0);
        (epoch.sums.is_some(), epoch.is_finalized)
    }

    /// Adds a node that duties need less, and returns its world.
    async fn with_spare(&mut self, agreement: usize) -> Self {
        let spare = Self::new().await;
        // Behind, so that no latency changes the order.
        spare.node.on(PATH_SYNCING, changed(SYNCING, "head_slot", "1"));
        self.beacon = connect(&[&self.node, &spare.node], agreement).await;
        spare
    }

    fn read(&self, filter: &Filter) -> Rewards {
        self.books.read(EPOCH, filter)
    }
}

fn earned_and_ideal(all: &Rewards) -> Vec<Option<(i64, i64)>> {
    all.validators.iter().map(|one| one.sums.gwei.as_ref().map(|it| (it.earned, it.ideal))).collect()
}

#[tokio::test]
async fn every_gwei_below_the_ideal_has_a_cause_and_the_absent_share_it() {
    let world = World::new().await;
    let all = world.rewards().await;
    assert_eq!(earned_and_ideal(&all), [Some((1_054, 1_054)), Some((-48, 1_069)), Some((82, 110))]);
    let causes = [("no_proposal", 10), ("no_record", 10), ("not_decided", 1_097), ("wrong_head", 28)];
    let expected = Amounts {
        earned: 1_088,
        attestations: 93,
        sync_committee: -5,
        blocks: 1_000,
        ideal: 2_233,
        lost_by_cause: causes.map(|(cause, gwei)| (cause.to_owned(), gwei)).into(),
        lost_by_operator: [(3, 554), (4, 553)].into(),
        missed_payloads_by_cause: [("not_decided".to_owned(), Payloads::of_one(Some(77)))].into(),
        missed_payloads_by_operator: [(3, 39), (4, 38)]
            .map(|(id, gwei)| (id, Payloads::of_one(Some(gwei))))
            .into(),
    };
    assert_eq!(all.total.gwei, Some(expected));
    let shown = serde_json::to_value(&all).unwrap();
    let mut exact = shown["total"]["gwei"].as_object().unwrap().clone();
    for estimate in shown["estimates"].as_array().unwrap() {
        exact.remove(estimate.as_str().unwrap()).unwrap();
    }
    exact.sort_keys();
    assert_eq!(exact.keys().collect::<Vec<_>>(), ["attestations", "blocks", "earned", "sync_committee"]);
    let blocks: Vec<_> =
        all.blocks.iter().map(|one| (one.slot, one.missed_because.as_deref(), one.value_wei)).collect();
    assert_eq!(blocks, [(19, None, Some(Wei(55))), (20, Some("not_decided"), Some(Wei(77_000_000_000)))]);

    assert_eq!(world.read(&Filter::default()), Rewards { validators: Vec::new(), ..all.clone() });
    let third = world.read(&Filter { owners: vec![Address::repeat_byte(1)], ..Filter::default() });
    assert_eq!((&third.total, third.blocks.len()), (&all.validators[2].sums, 0));
    let second = world.read(&Filter { indices: vec![2], ..Filter::default() });
    assert_eq!((&second.total, second.blocks.len(), second.clusters.len()), (&all.validators[1].sums, 1, 1));
}

#[tokio::test]
async fn a_missing_table_and_a_missing_validator() {
    let world = World::new().await;
    world.votes(&[], &[[14, 26, 14, 0], [-15, -28, 0, 0]]);
    let all = world.rewards().await;
    assert_eq!(earned_and_ideal(&all), [Some((1_054, 1_054)), Some((-48, 1_069)), Some((0, 0))]);
    assert_eq!((all.total.known, all.total.unchecked, all.total.unknown), (0, 2, 1));
}

#[tokio::test]
async fn a_node_that_lacks_states_leaves_a_gap_and_one_that_lacks_blocks_gives_no_account() {
    let world = World::new().await;
    let (_, earlier) = world.account(None).await.unwrap();
    let refusal = async |earlier| format!("{:#}", world.account(earlier).await.err().unwrap());
    world
        .node
        .on(&format!("/eth/v1/beacon/rewards/sync_committee/{}", root(16)), Answer::Json(404, "{}".into()));
    let has_gaps = async |earlier| world.account(earlier).await.unwrap().1.has_gaps();
    assert!(has_gaps(None).await);
    assert!(!has_gaps(Some(&earlier)).await);
    world.chain(&[15, 16, 19, 24, 31, 33]);
    assert!(has_gaps(Some(&earlier)).await, "they were of another branch");
    world.node.on(&format!("/eth/v1/beacon/headers/{}", root(16)), Answer::Json(404, "{}".into()));
    assert!(refusal(None).await.contains("missing the block before slot 19"));
    world.chain(&SLOTS[..6]);
    assert!(refusal(None).await.contains("no block at or after slot 32"));
}

#[tokio::test]
async fn the_first_epoch_needs_no_genesis_block() {
    let world = World::new().await;
    let (own, proposers, pace) = (&[ValidatorIndex(9)].into(), &BTreeMap::new(), &world.pace());
    let inquiry = EpochQuery {
        epoch: Epoch(0),
        slots_per_epoch: 8,
        voters: &[],
        own,
        proposers,
        pace,
        first_blocks: &FirstBlocks::default(),
    };
    for slots in [[1, 7, 8], [3, 7, 8]] {
        world.chain(&slots);
        let blocks = inquiry.blocks(&world.beacon).await.unwrap().proposed;
        assert_eq!(blocks.iter().map(|it| it.header.slot.get()).collect::<Vec<_>>(), [slots[0].into(), 7]);
    }
}

#[tokio::test]
async fn an_account_is_dropped_with_its_branch_and_final_with_its_last_block() {
    let world = World::new().await;
    world.rewards().await;
    assert_eq!(world.reviewed(3, 24).await, (true, false));
    world.chain(&[15, 16, 19, 21, 24, 30, 33]);
    assert_eq!(world.reviewed(3, 24).await, (false, false));
    assert_eq!(world.books.newest().unwrap().1.gwei, None);
    world.rewards().await;
    assert_eq!(world.reviewed(4, 31).await, (true, false), "what is final is of another branch");
    assert_eq!(world.reviewed(4, 30).await, (true, true));
}

#[tokio::test]
async fn a_checkpoint_from_before_its_last_block_makes_no_account_final() {
    let world = World::new().await;
    world.rewards().await;
    assert_eq!(world.reviewed(4, 24).await, (true, false));
    assert_eq!(world.reviewed(5, 33).await, (true, true));
}

#[tokio::test]
async fn an_account_that_cannot_be_opened_for_a_while_is_kept_and_a_damaged_one_is_dropped() {
    let world = World::new().await;
    world.rewards().await;
    let (path, aside) = (world.books.path(EPOCH, false), world.dir.path().join("aside"));
    std::fs::rename(&path, &aside).unwrap();
    // Not even root opens a link to itself.
    std::os::unix::fs::symlink(&path, &path).unwrap();
    world.reviewed(3, 24).await;
    assert!(path.is_symlink() && world.books.has(EPOCH));
    std::fs::rename(&aside, &path).unwrap();
    assert_eq!(world.reviewed(3, 24).await, (true, false));
    std::fs::write(&path, "{").unwrap();
    world.reviewed(3, 24).await;
    assert!(!world.books.has(EPOCH));
}

#[tokio::test]
async fn an_account_of_a_lost_branch_does_not_hide_behind_a_newer_one() {
    let world = World::new().await;
    let (mut account, _) = world.account(None).await.unwrap();
    world.books.write(EPOCH, &account).unwrap();
    world.chain(&[15, 16, 19, 21, 24, 30, 33, 40]);
    account.closing = root(33);
    world.books.write(Epoch(3), &account).unwrap();
    world.reviewed(1, 15).await;
    assert_eq!(world.books.open_epochs(), [Epoch(3)]);
}

#[tokio::test]
async fn a_spare_node_is_asked_first_but_only_on_the_branch_of_duties() {
    let mut world = World::new().await;
    let spare = world.with_spare(1).await;
    world.account(None).await.unwrap();
    for path in ["/eth/v1/beacon/rewards/", PATH_VALIDATORS] {
        assert!(world.node.seen(path).is_empty() && !spare.node.seen(path).is_empty(), "{path}");
    }
    spare.chain(&[15, 16, 19, 21, 24, 30, 33]);
    assert_eq!(world.account(None).await.unwrap().0.closing, root(31));
    assert_eq!(spare.node.seen(ATTESTATIONS).len(), 1);
    world.node.on("/eth/v1/beacon/headers/head", not_found());
    assert!(world.account(None).await.is_err(), "the spare is no judge");

    world.chain(&SLOTS);
    let second = world.with_spare(2).await;
    world.account(None).await.unwrap();
    second.chain(&[15, 16, 19, 21, 24, 30, 33]);
    assert!(world.account(None).await.err().unwrap().to_string().contains("beacon.agreement"));
}

#[tokio::test]
async fn an_empty_slot_whose_proposer_nobody_knows_is_not_free() {
    let mut world = World::new().await;
    world.records.retain(|record| record.slot != Slot(20));
    let missed = world.rewards().await.total.gwei.unwrap().missed_payloads_by_cause;
    assert_eq!(missed, [("no_record".to_owned(), Payloads { gwei: None, unknown: 1 })].into());
    for answer in [not_found(), data(json!([]))] {
        world.node.on(PROPOSERS, answer);
        let (_, blocks) = world.account_at(&world.pace(), 0, &[17, 18, 22, 23], None).await.unwrap();
        assert!(blocks.missed_unknown.unwrap().contains("cannot find the proposer of missed slot 20"));
    }
    let (_, blocks) = world.account_at(&world.pace(), 0, &[17, 18, 20, 22, 23], None).await.unwrap();
    assert_eq!(blocks.missed_unknown, None);
}

#[tokio::test]
async fn a_missed_block_without_a_reward_to_compare_with_has_no_estimate() {
    let world = World::new().await;
    let path = |slot| format!("/eth/v1/beacon/rewards/blocks/{}", root(slot));
    let own_then_none = || [data(json!({ "proposer_index": 1, "total": 1_000 })), not_found()];
    world.node.then(&path(19), own_then_none());
    assert_eq!(world.rewards().await.blocks[1].reward_gwei, None);
    world.node.then(&path(19), own_then_none());
    world.node.on(&path(31), data(json!({ "proposer_index": 9, "total": 2_000 })));
    assert_eq!(earned_and_ideal(&world.rewards().await)[1], Some((-48, 2_069)));
}

/// Gives our block of slot 19 a bid of this builder. The next block, after an empty slot, builds on the
/// payload of the slot `builds_on`.
fn with_bids(world: &World, builder: u64, builds_on: u8) {
    for (slot, parent, builds_on) in [(19, 16, 16), (21, 19, builds_on)] {
        let bid = json!({ "fee_recipient": Address::repeat_byte(7), "builder_index": builder, "value": "3",
            "execution_payment": "4", "block_hash": root(slot), "parent_block_hash": root(builds_on) });
        let body = json!({ "signed_execution_payload_bid": { "message": bid } });
        let block = json!({ "message": { "slot": slot, "parent_root": root(parent), "body": body } });
        world.node.on(&format!("/eth/v1/beacon/blinded_blocks/{}", root(slot)), data(block));
    }
}

#[tokio::test]
async fn a_self_built_block_without_its_payload_has_paid_nothing_and_names_the_cause() {
    for (leader, failure, cause, blamed) in [
        (1, Some("submission_refused"), "payload_refused", Some(1)),
        (1, None, "payload_passed_over", None),
        (2, None, "payload_of_leader", Some(2)),
    ] {
        let mut world = World::new().await;
        let block = BlockRecord {
            root: Some(root(19)),
            value_wei: Some(Wei(9_000_000_000)),
            proposed_by: Some(OperatorId(leader)),
            ..BlockRecord::default()
        };
        world.records[3] =
            DutyRecord { block: Some(block.into()), ..record(BeaconRole::Proposer, 1, 19, failure) };
        with_bids(&world, u64::MAX, 16);
        let all = world.rewards().await;
        let sums = &all.validators[0].sums;
        let gwei = sums.gwei.clone().unwrap();
        let fees = Payloads::of_one(Some(9));
        assert_eq!(gwei.missed_payloads_by_cause, [(cause.to_owned(), fees)].into());
        assert_eq!(gwei.missed_payloads_by_operator, blamed.map(|id| (id, fees)).into_iter().collect());
        assert_eq!((gwei.blocks, sums.received_wei, sums.parts.payments.known), (1_000, Some(Wei(0)), 1));
        assert_eq!((all.blocks[0].received_wei, &all.blocks[0].missed_because), (Some(Wei(0)), &None));
        let table = crate::RewardTable::by_block(&all).to_string();
        assert!(table.contains(&format!("without payload: {cause}")), "{table}");

        with_bids(&world, u64::MAX, 19);
        let whole = world.rewards().await.validators.remove(0).sums;
        assert!(whole.gwei.unwrap().missed_payloads_by_cause.is_empty());
        assert_eq!(whole.received_wei, None, "the execution client has to tell");
    }
}

#[tokio::test]
async fn a_builder_without_its_payload_still_owes_its_bid_and_a_node_that_was_down_sees_the_loss() {
    let mut world = World::new().await;
    world.records.remove(3);
    for (builder, cause, lost, received) in
        [(5, "payload_withheld", Some(4), None), (u64::MAX, "payload_of_leader", None, Some(Wei(0)))]
    {
        with_bids(&world, builder, 16);
        let sums = world.rewards().await.validators.remove(0).sums;
        let gwei = sums.gwei.unwrap();
        assert_eq!(gwei.missed_payloads_by_cause, [(cause.to_owned(), Payloads::of_one(lost))].into());
        assert_eq!((sums.received_wei, gwei.missed_payloads_by_operator.len()), (received, 0));
    }
}

#[tokio::test]
async fn the_chain_tells_an_observer_of_a_block_and_keeps_a_promise_apart() {
    let mut world = World::new().await;
    let recipient = Address::repeat_byte(7);
    let bid = |builder: u64| {
        let bid = json!({ "fee_recipient": recipient, "builder_index": builder, "value": "3", "execution_payment": "4" });
        json!({ "signed_execution_payload_bid": { "message": bid } })
    };
    let told = async |world: &World, body: Value| {
        let block = json!({ "message": { "slot": "19", "parent_root": root(16), "body": body } });
        world.node.on("/eth/v1/beacon/blinded_blocks/", data(block));
        let block = world.rewards().await.blocks.remove(0);
        assert_eq!(block.fee_recipient, Some(format!("0x{}", "07".repeat(20))));
        (block.origin, block.value_wei.map(|wei| wei.0), block.promised_wei.map(|wei| wei.0))
    };
    let bought = (Some(Origin::Builder), Some(3_000_000_000), Some(4_000_000_000));
    assert_eq!(told(&world, bid(5)).await, bought);
    assert_eq!(told(&world, bid(u64::MAX)).await, (Some(Origin::Local), Some(55), Some(0)));
    world.records.iter_mut().for_each(|record| record.block = None);
    assert_eq!(told(&world, bid(5)).await, bought);
    assert_eq!(told(&world, bid(u64::MAX)).await, (Some(Origin::Local), None, Some(0)));
    let payload = json!({ "execution_payload_header": { "fee_recipient": recipient } });
    assert_eq!(told(&world, payload).await, (None, None, Some(0)));
}

#[tokio::test]
async fn an_outage_of_many_validators_takes_the_balances_of_few() {
    let world = World::new().await;
    world.votes(&[[14, 26, 14, 0]], &[[-15, -28, 0, 0]; 2_000]);
    let voters: Vec<_> = (1..=2_000).map(ValidatorIndex).collect();
    let (own, proposers, pace) = (&BTreeSet::new(), &BTreeMap::new(), &world.pace());
    let inquiry = EpochQuery {
        epoch: EPOCH,
        slots_per_epoch: 8,
        voters: &voters,
        own,
        proposers,
        pace,
        first_blocks: &FirstBlocks::default(),
    };
    let votes = inquiry.findings(&world.beacon, 0, None).await.unwrap().votes;
    assert!(
        votes.len() == 2_000 && votes.values().all(|paid| paid.value().unwrap().ideal == Some(54)),
        "also that of 3, which has grown"
    );
    assert_eq!(world.node.seen(PATH_VALIDATORS).len(), 1);
}

#[test]
fn a_question_begins_only_where_its_answer_is_in_no_duty_s_way() {
    let clock = Clock(AtomicU64::default());
    let pace = Pace::new(&clock, SLOT_MILLIS, 8, true);
    let begins = |slot, hundredths, expected| {
        clock.set(slot, hundredths);
        let mut yielded = 0;
        while let Some(millis) = pace.wait(expected, &mut yielded) {
            clock.0.fetch_add(millis, Ordering::Relaxed);
        }
        (clock.now() / SLOT_MILLIS, clock.now() % SLOT_MILLIS * 100 / SLOT_MILLIS)
    };
    assert_eq!([10, 93, 94].map(|at| begins(33, at, Some(10))), [(33, 78), (33, 93), (34, 78)]);
    assert_eq!([Some(800), Some(1_000), None].map(|takes| begins(33, 85, takes).0), [33, 34, 34]);
    assert_eq!(begins(39, 0, Some(10)), (40, 78), "an epoch ends");
    assert_eq!(begins(42, 0, Some(10)), (44, 78), "two own blocks in a row");
    assert_eq!(begins(100, 0, Some(10)), (109, 78), "nothing but own blocks");
}

#[tokio::test]
async fn a_node_that_duties_need_rests_ever_longer_after_slow_answers_and_is_not_asked_for_old_states() {
    let mut world = World::new().await;
    let slowly = |clock: &Arc<Clock>| {
        let clock = Arc::clone(clock);
        Answer::By(Arc::new(move |_| {
            clock.0.fetch_add(SLOT_MILLIS, Ordering::Relaxed);
            data(json!({ "ideal_rewards": [], "total_rewards": [] }))
        }))
    };
    world.node.on(ATTESTATIONS, slowly(&world.clock));
    let clock = Arc::clone(&world.clock);
    let pace = Pace::new(&*clock, SLOT_MILLIS, 8, true);
    let asks = async |world: &World, slot, age| {
        clock.set(slot, 79);
        let before = world.node.seen("/eth/v1/beacon/rewards/").len();
        let has_account = world.account_at(&pace, age, &[], None).await.is_ok();
        (has_account, world.node.seen("/eth/v1/beacon/rewards/").len() > before)
    };
    assert_eq!(asks(&world, 48, 2).await, (false, false));
    for (slot, is_asked) in [(48, true), (56, false), (57, true), (73, false), (74, true)] {
        assert_eq!(asks(&world, slot, 0).await, (true, is_asked), "{slot}");
    }
    let spare = world.with_spare(1).await;
    spare.node.on(ATTESTATIONS, slowly(&clock));
    for slot in [80, 82] {
        assert_eq!(asks(&world, slot, 8).await, (true, false), "a spare may take its time");
    }
}

#[tokio::test]
async fn the_oldest_files_go_also_after_a_restart_and_a_damaged_one_is_unknown() {
    let world = World::new().await;
    let (account, _) = world.account(None).await.unwrap();
    (1..=3).for_each(|epoch| world.books.write(Epoch(epoch), &account).unwrap());
    world.books.make_final(Epoch(1)).unwrap();
    let books = Books::new(world.dir.path(), true, TIMES).keeping(3 * 4_096);
    books.list().unwrap();
    books.write(Epoch(4), &account).unwrap();
    std::fs::write(world.dir.path().join("rewards/0000000003.open"), "{\"closing\":").unwrap();
    let is_known = |epoch| books.read(Epoch(epoch), &Filter::default()).epochs[0].sums.is_some();
    assert_eq!([1, 2, 3, 4].map(is_known), [false, true, false, true]);
}

#[tokio::test]
async fn only_an_epoch_that_was_not_asked_for_yet_is_pending() {
    let world = World::new().await;
    let pending = |books: &Books| {
        [1, 2, 3, 4].map(|epoch| books.read(Epoch(epoch), &Filter::default()).epochs[0].is_pending)
    };
    world.books.write(Epoch(2), &world.account(None).await.unwrap().0).unwrap();
    assert_eq!(pending(&world.books), [false, false, true, true]);
    world.books.note_missing(Epoch(3), "no state".to_owned());
    assert_eq!(pending(&world.books), [false, false, false, true]);
    assert_eq!(pending(&Books::new(world.dir.path(), false, TIMES)), [false; 4]);
}

fn cause(record: &DutyRecord) -> String {
    let Cause { name, operators } = Cause::of(record, SsvFork::Alan);
    format!("{name} {:?}", operators.iter().map(|id| id.get()).collect::<Vec<_>>())
}

#[test]
fn a_leader_that_is_heard_and_does_not_propose_is_charged() {
    let times = |ids: &[u64]| ids.iter().map(|id| (OperatorId(*id), 5)).collect::<journal::Times>();
    // Operators 2 and 3 lead the rounds of slot 17.
    let mut block = record(BeaconRole::Proposer, 1, 17, Some("no_proposal"));
    block.heard = journal::Heard { pre_signatures: times(&[1, 2, 3, 4]), ..Default::default() };
    assert_eq!(cause(&block), "no_proposal [2]");
    (block.heard.round, block.heard.round_changes) = (Some(Round(2)), times(&[1, 4]));
    assert_eq!(cause(&block), "no_proposal [2]", "too few asked for the second round");
    block.heard.round_changes = times(&[1, 2, 4]);
    assert_eq!(cause(&block), "no_proposal [2, 3]");
    let vote = DutyRecord { role: journal::DutyRole::Attester, ..block.clone() };
    assert_eq!(cause(&vote), "no_proposal [2, 3]");

    let mut late =
        DutyRecord { outcome: Outcome::Submitted, reason: None, round: Some(Round(2)), ..block.clone() };
    (late.heard.proposals, late.warnings) = (times(&[3]), vec!["not_canonical".to_owned()]);
    assert_eq!(cause(&late), "not_canonical [2]");

    block.heard = journal::Heard { pre_signatures: times(&[1, 2]), ..Default::default() };
    block.reason = Some("pre_signatures_missing".to_owned());
    assert_eq!(cause(&block), "pre_signatures_missing [3, 4]", "the leader had nothing to propose");
}

#[test]
fn only_what_the_record_shows_is_put_down_to_operators() {
    let mut one = record(BeaconRole::Attester, 1, 16, Some("partial_signatures_invalid"));
    one.micros.decided = Some(1);
    one.heard.post_signatures = [1, 3, 4].map(|id| (OperatorId(id), 9)).into();
    one.bad_partial_signatures = vec![OperatorId(4)];
    assert_eq!(cause(&one), "partial_signatures_invalid [2, 4]");
    one.included =
        Some(Inclusion { slot: Slot(18), block_root: Root::ZERO, head: None, target: None, source: None });
    assert_eq!(cause(&one), "no_next_block []", "the others got it in");

    let mut late = DutyRecord {
        warnings: vec!["included_late".to_owned()],
        ..record(BeaconRole::Attester, 1, 16, None)
    };
    assert_eq!(cause(&late), "included_late []");
    late.round = Some(Round(2));
    assert_eq!(cause(&late), "included_late [3, 4]");
    late.rounds.insert(Round(1), journal::RoundSpan::new(2_000_000, 6_000_000));
    late.micros.decided = Some(2_400_000);
    assert_eq!(cause(&late), "included_late []", "the first round was skipped");
    let mut alone = record(BeaconRole::Attester, 1, 16, Some("no_proposal"));
    alone.heard.prepares.remove(&OperatorId(2));
    assert_eq!(cause(&alone), "no_proposal []", "this node may be the one that is cut off");
    let mut refused = record(BeaconRole::Attester, 1, 16, Some("submission_refused"));
    (refused.micros.post_quorum, refused.micros.submit_start) = (Some(9), Some(10));
    assert_eq!(cause(&refused), "submission_refused []", "the absent ones were not needed");
    assert_eq!(cause(&record(BeaconRole::Attester, 1, 16, Some("node_stopped"))), "node_stopped []");
}
