//! Which of several beacon nodes' blocks is proposed (`decisions/0134-the-best-block.md`).

use crate::api::builders::BidTerms;
use crate::http::Reply;
use crate::http::error::NodeName;
use std::cmp::Reverse;
use types::beacon::gloas::proposal::OwnPayload;
use types::beacon::{AnyProposedBlock, ProposedBlock};
use types::preset::{ByPreset, Preset};
use types::{Address, Root};

/// The boost factor that counts a builder's block at face value.
const NEUTRAL_BOOST: u128 = 100;
const WEI_PER_GWEI: u128 = 1_000_000_000;

/// A block's execution payload details, read without any hashing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PayloadFacts {
    /// Root of the parent beacon block.
    pub parent: Root,
    /// The hash of the execution block.
    pub hash: Root,
    /// The parent execution block's hash; known from Gloas on, where a parent's payload can be skipped.
    pub parent_hash: Option<Root>,
    /// The fee recipient that the block names. A self-built bid pays nothing, and need not name one.
    pub fee_recipient: Option<Address>,
    /// Whether a builder built the payload (Gloas on).
    pub is_builders: Option<bool>,
    /// The builder's total bid, from Gloas on.
    pub bid_wei: Option<u128>,
    /// The part of the bid merely promised.
    pub promised_wei: u128,
}

impl PayloadFacts {
    /// Reads a blinded or full block.
    #[must_use]
    pub fn of(block: &AnyProposedBlock) -> Self {
        match block {
            ByPreset::Mainnet(block) => Self::read(block),
            ByPreset::Minimal(block) => Self::read(block),
        }
    }

    /// Reads a block, taking the fee recipient from its separate payload if there is one.
    #[must_use]
    pub fn with_payload(block: &AnyProposedBlock, payload: Option<&OwnPayload>) -> Self {
        let facts = Self::of(block);
        let paid = payload.map(|own| own.envelope.payload.fee_recipient);
        Self { fee_recipient: paid.or(facts.fee_recipient), ..facts }
    }

    fn read<P: Preset>(block: &ProposedBlock<P>) -> Self {
        let fee_recipient = Some(block.fee_recipient());
        let facts = |parent, hash| Self {
            parent,
            hash,
            parent_hash: None,
            fee_recipient,
            is_builders: None,
            bid_wei: None,
            promised_wei: 0,
        };
        match block {
            ProposedBlock::BlindedCapella(it) => {
                facts(it.parent_root, it.body.execution_payload_header.block_hash)
            }
            ProposedBlock::BlindedDeneb(it) => {
                facts(it.parent_root, it.body.execution_payload_header.block_hash)
            }
            ProposedBlock::BlindedElectra(it) | ProposedBlock::BlindedFulu(it) => {
                facts(it.parent_root, it.body.execution_payload_header.block_hash)
            }
            ProposedBlock::Capella(it) => facts(it.parent_root, it.body.execution_payload.block_hash),
            ProposedBlock::Deneb(it) => {
                facts(it.block.parent_root, it.block.body.execution_payload.block_hash)
            }
            ProposedBlock::Electra(it) => {
                facts(it.block.parent_root, it.block.body.execution_payload.block_hash)
            }
            ProposedBlock::Fulu(it) => {
                facts(it.block.parent_root, it.block.body.execution_payload.block_hash)
            }
            ProposedBlock::Gloas(it) => {
                let bid = &it.block.body.signed_execution_payload_bid.message;
                let gwei = u128::from(bid.value).saturating_add(bid.execution_payment.into());
                let is_builders = !bid.is_self_built();
                Self {
                    parent_hash: Some(bid.parent_block_hash),
                    fee_recipient: fee_recipient.filter(|named| is_builders || *named != Address::ZERO),
                    is_builders: Some(is_builders),
                    bid_wei: is_builders.then(|| gwei.saturating_mul(WEI_PER_GWEI)),
                    promised_wei: u128::from(bid.execution_payment).saturating_mul(WEI_PER_GWEI),
                    ..facts(it.block.parent_root, bid.block_hash)
                }
            }
        }
    }
}

/// A block's value, as reported by its beacon node.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct ReportedValue {
    payload_wei: Option<u128>,
    consensus_wei: Option<u128>,
    /// Lodestar reported a local payload, even if blinded.
    is_local: bool,
}

/// A block's value in a JSON response. An unparsable value counts as unknown, not an error.
#[derive(Default, serde::Deserialize)]
#[serde(default)]
struct AppraisalJson {
    execution_payload_value: Option<String>,
    consensus_block_value: Option<String>,
    execution_payload_source: Option<String>,
}

