//! A chain with registrations, as an execution client tells it: headers and logs, as text that is made when
//! it is asked for.

use alloy_primitives::{Bloom, BloomInput, U256, hex, keccak256};
use anyhow::Result;
use contracts_abi::{Cluster, RegistryEvent};
use parking_lot::RwLock;
use rayon::prelude::*;
use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::atomic::{AtomicU64, Ordering};
use test_support::execution::abi;
use types::receipts::{self, Receipt};
use types::rules::Deployment;
use types::{Address, PublicKeyBytes, Root};

use super::corpus::Registration;
use crate::commands::support::unix_seconds;

/// Of every validator, where there is one committee.
pub const OPERATORS: [u64; 4] = [1, 2, 3, 4];
/// Logs of other contracts in a full block. Their bloom filter says "maybe" of more than half of all
/// contracts.
const FOREIGN_LOGS: u64 = 300;
/// Seconds between two blocks, unless a chain says otherwise.
const BLOCK_SECONDS: u64 = 12;

pub const CONTRACT: Address = Address::repeat_byte(0xc0);
pub const DEPLOYMENT: Deployment = Deployment { chain_id: 31_337, contract: CONTRACT };

/// A log without its place: the address and the topics as they stand in the filter, and the rest as text.
#[derive(Clone)]
pub struct Log {
    address: Address,
    topics: Vec<Root>,
    data: String,
}

/// What a chain is like.
pub struct Shape {
    /// The block the contract was deployed in; there is nothing before.
    pub first: u64,
    /// The newest block.
    pub head: u64,
    /// Of ten blocks, so many are full.
    pub full: u64,
    /// Whether there is another block every few seconds.
    pub grows: bool,
}

pub struct Chain {
    pub shape: Shape,
    events: RwLock<BTreeMap<u64, Vec<Log>>>,
    foreign_logs: Vec<Log>,
    foreign_bloom: Bloom,
    /// Unix seconds of the head at the start.
    start: u64,
    block_seconds: u64,
    /// Blocks that came faster than the clock.
    mined: AtomicU64,
}

impl Chain {
    /// Has the registrations evenly over all its blocks.
    pub fn new(shape: Shape, registrations: &[Registration]) -> Result<Self> {
        let operators = OPERATORS.map(|id| operator(id, &format!("operator {id}")));
        let mut events = BTreeMap::from([(shape.first, Vec::from(operators))]);
        let blocks = shape.head.saturating_sub(shape.first).saturating_sub(1);
        let count = u64::try_from(registrations.len())?.max(1);
        let logs = registrations.par_iter().map(registration).collect::<Result<Vec<_>>>()?;
        for (index, log) in (0..).zip(logs) {
            let place = blocks.saturating_mul(index) / count;
            let number = shape.first.saturating_add(1).saturating_add(place);
            events.entry(number).or_default().push(log);
        }
        Ok(Self::of(shape, events, unix_seconds()?))
    }

    /// With these logs of the contract, by block. `start` are the Unix seconds of the newest block.
    pub fn of(shape: Shape, events: BTreeMap<u64, Vec<Log>>, start: u64) -> Self {
        let foreign_logs = foreign_logs();
        let mut foreign_bloom = Bloom::ZERO;
        foreign_logs.iter().for_each(|log| foreign_bloom.accrue_raw_log(log.address, &log.topics));
        Self {
            shape,
            events: RwLock::new(events),
            foreign_logs,
            foreign_bloom,
            start,
            block_seconds: BLOCK_SECONDS,
            mined: AtomicU64::default(),
        }
    }

    /// With another block every so many seconds.
    pub fn with_block_seconds(self, block_seconds: u64) -> Self {
        Self { block_seconds, ..self }
    }

    /// The newest block.
    pub fn head(&self) -> u64 {
        let since =
            if self.shape.grows { unix_seconds().unwrap_or_default().saturating_sub(self.start) } else { 0 };
        self.shape
            .head
            .saturating_add(since / self.block_seconds)
            .saturating_add(self.mined.load(Ordering::Relaxed))
    }

    /// Adds blocks at once.
    pub fn mine(&self, blocks: u64) {
        self.mined.fetch_add(blocks, Ordering::Relaxed);
    }

    /// Puts logs into the next block.
    pub fn add(&self, logs: Vec<Log>) {
        self.add_each(vec![logs]);
    }

    /// Puts logs into the blocks from the next one on.
    pub fn add_each(&self, blocks: Vec<Vec<Log>>) {
        let mut events = self.events.write();
        for (number, logs) in (self.head().saturating_add(1)..).zip(blocks) {
            events.entry(number).or_default().extend(logs);
        }
    }

    fn is_full(&self, number: u64) -> bool {
        number % 10 < self.shape.full
    }

    pub fn header(&self, number: u64) -> String {
        if !(self.shape.first..=self.head()).contains(&number) {
            return "null".to_owned();
        }
        let mut bloom = if self.is_full(number) { self.foreign_bloom } else { Bloom::ZERO };
        let events = self.events.read();
        let own = events.get(&number).into_iter().flatten();
        own.for_each(|log| bloom.accrue_raw_log(log.address, &log.topics));
        let (hash, parent) = (hash(number), hash(number.saturating_sub(1)));
        let (newer, older) = (number.saturating_sub(self.shape.head), self.shape.head.saturating_sub(number));
        let time = self
            .start
            .saturating_add(newer.saturating_mul(self.block_seconds))
            .saturating_sub(older.saturating_mul(self.block_seconds));
        format!(
            "{{\"number\":\"{number:#x}\",\"hash\":\"{hash}\",\"parentHash\":\"{parent}\",\"timestamp\":\"{time:#x}\",\"logsBloom\":\"{bloom}\"}}"
        )
    }

