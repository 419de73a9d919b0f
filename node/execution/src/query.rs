//! Which logs are asked for.

use alloy_primitives::{Bloom, BloomInput};
use serde_json::{Value, json};
use types::{Address, Root};

use crate::wire::RawLog;

/// Bits set in a filter below which it is believed: one in a hundred blocks without logs of the contract looks as if it had some.
const SPARSE_BITS: u32 = 440;

/// Which logs of the contract are asked for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Query {
    /// The contract.
    pub contract: Address,
    /// At each place one of these; an empty list means any. As in `eth_getLogs`.
    pub topics: Vec<Vec<Root>>,
}

impl Query {
    /// Every log of a contract.
    pub const fn all(contract: Address) -> Self {
        Self { contract, topics: Vec::new() }
    }

    /// As `eth_getLogs` takes it, without the blocks.
    pub fn filter(&self) -> Value {
        let mut filter = json!({ "address": self.contract });
        if !self.topics.is_empty() {
            let place = |topics: &Vec<Root>| if topics.is_empty() { Value::Null } else { json!(topics) };
            filter["topics"] = self.topics.iter().map(place).collect();
        }
        filter
    }

    /// Whether a log is one of those.
    pub fn takes(&self, log: &RawLog) -> bool {
        self.fits(log.address, &log.topics)
    }

    /// The same for a log's address and topics.
    pub(crate) fn fits(&self, address: Address, given: &[Root]) -> bool {
        let fits = |(place, topics): (usize, &Vec<Root>)| {
            topics.is_empty() || given.get(place).is_some_and(|topic| topics.contains(topic))
        };
        address == self.contract && self.topics.iter().enumerate().all(fits)
    }

    /// False when a block with this filter certainly holds none of them. A sparse filter is hardly ever wrong about the contract, so its word on
    /// the topics is not needed: the fewer bits a hole has to hide behind the better.
    pub fn may_be_in(&self, bloom: &Bloom) -> bool {
        let holds = |bytes: &[u8]| bloom.contains_input(BloomInput::Raw(bytes));
        let mut places = self.topics.iter().filter(|topics| !topics.is_empty());
        holds(self.contract.as_slice())
            && (is_sparse(bloom) || places.all(|topics| topics.iter().any(|topic| holds(topic.as_slice()))))
    }
}

/// Whether few bits are set in a filter.
fn is_sparse(bloom: &Bloom) -> bool {
    bloom.iter().map(|byte| byte.count_ones()).sum::<u32>() < SPARSE_BITS
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sparse_filter_with_the_contract_is_doubted_whatever_topics_it_has() {
        let (contract, topic) = (Address::repeat_byte(7), Root::repeat_byte(8));
        let query = Query { contract, topics: vec![vec![topic]] };
        let mut bloom = Bloom::ZERO;
        assert!(!query.may_be_in(&bloom));
        bloom.accrue(BloomInput::Raw(contract.as_slice()));
        assert!(is_sparse(&bloom) && query.may_be_in(&bloom));
        for other in (0_u64..).map(|number| Root::left_padding_from(&number.to_be_bytes())) {
            if !is_sparse(&bloom) {
                break;
            }
            bloom.accrue(BloomInput::Raw(other.as_slice()));
        }
        assert_eq!(query.may_be_in(&bloom), bloom.contains_input(BloomInput::Raw(topic.as_slice())));
        bloom.accrue(BloomInput::Raw(topic.as_slice()));
        assert!(query.may_be_in(&bloom));
    }
}
