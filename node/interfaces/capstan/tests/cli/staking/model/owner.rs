//! What the owner does, wisely or not: with the library where it has the call, else with the commands.

use alloy_primitives::{Address, U256};
use contracts_abi::{Generation, Signer, call};
use dkg::terms::Terms;
use serde_json::{Value, json};
use staking::{
    Check, DepositData, Funding, Register, Report, Selected, Signing, Split, Staking, ValidatorKey, Wallet,
};
use test_support::anvil::KEYS;
use test_support::beacon_chain::{Deposit, ETHER, FORK_VERSION, credentials};
use test_support::seeded::Rng;
use types::{OperatorId, PublicKeyBytes};

use super::judge::Harm;
use super::nodes::COMMITTEES;
use super::world::{Lot, STRANGER, World};
use crate::staking::{OWNER, secret, waivers};
use crate::support::Ended;

/// The file of deposit data that was written last.
const DEPOSITS: &str = "deposits";

/// What is to be deposited for each validator of a lot.
#[derive(Debug, Clone, Copy)]
pub struct Payment {
    pub ether: u64,
    kind: u8,
    to: Address,
}

/// What `ready` is asked.
#[derive(Debug)]
pub struct Question {
    pub lot: usize,
    pub deposit: Option<Payment>,
    days: u32,
}

impl Question {
    pub fn deposits(&self, lot: &Lot) -> Vec<Deposit> {
        let Some(Payment { ether, kind, to }) = self.deposit else { return Vec::new() };
        let deposit = |number: &u64| Deposit::signed(&secret(*number), credentials(kind, to), ether * ETHER);
        lot.numbers.iter().map(deposit).collect()
    }
}

fn signing() -> Signing {
    Signing::new(Wallet::Key(Signer::from_key(&KEYS[1].parse::<types::B256>().unwrap().0).unwrap()))
}

/// A refusal is an outcome like any other.
fn note<T>(what: &str, outcome: &staking::Result<T>) {
    println!("{what}: {}", outcome.as_ref().err().map_or("done".to_owned(), ToString::to_string));
}

impl World {
    /// Anew for each piece of work, as a command does it.
    async fn connect(&self, has_beacon_node: bool) -> Staking {
        let staking = Staking::connect(&self.chain.url, &self.rules).await.unwrap();
        if has_beacon_node { staking.with_beacon_node(self.beacon.url()).await.unwrap() } else { staking }
    }

    /// Makes new keys and registers them. A stranger may be quicker, here or with the deposit. Returns their
    /// lot.
    pub async fn plan(&mut self, rng: &mut Rng) -> usize {
        let (lot, first) = (self.lots.len(), self.lots.iter().map(|lot| lot.numbers.len() as u64).sum());
        let (kind, stake) = [(1, 32), (2, 32), (2, 45), (2, 333), (2, 2048)][rng.below(5)];
        self.lots.push(Lot {
            numbers: (first..).take(1 + rng.below(2)).collect(),
            operators: COMMITTEES[rng.below(2)],
            shares: None,
            kind,
            stake,
            deposited: 0,
            in_two_steps: rng.one_in(2),
            is_given_up: false,
        });
        println!("lot {lot}: {stake} ETH each, of kind {kind}, with {:?}", self.lots[lot].operators);
        if rng.one_in(5) {
            self.stranger_registers(lot, rng);
        }
        if rng.one_in(10) {
            self.register_out_of_turn(lot);
        } else {
            self.register(lot, rng).await;
        }
        if rng.one_in(3) {
            self.stranger_deposits_stake(lot, rng);
        }
        lot
    }

    async fn register(&mut self, place: usize, rng: &mut Rng) {
        let (lot, is_informed) = (&self.lots[place], !rng.one_in(3));
        let mut staking = self.connect(is_informed).await;
        if is_informed {
            self.write_deposits(lot, Payment { ether: lot.stake, kind: lot.kind, to: OWNER });
            staking = staking.with_deposit_data(&[self.chain.place.path(DEPOSITS)]).unwrap();
        }
        let keys = lot.numbers.iter().map(|number| ValidatorKey::Secret(secret(*number))).collect();
        let split = staking.split(&Split::new(OWNER, lot.operators.map(OperatorId)), keys).await;
        let Ok(shares) = split else { return note("split", &split) };
        let mut how = Register::new(Funding::Days(1 + u32::from(rng.byte() % 12)));
        how.ignore_other_owner = rng.one_in(2);
        // `ready` must stand up to an owner who waives checks.
        how.allow_live = !is_informed;
        how.allow_short_runway = true;
        let outcome = staking.register(&shares.keyshares, how, signing()).await;
        note(&format!("register lot {place}, informed: {is_informed}, {how:?}"), &outcome);
        self.lots[place].shares = Some(shares.keyshares);
    }

