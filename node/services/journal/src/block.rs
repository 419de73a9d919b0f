//! A proposal's value: the blocks that our beacon nodes offered, and the one that the committee signed.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use types::{Address, OperatorId, Root};

use crate::payload::PayloadState;

/// An amount of wei, as a decimal number in a string.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(into = "String", try_from = "String")]
pub struct Wei(#[schemars(with = "String")] pub u128);

impl From<Wei> for String {
    fn from(wei: Wei) -> Self {
        wei.0.to_string()
    }
}

impl TryFrom<String> for Wei {
    type Error = std::num::ParseIntError;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        text.parse().map(Self)
    }
}

types::named_enum! {
    /// Who built the execution payload of a block.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
    #[serde(rename_all = "snake_case")]
    pub enum Origin {
        /// A builder.
        Builder => "builder",
        /// The execution client of an operator.
        Local => "local",
    }
}

/// A block that one of this node's beacon nodes built in time.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Offer {
    /// The beacon node.
    pub beacon_node: String,
    /// The hash of the execution payload.
    #[schemars(with = "String")]
    pub payload_hash: Root,
    /// Who built the payload.
    pub origin: Origin,
    /// The payload's value to the proposer, if the beacon node reported it. From Gloas on it includes
    /// payments that a builder only promises.
    pub value_wei: Option<Wei>,
    /// The consensus reward for the block, if the beacon node reported it.
    pub consensus_value_wei: Option<Wei>,
}

types::named_enum! {
    /// What is wrong with a leader's block.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
    #[serde(rename_all = "snake_case")]
    pub enum Flaw {
        /// It does not build on the head of the chain, as this node's beacon nodes have it.
        Parent => "parent",
        /// It names another fee recipient than the owner's.
        FeeRecipient => "fee_recipient",
        /// It is on the chain, its fees went to another address, and it has no payment to the owner.
        Unpaid => "unpaid",
    }
}

/// A wrong block, and who proposed it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct BlockFault {
    /// The operator that proposed the block to the committee.
    pub leader: OperatorId,
    /// What is wrong with it.
    pub flaw: Flaw,
    /// Whether the committee decided on it all the same.
    pub was_signed: bool,
    /// The fee recipient that the block names, if any.
    #[schemars(with = "Option<String>")]
    pub fee_recipient: Option<Address>,
}

/// The block of a proposal. All fields except `offers`, `faults` and `payload` describe the block that the
/// committee signed, and are null until then.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct BlockRecord {
    /// The block's root.
    #[schemars(with = "Option<String>")]
    pub root: Option<Root>,
    /// The block's fee recipient. Before Gloas a builder usually sets its own address, and pays the proposer
    /// in a transaction.
    #[schemars(with = "Option<String>")]
    pub fee_recipient: Option<Address>,
    /// Who built the payload; null before Gloas if the block is not in `offers`.
    pub origin: Option<Origin>,
    /// The payload's value to the proposer; null if the block is not in `offers` and has no builder bid. For
    /// a bid it is the sum of what the protocol pays and what the builder only promises; `/v1/rewards` lists
    /// them separately.
    pub value_wei: Option<Wei>,
    /// The blocks that this node's beacon nodes built, best first; at most one per beacon node.
    pub offers: Vec<Offer>,
    /// The operator that first proposed the block to the committee; absent if this node did not hear that
    /// proposal.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub proposed_by: Option<OperatorId>,
    /// Whom the block may pay: the owner's fee recipient first, then those that the owner set shortly before
    /// or after. Absent if that is not known.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(with = "Vec<String>")]
    pub owed_to: Vec<Address>,
    /// The wrong blocks that leaders proposed for this slot; at most one entry per leader and flaw. Absent if
    /// there were none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub faults: Vec<BlockFault>,
    /// Whether the chain has the block's payload too. Absent before Gloas, and while the block is not known
    /// to be on the chain.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub payload: Option<PayloadState>,
}

impl BlockRecord {
    /// Fills in origin and value from an offer with this payload. Operators that share a relay get the same
    /// payload, so another may have proposed it.
    pub fn value_from_offers(&mut self, payload_hash: Root) {
        if let Some(offer) = self.offers.iter().find(|offer| offer.payload_hash == payload_hash) {
            self.origin = self.origin.or(Some(offer.origin));
            self.value_wei = self.value_wei.or(offer.value_wei);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn offered() -> BlockRecord {
        let offer = |hash, origin, wei| Offer {
            beacon_node: "http://node".to_owned(),
            payload_hash: Root::repeat_byte(hash),
            origin,
            value_wei: Some(Wei(wei)),
            consensus_value_wei: None,
        };
        let offers = vec![offer(1, Origin::Builder, 600 * 10_u128.pow(18)), offer(2, Origin::Local, 7)];
        BlockRecord { offers, ..BlockRecord::default() }
    }

    #[test]
    fn the_value_is_that_of_the_signed_payload_and_unknown_for_another_operators() {
        let signed = |hash| {
            let mut block = offered();
            block.value_from_offers(Root::repeat_byte(hash));
            (block.origin, block.value_wei)
        };
        assert_eq!(signed(2), (Some(Origin::Local), Some(Wei(7))));
        assert_eq!(signed(3), (None, None));
    }

    #[test]
    fn amounts_beyond_a_json_number_stay_exact() {
        let json = serde_json::to_value(offered()).unwrap();
        assert_eq!(json["offers"][0]["value_wei"], "600000000000000000000");
        assert_eq!(serde_json::from_value::<BlockRecord>(json).unwrap(), offered());
    }
}
