//! Accounts of epoch 2 (slots 16 to 23) from a scripted beacon node.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use api::{Amounts, Rewards, RewardsQuery};
use beacon::{BeaconNodes, Budgets, Expectations, Settings};
use journal::{BlockRecord, DutyRecord, Inclusion, Offer, Origin, Outcome, Wei};
use registry::{Member, ValidatorRow};
use serde_json::{Value, json};
use test_support::beacon_node::{Answer, FakeNode, PATH_FINALITY, PATH_VALIDATORS};
use types::{
    Address, BeaconRole, CommitteeId, Epoch, OperatorId, PublicKeyBytes, Root, Round, Slot, ValidatorDuty,
    ValidatorIndex,
};

use super::Books;
use super::account::{Account, Ledger, Subject};
use super::causes::Cause;
use super::inquiry::{Blocks, Inquiry};
use super::schedule::review;

const EPOCH: Epoch = Epoch(2);
const ATTESTATIONS: &str = "/eth/v1/beacon/rewards/attestations/2";
const ETHER: u64 = 1_000_000_000;
/// Validator 2 misses its block in slot 20.
const SLOTS: [u8; 7] = [15, 16, 19, 21, 24, 31, 33];

struct World {
    node: FakeNode,
    beacon: BeaconNodes,
    books: Books,
    folder: tempfile::TempDir,
    records: Vec<DutyRecord>,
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
    /// Validator 1 is perfect and proposes in slot 19; 2 fails at all and is in the sync committee; 3, of 64 ETH, has a wrong head.
    async fn new() -> Self {
        let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
        let (node, folder) = (FakeNode::start().await, tempfile::tempdir().unwrap());
        let budgets = Budgets::for_slot(Duration::from_secs(120));
        let settings = Settings { urls: vec![node.url.clone()], budgets, agreement: 1, spare_connections: 1 };
        let anything = Expectations {
            preset: None,
            seconds_per_slot: None,
            chain_id: None,
            genesis_validators_root: None,
        };
        let (beacon, _) = BeaconNodes::connect(&settings, anything).await.unwrap();
        let offer = Offer {
            beacon_node: "a".to_owned(),
            payload_hash: Root::ZERO,
            origin: Origin::Builder,
            value_wei: Some(Wei(77)),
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
        let world = Self { node, beacon, books: Books::new(folder.path(), true), folder, records };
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

    async fn account(&self, earlier: Option<&Blocks>) -> anyhow::Result<(Account, Blocks)> {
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
            (ValidatorIndex(index.into()), Subject { row: Arc::new(row), votes: true })
        };
        let (subjects, mut ledger) = (BTreeMap::from([1, 2, 3].map(subject)), Ledger::default());
        self.records.chunks(1).for_each(|one| ledger.take(one, one[0].slot >= Slot(16)));
        let (voters, own): (Vec<_>, BTreeSet<_>) = subjects.keys().map(|index| (*index, *index)).unzip();
        let inquiry = Inquiry {
            beacon: &self.beacon,
            epoch: EPOCH,
            slots_per_epoch: 8,
            voters: &voters,
            own: &own,
            proposers: &ledger.proposers(),
            turn: || async {},
        };
        let findings = inquiry.ask(&self.beacon.reward_sources()?[0], earlier).await?;
        Ok((Account::of(&subjects, &findings, &ledger), findings.blocks))
    }

    async fn rewards(&self) -> Rewards {
        self.books.write(EPOCH, &self.account(None).await.unwrap().0).unwrap();
        self.read(json!({ "each_validator": true }))
    }

    fn read(&self, query: Value) -> Rewards {
        self.books.read(EPOCH, 0, &serde_json::from_value(query).unwrap())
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
    };
    assert_eq!(all.total.gwei, Some(expected));
    let blocks: Vec<_> =
        all.blocks.iter().map(|one| (one.slot, one.missed_because.as_deref(), one.value_wei)).collect();
    assert_eq!(blocks, [(19, None, Some(Wei(55))), (20, Some("not_decided"), Some(Wei(77)))]);

    assert_eq!(world.read(json!({})), Rewards { validators: Vec::new(), ..all.clone() });
    let third = world.read(json!({ "owners": "01".repeat(20) }));
    assert_eq!((&third.total, third.blocks.len()), (&all.validators[2].sums, 0));
    let second = world.read(json!({ "indices": "2" }));
    assert_eq!((&second.total, second.blocks.len(), second.clusters.len()), (&all.validators[1].sums, 1, 1));
}

#[tokio::test]
async fn a_leak_a_missing_table_and_a_missing_validator() {
    let world = World::new().await;
    world.votes(&[[0; 4]], &[[0; 4], [-15, -28, 0, -7], [0, -56, 0, -9]]);
    assert_eq!(
        earned_and_ideal(&world.rewards().await),
        [Some((1_000, 1_000)), Some((-55, 1_015)), Some((-65, 0))]
    );
    world.votes(&[], &[[14, 26, 14, 0], [-15, -28, 0, 0]]);
    let all = world.rewards().await;
    assert_eq!(earned_and_ideal(&all), [Some((1_054, 1_054)), Some((-48, 1_069)), None]);
    assert_eq!((all.total.known, all.total.unknown, &all.clusters[1].sums.gwei), (2, 1, &None));
}

#[tokio::test]
async fn a_node_that_lacks_states_or_blocks_or_is_behind_gives_no_account() {
    let world = World::new().await;
    let (_, earlier) = world.account(None).await.unwrap();
    let refusal = async |earlier| format!("{:#}", world.account(earlier).await.err().unwrap());
    world
        .node
        .on(&format!("/eth/v1/beacon/rewards/sync_committee/{}", root(16)), Answer::Json(404, "{}".into()));
    assert!(refusal(None).await.contains("sync committee rewards"));
    world.account(Some(&earlier)).await.unwrap();
    world.chain(&[15, 16, 19, 24, 31, 33]);
    assert!(refusal(Some(&earlier)).await.contains("sync committee rewards"), "they were of another branch");
    world.node.on(&format!("/eth/v1/beacon/headers/{}", root(16)), Answer::Json(404, "{}".into()));
    assert!(refusal(None).await.contains("lacks the block before slot 19"));
    world.chain(&SLOTS[..6]);
    assert!(refusal(None).await.contains("no block from slot 32 on"));
}

#[tokio::test]
async fn an_account_is_dropped_with_its_branch_and_final_with_its_last_block() {
    let world = World::new().await;
    let reviewed = async |finalized: u64| {
        let checkpoint = json!({ "epoch": finalized.to_string(), "root": Root::ZERO });
        let all = json!({ "previous_justified": checkpoint, "current_justified": checkpoint, "finalized": checkpoint });
        world.node.on(PATH_FINALITY, data(all));
        review(&world.beacon, &world.books, 8).await.unwrap();
        let epoch = world.read(json!({})).epochs.remove(0);
        (epoch.sums.is_some(), epoch.is_final)
    };
    world.rewards().await;
    assert_eq!(reviewed(3).await, (true, false));
    world.chain(&[15, 16, 19, 21, 24, 30, 33]);
    assert_eq!(reviewed(3).await, (false, false));
    assert_eq!(world.books.newest().unwrap().1.gwei, None);
    world.rewards().await;
    assert_eq!(reviewed(4).await, (true, true));
}

#[tokio::test]
async fn the_oldest_files_go_also_after_a_restart_and_a_damaged_one_is_unknown() {
    let world = World::new().await;
    let (account, _) = world.account(None).await.unwrap();
    (1..=3).for_each(|epoch| world.books.write(Epoch(epoch), &account).unwrap());
    world.books.make_final(Epoch(1)).unwrap();
    let books = Books::new(world.folder.path(), true).keeping(3 * 4_096);
    books.list().unwrap();
    books.write(Epoch(4), &account).unwrap();
    std::fs::write(world.folder.path().join("rewards/0000000003.open"), "{\"closing\":").unwrap();
    let is_known = |epoch| books.read(Epoch(epoch), 0, &RewardsQuery::default()).epochs[0].sums.is_some();
    assert_eq!([1, 2, 3, 4].map(is_known), [false, true, false, true]);
}

#[test]
fn only_what_the_record_shows_is_put_down_to_operators() {
    let cause = |record: &DutyRecord| {
        let Cause { name, operators } = Cause::of(record);
        format!("{name} {:?}", operators.iter().map(|id| id.get()).collect::<Vec<_>>())
    };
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
    let mut alone = record(BeaconRole::Attester, 1, 16, Some("no_proposal"));
    alone.heard.prepares.remove(&OperatorId(2));
    assert_eq!(cause(&alone), "no_proposal []", "this node may be the one that is cut off");
    assert_eq!(cause(&record(BeaconRole::Attester, 1, 16, Some("node_stopped"))), "node_stopped []");
}