    /// Another tool does it, with shares for a later nonce.
    fn register_out_of_turn(&self, place: usize) {
        let lot = &self.lots[place];
        let all =
            lot.numbers.iter().map(|number| self.assignment(OWNER, *number, &lot.operators, 5)).collect();
        let (to, wei) = (self.cluster(OWNER, &lot.operators).0, U256::from(10u64.pow(13)));
        self.send(
            OWNER,
            "register out of turn",
            &call::validator::bulk_register(Generation::V2, all, to, wei),
        );
    }

    fn selected(&self, lot: usize) -> Vec<Selected> {
        let by_key = |key| Selected { key, owner: Some(OWNER), item: None };
        let lot = &self.lots[lot];
        lot.shares.as_ref().map_or_else(|| lot.keys().into_iter().map(by_key).collect(), Selected::all)
    }

    pub async fn remove(&self, lot: usize) {
        let outcome = self.connect(false).await.remove_live(&self.selected(lot), signing()).await;
        note(&format!("remove lot {lot}"), &outcome);
    }

    /// Runs a command of `capstan cluster` that takes a number of days. It may refuse.
    pub fn pay(&self, command: &str, lot: usize, days: usize, is_informed: bool) {
        let lot = &self.lots[lot];
        let mut words =
            format!("cluster {command} {days} --operators {}", common::words::listed(&lot.operators));
        if is_informed {
            self.write_deposits(lot, Payment { ether: lot.stake, kind: lot.kind, to: OWNER });
            words +=
                &format!(" {} --beacon-url {} --deposit-data {DEPOSITS}", waivers(&words), self.beacon.url());
        }
        let ended =
            Ended::of(self.chain.command(&format!("{words} --signer-key-file owner")).output().unwrap());
        println!("{words}: code {}", ended.code);
        assert!([0, 1, 3].contains(&ended.code), "{}", ended.stderr);
    }

    pub fn set_fee_recipient(&self, is_right: bool) {
        let to = if is_right { OWNER } else { STRANGER };
        self.send(OWNER, &format!("fees go to {to}"), &call::validator::set_fee_recipient(to));
    }

    /// Into a validator of the lot, from another one of the owner's or from one outside SSV, which may itself
    /// be waiting for more.
    pub fn consolidate(&self, lot: usize, rng: &mut Rng) {
        self.process_queues();
        let is_usable = |key: &PublicKeyBytes| {
            self.beacon
                .validator(*key)
                .is_some_and(|one| one.status == "active_ongoing" && one.credentials[0] == 2)
        };
        let Some(target) = self.lots[lot].keys().into_iter().find(is_usable) else { return };
        let own = self.lots[rng.below(self.lots.len())].keys().into_iter().rfind(is_usable);
        let source = own.filter(|source| *source != target).unwrap_or_else(|| self.outsider(rng));
        if rng.one_in(3) {
            println!("another one is consolidated into {source}");
            self.beacon.queue_consolidation(self.outsider(rng), source);
        }
        println!("{source} is consolidated into {target} of lot {lot}");
        self.beacon.queue_consolidation(source, target);
    }

    /// A new validator of the owner's that is not in SSV.
    fn outsider(&self, rng: &mut Rng) -> PublicKeyBytes {
        let key = PublicKeyBytes(std::array::from_fn(|_| rng.byte()));
        self.beacon.activate(key, credentials(2, OWNER), (32 + rng.next() % 500) * ETHER);
        key
    }

    pub fn withdraw_stake(&self, lot: usize, rng: &mut Rng) {
        let (key, ether) = (self.lots[lot].keys()[0], 1 + rng.next() % 500);
        if self.beacon.validator(key).is_some_and(|one| one.status == "active_ongoing") {
            println!("{ether} ETH are withdrawn from lot {lot}");
            self.beacon.queue_withdrawal(key, ether * ETHER);
        }
    }

