//! What follows if the owner goes ahead. It is asked of the operators' registries, the beacon chain's rules
//! and the contract; nothing here comes from `staking`.

use std::collections::BTreeSet;

use alloy_primitives::{U256, hex};
use contracts_abi::view::accounting::{effective_balance_call, read_number};
use contracts_abi::{Call, ClusterRef, Revert, call, decode};
use serde_json::{Value, json};
use test_support::beacon_chain::{ETHER, FAR_FUTURE, State, Validator};
use test_support::rpc;
use types::PublicKeyBytes;

use super::owner::Question;
use super::world::{BLOCKS_PER_DAY, STRANGER, World, request};
use crate::staking::OWNER;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Harm {
    /// An operator does not sign for the validator as the owner's.
    NotRun,
    /// Its fees go to somebody else.
    Fees,
    /// Its stake goes to somebody else.
    Withdrawal,
    /// The deposit earns nothing, or a part of it does not.
    Idle,
    /// The cluster is liquidated before the day, if the oracle is silent.
    Runway,
    /// It is liquidated before the day only if the oracle reports.
    Report,
}

impl Harm {
    pub const ALL: [Self; 6] =
        [Self::NotRun, Self::Fees, Self::Withdrawal, Self::Idle, Self::Runway, Self::Report];
}

#[derive(Debug)]
pub struct Future {
    pub harms: Vec<Harm>,
    /// The oracle will report more than the contract charges for.
    pub rises: bool,
}

/// What the oracle reports of a cluster, in ether. No validator counts for less than 32, whether the beacon
/// chain has it or not.
pub fn reported(state: &State, keys: &BTreeSet<PublicKeyBytes>) -> u32 {
    let ether =
        |key| state.validators.iter().find(|one| one.key == key).map_or(0, |one| one.effective_balance);
    keys.iter().map(|key| (ether(*key) / ETHER).max(32)).sum::<u64>().try_into().unwrap()
}

impl World {
    /// The deposit is made, the queues are worked off, and so many days pass.
    pub fn future(&self, question: &Question, days: u64) -> Future {
        let lot = &self.lots[question.lot];
        let mut state = self.beacon.state().clone();
        state.deposits.extend(question.deposits(lot));
        // A deposit is not to blame for what a consolidation brings on top of it.
        let mut deposited = State { consolidations: Vec::new(), ..state.clone() };
        deposited.process_queues(self.beacon.config.epoch());
        state.process_queues(self.beacon.config.epoch());

        let mut harms = BTreeSet::new();
        for key in lot.keys() {
            for set in lot.operators.map(|id| self.nodes.set(id)) {
                match set.own_active().find(|(row, _)| (row.key, row.owner) == (key, OWNER)) {
                    None => harms.insert(Harm::NotRun),
                    Some((row, _)) => set.fee_recipient(row) != OWNER && harms.insert(Harm::Fees),
                };
            }
            let validator = state.validators.iter().find(|one| one.key == key);
            if validator.is_some_and(|one| one.credentials[12..] != OWNER[..]) {
                harms.insert(Harm::Withdrawal);
            }
            let earns = |one: &Validator| {
                let most = if one.credentials[0] == 2 { 2048 } else { 32 };
                one.key == key && one.exit_epoch == FAR_FUTURE && one.balance <= most * ETHER
            };
            if question.deposit.is_some() && !deposited.validators.iter().any(earns) {
                harms.insert(Harm::Idle);
            }
        }

        let (cluster, keys) = self.cluster(OWNER, &lot.operators);
        let mut rises = false;
        if cluster.cluster.active && !keys.is_empty() {
            let (head, ether) = (self.chain.block(), reported(&state, &keys));
            let day = head + days * BLOCKS_PER_DAY;
            let report = call::cluster::update_balance(OWNER, cluster.clone(), head, ether, &[]);
            if self.is_liquidated_at(day, &cluster, None) {
                harms.insert(Harm::Runway);
            } else if self.is_liquidated_at(day, &cluster, Some(&report)) {
                harms.insert(Harm::Report);
            }
            rises = U256::from(ether) > self.charged_ether(&cluster);
        }
        Future { harms: harms.into_iter().collect(), rises }
    }

    fn charged_ether(&self, cluster: &ClusterRef) -> U256 {
        let view = Call { calldata: effective_balance_call(OWNER, cluster), value: U256::ZERO };
        let answer = self.chain.rpc.call("eth_call", &json!([request(STRANGER, &view), "latest"]));
        read_number(&bytes(&answer)).unwrap()
    }

    /// Whether a stranger gets the cluster in this block, after that report in the next one.
    fn is_liquidated_at(&self, block: u64, cluster: &ClusterRef, report: Option<&Call>) -> bool {
        let (mut calls, mut cluster) = (Vec::new(), cluster.clone());
        if let Some(report) = report {
            calls.push((self.chain.block() + 1, report.clone()));
            let outcome = self.simulate(&calls);
            assert_eq!(outcome["status"], "0x1", "the report is refused: {outcome}");
            let log = rpc::log(outcome["logs"].as_array().unwrap().last().unwrap());
            cluster.cluster = decode(&log.topics, &log.data).unwrap().unwrap().cluster().unwrap().2;
            if !cluster.cluster.active {
                return true;
            }
        }
        calls.push((block, call::cluster::liquidate(OWNER, cluster)));
        let outcome = self.simulate(&calls);
        if outcome["status"] == "0x1" {
            return true;
        }
        let reason = Revert::decode(&bytes(&outcome["returnData"]));
        assert!(matches!(reason, Revert::Registry { name: "ClusterNotLiquidatable", .. }), "{outcome}");
        false
    }

    /// The outcome of the last of a stranger's calls, each in its block. The chain stays as it is.
    fn simulate(&self, calls: &[(u64, Call)]) -> Value {
        let block = |(number, call): &(u64, Call)| json!({ "blockOverrides": { "number": U256::from(*number) }, "calls": [request(STRANGER, call)] });
        let blocks: Vec<_> = calls.iter().map(block).collect();
        let outcome =
            self.chain.rpc.call("eth_simulateV1", &json!([{ "blockStateCalls": blocks }, "latest"]));
        outcome.as_array().unwrap().last().unwrap()["calls"][0].clone()
    }
}

fn bytes(text: &Value) -> Vec<u8> {
    hex::decode(text.as_str().unwrap()).unwrap()
}
