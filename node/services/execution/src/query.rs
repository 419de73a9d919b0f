//! Filters for logs.

use alloy_primitives::{Bloom, BloomInput};
use serde_json::{Value, json};
use types::{Address, Root};

use crate::wire::RawLog;

/// A bloom filter with fewer set bits is sparse: its false positive rate for the contract's address is below
/// one in a hundred.
const SPARSE_BITS: u32 = 440;

/// A filter for the contract's logs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Query {
    /// The contract.
    pub contract: Address,
    /// Allowed topics per position, as in `eth_getLogs`; empty means any.
    pub topics: Vec<Vec<Root>>,
}

impl Query {
    /// Every log of a contract.
    pub const fn all(contract: Address) -> Self {
        Self { contract, topics: Vec::new() }
    }

    /// The `eth_getLogs` filter, without block range.
    pub fn filter(&self) -> Value {
        let mut filter = json!({ "address": self.contract });
        if !self.topics.is_empty() {
            let place = |topics: &Vec<Root>| if topics.is_empty() { Value::Null } else { json!(topics) };
            filter["topics"] = self.topics.iter().map(place).collect();
        }
        filter
    }

    /// Whether `log` matches.
    pub fn takes(&self, log: &RawLog) -> bool {
        self.matches_address_and_topics(log.address, &log.topics)
    }

    /// Whether this address and topics match.
    pub(crate) fn matches_address_and_topics(&self, address: Address, given: &[Root]) -> bool {
        let fits = |(place, topics): (usize, &Vec<Root>)| {
            topics.is_empty() || given.get(place).is_some_and(|topic| topics.contains(topic))
        };
        address == self.contract && self.topics.iter().enumerate().all(fits)
    }

    /// Returns `false` if a block with this bloom filter certainly has no matching log. A sparse filter is
    /// rarely wrong about the address, so topics are not tested: fewer tested bits hide fewer missing logs.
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