    /// About the lot's next deposit, if it has one to make. Now and then the deposit data are wrong.
    pub fn question(&self, place: usize, rng: &mut Rng) -> Question {
        let lot = &self.lots[place];
        let ether = match lot.deposited {
            0 if lot.in_two_steps => Some(1),
            paid if paid < lot.stake => Some(lot.stake - paid),
            _ => rng.one_in(2).then(|| [1, 2, 3, 200][rng.below(4)]),
        };
        let (kind, to) = match rng.below(16) {
            0 => (lot.kind, STRANGER),
            1 => (1, OWNER),
            _ => (lot.kind, OWNER),
        };
        let deposit = ether.map(|ether| Payment { ether, kind, to });
        Question { lot: place, deposit, days: 1 + u32::from(rng.byte() % 7) }
    }

    fn write_deposits(&self, lot: &Lot, Payment { ether, kind, to }: Payment) {
        let withdrawal_credentials = credentials(kind, to);
        let terms = Terms {
            fork: FORK_VERSION,
            withdrawal_credentials,
            owner: OWNER,
            nonce: 0,
            amount: ether * ETHER,
        };
        let entry = |number: &u64| {
            let signed = Deposit::signed(&secret(*number), withdrawal_credentials, terms.amount);
            json!(terms.deposit(signed.key, signed.signature, "local"))
        };
        self.chain.place.write(
            DEPOSITS,
            &lot.numbers.iter().map(entry).collect::<Value>().to_string(),
            0o600,
        );
    }

    /// The report, and the days that it promises: those asked for, or the runway that it names if that is
    /// longer.
    pub async fn ask(&self, question: &Question, rng: &mut Rng) -> (Report, u64) {
        let (lot, mut check) = (&self.lots[question.lot], Check::default());
        (check.days, check.withdrawal, check.fee_recipient) = (question.days, Some(OWNER), Some(OWNER));
        check.is_top_up = lot.deposited >= lot.stake;
        check.operator_apis = lot.operators.map(|id| (OperatorId(id), self.nodes.api(id))).into();
        check.observer_api = Some(self.nodes.api(lot.operators[0]));
        check.deposits = question.deposit.map(|payment| {
            self.write_deposits(lot, payment);
            let files = vec![self.chain.place.path(DEPOSITS)];
            DepositData { files, withdrawal: OWNER, fork_version: Some(FORK_VERSION) }
        });
        self.nodes.reach(self.chain.block()).await;
        // The beacon chain is seen through the owner's own beacon node, or through a node.
        let staking = self.connect(rng.one_in(2)).await;
        let report = staking.check(&self.selected(question.lot), &check).await.unwrap();
        let text = serde_json::to_string(&report).unwrap();
        let named = text
            .split_once("has a runway of ")
            .map(|(_, rest)| rest.trim_start_matches("at most ").split(' ').next().unwrap().parse().unwrap());
        assert!(named.is_some() || report.ready != staking::Answer::Yes, "a yes names no runway: {text}");
        (report, named.unwrap_or(0).max(question.days.into()))
    }

    /// Makes the deposit that was asked about.
    pub fn stake(&mut self, question: &Question) {
        println!("deposited: {:?}", question.deposit);
        let lot = &mut self.lots[question.lot];
        self.beacon.state().deposits.extend(question.deposits(lot));
        lot.deposited += question.deposit.map_or(0, |payment| payment.ether);
    }

    /// Sees to what is wrong, where anything can be done.
    pub async fn mend(&mut self, question: &Question, harms: &[Harm], rng: &mut Rng) {
        let lot = question.lot;
        if harms.is_empty() {
            self.process_queues();
        }
        for harm in harms {
            match harm {
                Harm::NotRun if !self.cluster(OWNER, &self.lots[lot].operators).0.cluster.active => {
                    self.pay("reactivate --days", lot, 1 + rng.below(12), true);
                }
                Harm::NotRun => {
                    self.stranger_removes(lot);
                    self.remove(lot).await;
                    self.lots[lot].operators = COMMITTEES[rng.below(2)];
                    self.register(lot, rng).await;
                }
                Harm::Fees => self.set_fee_recipient(true),
                Harm::Runway | Harm::Report => self.pay("deposit --days", lot, 3 + rng.below(12), true),
                Harm::Withdrawal | Harm::Idle => self.lots[lot].is_given_up = rng.one_in(2),
            }
        }
    }
}