    /// The contract's logs of these blocks whose topics are wanted, separated by commas.
    pub fn logs(&self, numbers: RangeInclusive<u64>, is_wanted: impl Fn(&[Root]) -> bool) -> String {
        let events = self.events.read();
        let numbers = *numbers.start()..=(*numbers.end()).min(self.head());
        if numbers.is_empty() {
            return String::new();
        }
        let mut found = Vec::new();
        for (number, logs) in events.range(numbers) {
            if logs.iter().any(|log| is_wanted(&log.topics)) {
                let texts = logs.iter().zip(self.logs_json(*number, logs.iter()));
                found.extend(texts.filter(|(log, _)| is_wanted(&log.topics)).map(|(_, text)| text));
            }
        }
        found.join(",")
    }

    /// Every log of a block.
    pub fn all_logs(&self, number: u64) -> String {
        let events = self.events.read();
        let own = events.get(&number).into_iter().flatten();
        let others = self.foreign_logs.iter().filter(|_| self.is_full(number));
        self.logs_json(number, own.chain(others)).join(",")
    }

    /// The same as receipts: the contract's logs are of the first transaction, and each other transaction has
    /// three.
    pub fn receipts(&self, number: u64) -> Vec<Receipt> {
        let events = self.events.read();
        let others = self.foreign_logs.chunks(3).filter(|_| self.is_full(number));
        let log = |log: &Log| receipts::Log {
            address: log.address,
            topics: log.topics.clone(),
            data: hex::decode(&log.data).unwrap_or_default(),
        };
        let receipt = |(count, logs): (u64, &[Log])| Receipt {
            kind: 2,
            succeeded: true,
            cumulative_gas: count * 200_000,
            logs: logs.iter().map(log).collect(),
        };
        (1..).zip(events.get(&number).map(Vec::as_slice).into_iter().chain(others)).map(receipt).collect()
    }

    fn logs_json<'a>(&self, number: u64, logs: impl Iterator<Item = &'a Log>) -> Vec<String> {
        let hash = hash(number);
        let log = |(index, log): (u64, &Log)| {
            let topics: Vec<String> = log.topics.iter().map(|topic| format!("\"{topic}\"")).collect();
            format!(
                "{{\"address\":\"{}\",\"topics\":[{}],\"data\":\"{}\",\"blockNumber\":\"{number:#x}\",\"blockHash\":\"{hash}\",\"transactionIndex\":\"0x0\",\"logIndex\":\"{index:#x}\",\"removed\":false}}",
                log.address,
                topics.join(","),
                log.data
            )
        };
        (0..).zip(logs).map(log).collect()
    }
}

/// The hash of a block ends with its number, so that the block can be told from it.
pub fn hash(number: u64) -> Root {
    let mut hash = keccak256(number.to_be_bytes());
    hash[24..].copy_from_slice(&number.to_be_bytes());
    hash
}

/// The number of the block with this hash.
pub fn number_of(hash: Root) -> u64 {
    hash.last_chunk().copied().map_or(0, u64::from_be_bytes)
}

/// Logs of others whose filter does not exclude the contract.
fn foreign_logs() -> Vec<Log> {
    let log = |seed: u64, place: u64| {
        let word = |part: u64| keccak256([seed, place, part].map(u64::to_be_bytes).concat());
        let address = Address::from_word(word(9));
        Log { address, topics: (0..4).map(word).collect(), data: "0x".to_owned() }
    };
    let candidates = (0..).map(|seed| (0..FOREIGN_LOGS).map(|place| log(seed, place)).collect::<Vec<_>>());
    let hides = |foreign_logs: &Vec<Log>| {
        let mut bloom = Bloom::ZERO;
        foreign_logs.iter().for_each(|log| bloom.accrue_raw_log(log.address, &log.topics));
        bloom.contains_input(BloomInput::Raw(CONTRACT.as_slice()))
    };
    candidates.into_iter().find(hides).unwrap_or_default()
}

/// The cluster, which nodes do not read.
const CLUSTER: Cluster = Cluster { validator_count: 1, ..Cluster::NEW };

/// What the contract logs.
pub fn log(event: &RegistryEvent) -> Log {
    let (topics, data) = abi::encode(event);
    Log { address: CONTRACT, topics, data: hex::encode_prefixed(data) }
}

/// An operator with this public key, as its text is.
pub fn operator(operator_id: u64, key: &str) -> Log {
    let owner = Address::repeat_byte(0xee);
    log(&RegistryEvent::OperatorAdded { operator_id, owner, public_key: key.into(), fee: U256::ZERO })
}

fn registration(registration: &Registration) -> Result<Log> {
    Ok(validator(registration.owner(), &OPERATORS, &registration.key, registration.shares(&OPERATORS)?))
}

/// A validator of these operators. `shares` begin with the signature of owner and nonce.
pub fn validator(owner: Address, operators: &[u64], key: &PublicKeyBytes, shares: Vec<u8>) -> Log {
    let (operator_ids, public_key) = (operators.into(), key.0.into());
    log(&RegistryEvent::ValidatorAdded { owner, operator_ids, public_key, shares, cluster: CLUSTER })
}