impl ReportedValue {
    /// Reads the response headers, or the JSON body where they are missing.
    pub fn of(reply: &Reply) -> Self {
        let lacks_value = reply.payload_wei.is_none() || reply.consensus_wei.is_none();
        let json = lacks_value && reply.encoding == crate::http::Encoding::Json;
        let json: Option<AppraisalJson> = json.then(|| serde_json::from_slice(&reply.body).ok()).flatten();
        let json = json.unwrap_or_default();
        let wei = |text: Option<String>| text?.parse().ok();
        Self {
            payload_wei: reply.payload_wei.or_else(|| wei(json.execution_payload_value)),
            consensus_wei: reply.consensus_wei.or_else(|| wei(json.consensus_block_value)),
            is_local: reply.is_local_payload || json.execution_payload_source.as_deref() == Some("engine"),
        }
    }
}

/// A summary of a candidate block built by one beacon node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BlockOffer {
    /// The node.
    pub node: NodeName,
    /// The block's payload details.
    pub facts: PayloadFacts,
    /// Whether a builder made the payload.
    pub is_builders: bool,
    /// What the payload pays the proposer, if known.
    pub payload_wei: Option<u128>,
    /// The part of that which is promised beyond what its builder is trusted with, and so does not count.
    pub untrusted_wei: u128,
    /// The block's consensus layer reward, if reported.
    pub consensus_wei: Option<u128>,
    /// The boost factor for a builder's payload, in percent.
    pub boost: u64,
}

impl BlockOffer {
    pub(crate) fn new(
        node: NodeName,
        (block, payload): (&AnyProposedBlock, Option<&OwnPayload>),
        said: ReportedValue,
        BidTerms { boost, max_execution_payment }: BidTerms,
    ) -> Self {
        let facts = PayloadFacts::with_payload(block, payload);
        let untrusted_wei =
            facts.promised_wei.saturating_sub(u128::from(max_execution_payment).saturating_mul(WEI_PER_GWEI));
        let is_builders = facts.is_builders.unwrap_or(block.is_blinded() && !said.is_local);
        // Prysm reports 0 for a value it has not computed. A local payload can be worth 0, but no builder
        // bids that.
        let payload_wei = said.payload_wei.filter(|wei| *wei > 0 || !is_builders);
        Self {
            node,
            facts,
            boost,
            is_builders,
            // Of a bid, Lighthouse 9.0.0 reports all that is promised, and Prysm 7.5.0 nothing of that.
            payload_wei: facts.bid_wei.or(payload_wei),
            untrusted_wei,
            consensus_wei: said.consensus_wei.filter(|wei| *wei > 0),
        }
    }

    /// Whether the fee recipient differs from `wanted`. Before Gloas a builder names itself, and pays in a
    /// transaction.
    pub(crate) fn has_wrong_fee_recipient(&self, wanted: Option<Address>) -> bool {
        let names_proposer = !self.is_builders || self.facts.is_builders.is_some();
        names_proposer && wanted.is_some() && wanted != self.facts.fee_recipient
    }
}

/// Sorts blocks on equally good parents, best first. Ties keep their existing order.
pub(crate) fn sort_by_worth<T>(offers: &mut [(BlockOffer, T)], fee_recipient: Option<Address>) {
    let all = || offers.iter().map(|(offer, _)| offer);
    // A block that skips its parent's payload gets two slots' fees. No block shows whether it does, so the
    // first is the baseline.
    let first = all().next().map(|offer| offer.facts);
    let is_apart = |facts: PayloadFacts| {
        first.is_some_and(|first| first.parent == facts.parent && first.parent_hash != facts.parent_hash)
    };
    // If a value is unknown, prefer builders: a beacon node returns their block only if it beats its own.
    let by_origin = all().any(|offer| offer.payload_wei.is_none());
    let counts_consensus = all().all(|offer| offer.consensus_wei.is_some());
    offers.sort_by_cached_key(|(offer, _)| {
        let (choice, weight) = match offer.boost {
            _ if !offer.is_builders => (OriginRank::ByValue, NEUTRAL_BOOST),
            0 => (OriginRank::Last, NEUTRAL_BOOST),
            boost if by_origin || boost == u64::MAX => (OriginRank::First, NEUTRAL_BOOST),
            boost => (OriginRank::ByValue, boost.into()),
        };
        let consensus = offer.consensus_wei.filter(|_| counts_consensus).unwrap_or_default();
        let trusted = offer.payload_wei.unwrap_or_default().saturating_sub(offer.untrusted_wei);
        let payload = trusted.saturating_mul(weight);
        let value = payload.saturating_add(consensus.saturating_mul(NEUTRAL_BOOST));
        (is_apart(offer.facts), offer.has_wrong_fee_recipient(fee_recipient), choice, Reverse(value))
    });
}

