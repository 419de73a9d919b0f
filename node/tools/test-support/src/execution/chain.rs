//! An execution chain in memory, with branches, true bloom filters and receipts, and logs of other contracts between those of the registry.

use std::sync::OnceLock;
use std::time::UNIX_EPOCH;

use alloy_primitives::{Bloom, U64, hex, keccak256};
use contracts_abi::RegistryEvent;
use serde_json::{Value, json};
use types::receipts::{self, Receipt, ReceiptProof, ReceiptTrie};
use types::{Address, Root};

use super::abi::encode;
use super::events::contract;

/// Topics and data.
pub type Log = (Vec<Root>, Vec<u8>);

/// What headers have for a bloom filter.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Filters {
    /// That of their logs.
    #[default]
    True,
    /// Every bit is set (EIP-7668).
    Ones,
    /// No bit is set.
    Zero,
    /// `0x`.
    Empty,
    /// There is no such field.
    Absent,
}

struct Block {
    hash: Root,
    parent: Root,
    timestamp: u64,
    bloom: Bloom,
    filter: Filters,
    numbers_by_receipt: bool,
    logs: Vec<(Address, Log)>,
    events: Vec<RegistryEvent>,
    receipts_root: OnceLock<Root>,
}

/// Of each transaction.
const GAS: u64 = 50_000;

impl Block {
    fn trie(&self) -> ReceiptTrie {
        let log = |(address, (topics, data)): &(Address, Log)| receipts::Log {
            address: *address,
            topics: topics.clone(),
            data: data.clone(),
        };
        let receipt = |(logs, count): (&[(Address, Log)], u64)| Receipt {
            kind: 2,
            succeeded: true,
            cumulative_gas: count * GAS,
            logs: logs.iter().map(log).collect(),
        };
        ReceiptTrie::new(&self.logs.chunks(2).zip(1..).map(receipt).collect::<Vec<_>>())
    }
}

/// The blocks of the present branch.
pub struct Chain {
    blocks: Vec<Block>,
    /// Makes the blocks of a branch differ from those of another.
    branch: u64,
    /// Unix seconds of block 0: now, so that heads are fresh.
    time: u64,
    /// The bloom filters deny the contract's logs, as a client does whose index is broken.
    pub blind_blooms: bool,
    /// Of the blocks that are mined from now on.
    pub filters: Filters,
    /// In the blocks that are mined from now on, each receipt numbers its logs from 0 (EIP-8116).
    pub numbers_by_receipt: bool,
}

impl Chain {
    /// Block 0 only.
    #[expect(clippy::new_without_default, reason = "one name is enough")]
    pub fn new() -> Self {
        let time = UNIX_EPOCH.elapsed().unwrap().as_secs();
        let (filters, numbers_by_receipt) = Default::default();
        let mut chain =
            Self { blocks: Vec::new(), branch: 0, time, blind_blooms: false, filters, numbers_by_receipt };
        chain.mine(&[]);
        chain
    }

    fn at(&self, number: u64) -> Option<&Block> {
        self.blocks.get(usize::try_from(number).ok()?)
    }

    /// The number of the newest block.
    pub fn head(&self) -> u64 {
        self.blocks.len() as u64 - 1
    }

    /// The hash of a block.
    pub fn hash(&self, number: u64) -> Root {
        self.at(number).unwrap().hash
    }

    /// The Unix seconds of a block.
    pub fn time(&self, number: u64) -> u64 {
        self.at(number).unwrap().timestamp
    }

    /// The events that a block was mined with.
    pub fn events(&self, number: u64) -> &[RegistryEvent] {
        self.at(number).map_or(&[], |block| &block.events)
    }

    /// One block with these events.
    pub fn mine(&mut self, events: &[RegistryEvent]) {
        self.mine_among(events, 0);
    }

    /// The same, with so many logs of other contracts.
    pub fn mine_among(&mut self, events: &[RegistryEvent], strangers: u64) {
        self.add(events.iter().map(encode).collect(), events, strangers);
    }

    /// One block with these logs.
    pub fn mine_logs(&mut self, logs: Vec<Log>) {
        self.add(logs, &[], 0);
    }

    /// Blocks without logs.
    pub fn mine_empty(&mut self, count: u64) {
        (0..count).for_each(|_| self.mine(&[]));
    }

