//! Writes the details of a proposal's block into the duty's record.

use beacon::{BlockOffer, PayloadFacts};
use journal::{DutyRecord, Offer, Origin, Wei};
use types::Root;

/// Returns where a block was built, as stored in the duty's record: by a builder or locally.
const fn block_origin(is_builders: bool) -> Origin {
    if is_builders { Origin::Builder } else { Origin::Local }
}

/// Records the blocks that our beacon nodes offered for a proposal.
pub(crate) fn record_offered_blocks(record: &mut DutyRecord, offers: &[BlockOffer]) {
    let kept = |offer: &BlockOffer| Offer {
        beacon_node: offer.node.to_string(),
        payload_hash: offer.facts.hash,
        origin: block_origin(offer.is_builders),
        value_wei: offer.payload_wei.map(Wei),
        consensus_value_wei: offer.consensus_wei.map(Wei),
    };
    record.block.get_or_insert_default().offers = offers.iter().map(kept).collect();
}

/// Stores the root, fee recipient, origin and value of the block that the committee signed in the duty's
/// record. `facts` holds the details of the block's execution payload.
pub(crate) fn record_signed_block(record: &mut DutyRecord, root: Root, facts: PayloadFacts) {
    let block = record.block.get_or_insert_default();
    block.root = Some(root);
    block.fee_recipient = facts.fee_recipient;
    block.origin = facts.is_builders.map(block_origin);
    block.value_wei = facts.bid_wei.map(Wei);
    block.value_from_offers(facts.hash);
}