/// A block's rank by origin, which is compared before value.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum OriginRank {
    First,
    ByValue,
    Last,
}

#[cfg(test)]
mod tests {
    use super::*;

    const OWNER: Address = Address::repeat_byte(7);

    fn offer(is_builders: bool, payload_wei: Option<u128>) -> BlockOffer {
        let fee_recipient = Some(if is_builders { Address::repeat_byte(9) } else { OWNER });
        let (parent, hash) = (Root::repeat_byte(20), Root::ZERO);
        BlockOffer {
            node: NodeName::of(&"http://127.0.0.1:1".parse().unwrap()),
            facts: PayloadFacts {
                parent,
                hash,
                parent_hash: None,
                fee_recipient,
                is_builders: None,
                bid_wei: None,
                promised_wei: 0,
            },
            boost: 100,
            is_builders,
            payload_wei,
            untrusted_wei: 0,
            consensus_wei: Some(10),
        }
    }

    fn local(wei: u128) -> BlockOffer {
        offer(false, Some(wei))
    }

    fn builders(wei: u128) -> BlockOffer {
        offer(true, Some(wei))
    }

    fn best<const N: usize>(boost: u64, offers: [BlockOffer; N]) -> usize {
        place_of_best(offers.map(|offer| BlockOffer { boost, ..offer }))
    }

    fn place_of_best<const N: usize>(offers: [BlockOffer; N]) -> usize {
        let mut offers: Vec<_> = offers.into_iter().zip(0..).collect();
        sort_by_worth(&mut offers, Some(OWNER));
        offers[0].1
    }

    #[test]
    fn the_block_that_pays_most_wins_and_of_equals_the_first() {
        assert_eq!(best(100, [local(50), builders(51), builders(49)]), 1);
        assert_eq!(best(100, [builders(49), local(50)]), 1);
        assert_eq!(best(100, [local(50), builders(50)]), 0);
        assert_eq!(best(100, [local(u128::MAX), builders(u128::MAX)]), 0);
    }

    #[test]
    fn the_boost_weighs_builders_payloads_alone() {
        assert_eq!(best(90, [builders(110), local(100)]), 1);
        assert_eq!(best(90, [local(100), builders(112)]), 1);
        assert_eq!(best(0, [builders(1_000), local(0)]), 1);
        assert_eq!(best(u64::MAX, [local(1_000), builders(0)]), 1);
        assert_eq!(best(u64::MAX, [builders(1 << 70), builders(1 << 71)]), 1);
    }

    #[test]
    fn each_builder_counts_with_its_own_boost() {
        let boosted = |boost, wei| BlockOffer { boost, ..builders(wei) };
        assert_eq!(place_of_best([builders(110), boosted(120, 100)]), 1);
        assert_eq!(place_of_best([boosted(0, 1_000), builders(1)]), 1);
    }

    #[test]
    fn a_block_on_another_payload_of_the_same_parent_does_not_outbid_the_first() {
        let on = |payload, mut offer: BlockOffer| {
            offer.facts.parent_hash = Some(Root::repeat_byte(payload));
            offer
        };
        assert_eq!(best(100, [on(1, local(50)), on(2, local(100)), on(1, local(51))]), 2);
    }

    #[test]
    fn the_reward_of_the_beacon_chain_counts_where_all_nodes_tell_it() {
        let full = BlockOffer { consensus_wei: Some(30), ..local(40) };
        assert_eq!(best(100, [local(50), full.clone()]), 1);
        assert_eq!(best(100, [full, BlockOffer { consensus_wei: None, ..local(50) }]), 1);
    }

    #[test]
    fn without_a_value_a_builders_block_is_preferred() {
        assert_eq!(best(100, [local(50), offer(true, None)]), 1);
        assert_eq!(best(100, [offer(false, None), builders(1)]), 1);
    }

    #[test]
    fn no_value_makes_up_for_another_recipient() {
        let changed = |mut offer: BlockOffer, change: fn(&mut PayloadFacts)| {
            change(&mut offer.facts);
            offer
        };
        let elsewhere = changed(local(1_000), |facts| facts.fee_recipient = Some(Address::ZERO));
        assert_eq!(best(100, [elsewhere, local(1)]), 1);
        let bid = changed(builders(1_000), |facts| facts.is_builders = Some(true));
        assert_eq!(best(100, [bid, local(1)]), 1, "a bid names the proposer's recipient");
    }
}