    fn add(&mut self, own: Vec<Log>, events: &[RegistryEvent], strangers: u64) {
        let (number, mut bloom) = (self.blocks.len() as u64, Bloom::ZERO);
        let parent = self.blocks.last().map_or(Root::ZERO, |block| block.hash);
        let mut logs: Vec<_> = own.into_iter().map(|log| (contract(), log)).collect();
        for stranger in 0..strangers {
            let name = keccak256([number, self.branch, stranger].map(u64::to_be_bytes).concat());
            let topics = (0..4).map(|place| name ^ Root::repeat_byte(place)).collect();
            // Before, between and after.
            logs.insert(
                usize::from(name[0]) % (logs.len() + 1),
                (Address::from_word(name), (topics, Vec::new())),
            );
        }
        let mut identity = [parent.as_slice(), &number.to_be_bytes(), &self.branch.to_be_bytes()].concat();
        for (address, (topics, data)) in &logs {
            bloom.accrue_raw_log(*address, topics);
            identity.extend(topics.concat().iter().chain(data));
        }
        let (hash, timestamp) = (keccak256(identity), self.time + number);
        let (filter, numbers_by_receipt, events) = (self.filters, self.numbers_by_receipt, events.to_vec());
        self.blocks.push(Block {
            hash,
            parent,
            timestamp,
            bloom,
            filter,
            numbers_by_receipt,
            logs,
            events,
            receipts_root: OnceLock::new(),
        });
    }

    /// Makes every block younger by so many seconds, or older.
    pub fn shift(&mut self, seconds: i64) {
        self.blocks
            .iter_mut()
            .for_each(|block| block.timestamp = block.timestamp.saturating_add_signed(seconds));
    }

    /// Drops the last `depth` blocks; what is mined next is another branch.
    pub fn fork(&mut self, depth: u64) {
        self.blocks.truncate(self.blocks.len() - usize::try_from(depth).unwrap());
        self.branch += 1;
    }

    /// The block with this hash, if it is of the present branch.
    pub fn number_of(&self, hash: Root) -> Option<u64> {
        self.blocks.iter().position(|block| block.hash == hash).map(|index| index as u64)
    }

    /// A header as JSON-RPC tells it.
    pub fn header(&self, number: u64) -> Value {
        let Some(block) = self.at(number) else { return Value::Null };
        let transactions = block.logs.len().div_ceil(2);
        let mut header = json!({
            "number": U64::from(number), "hash": block.hash, "parentHash": block.parent, "timestamp": U64::from(block.timestamp),
            "gasUsed": U64::from(transactions as u64 * GAS), "transactions": vec![Root::ZERO; transactions],
            "gasLimit": U64::from(60_000_000), "receiptsRoot": block.receipts_root.get_or_init(|| block.trie().root()),
        });
        header["logsBloom"] = match if self.blind_blooms { Filters::Zero } else { block.filter } {
            Filters::True => json!(block.bloom),
            Filters::Ones => json!(Bloom::repeat_byte(0xff)),
            Filters::Zero => json!(Bloom::ZERO),
            Filters::Empty => json!("0x"),
            Filters::Absent => return header,
        };
        header
    }

    /// The logs of a block from the addresses that are wanted, in pairs that share a transaction.
    pub fn logs(&self, number: u64, is_wanted: impl Fn(&Address) -> bool) -> Vec<Value> {
        let Some(block) = self.at(number) else { return Vec::new() };
        let log = |(index, (address, (topics, data))): (usize, &(Address, Log))| {
            json!({
                "address": address, "topics": topics, "data": hex::encode_prefixed(data),
                "blockNumber": U64::from(number), "blockHash": block.hash,
                "transactionIndex": U64::from(index / 2), "removed": false,
                "logIndex": U64::from(if block.numbers_by_receipt { index % 2 } else { index }),
            })
        };
        block.logs.iter().enumerate().filter(|(_, (address, _))| is_wanted(address)).map(log).collect()
    }

    /// The receipts of a block.
    pub fn receipts(&self, number: u64) -> Value {
        let receipt = |(logs, count): (&[Value], u64)| {
            json!({
                "type": "0x2", "status": "0x1", "cumulativeGasUsed": U64::from(count * GAS),
                "blockHash": self.hash(number), "logs": logs,
            })
        };
        let logs = self.logs(number, |_| true);
        self.at(number).map_or(Value::Null, |_| logs.chunks(2).zip(1..).map(receipt).collect())
    }

    /// The proof of each receipt of a block.
    pub fn proofs(&self, number: u64) -> Vec<ReceiptProof> {
        let trie = self.at(number).unwrap().trie();
        (0..).map_while(|index| trie.prove(number, index)).collect()
    }
}
