//! Checks a block's parent and fee recipient before the block is signed
//! (`decisions/0144-the-leaders-block.md`). [`crate::committee::blocks::first_round`] decides what follows
//! from a failed check.

use std::collections::BTreeSet;

use beacon::PayloadFacts;
use duty::runner::FetchedData;
use journal::Flaw;
use types::beacon::AnyProposedBlock;
use types::beacon::gloas::proposal::OwnPayload;
use types::{Address, OperatorId, Root, Round, Slot, Thresholds};

use crate::committee::Context;
use crate::committee::attestations::decided::DecidedAttestations;
use crate::committee::blocks::settings::REGISTRATION_EPOCHS;
use crate::safety::clock_check::BeaconTimes;
use crate::state::directory::OwnValidator;
use crate::state::recent_heads::ParentCheck;

/// Number of epochs after an owner changes its fee recipient during which a block may still pay the previous
/// one. MEV relays keep using the previous recipient until the validator registers with them again.
const FORMER_RECIPIENT_EPOCHS: u64 = REGISTRATION_EPOCHS + 2;

/// Why this operator objects to a proposed block: the block has the wrong parent or the wrong fee recipient.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BlockObjection {
    /// The block builds on a parent that is no longer the head.
    OldParent,
    /// Our beacon nodes have the previous slot's block, but have never reported the proposed block's parent
    /// as their head.
    UnknownParent,
    /// The block pays a fee recipient that the validator's owner has not set.
    Payee,
}

impl BlockObjection {
    /// Converts this objection to the `Flaw` (wrong parent or wrong fee recipient) that is stored in the
    /// duty's record.
    pub(crate) const fn to_journal_flaw(self) -> Flaw {
        match self {
            Self::OldParent | Self::UnknownParent => Flaw::Parent,
            Self::Payee => Flaw::FeeRecipient,
        }
    }
}

/// The fields of a block that are checked before signing: its parent and its fee recipient.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct BlockSummary {
    pub parent: Root,
    /// The fee recipient, or `None` if the block does not reveal it.
    pub payee: Option<Address>,
    /// Whether the block has a builder's bid, from Gloas on.
    pub has_bid: bool,
}

impl BlockSummary {
    /// Reads the parent and fee recipient from a block and, if it is self-built, from its payload.
    pub(crate) fn from_block(block: &AnyProposedBlock, payload: Option<&OwnPayload>) -> Self {
        let facts = PayloadFacts::with_payload(block, payload);
        // Before Gloas, a blinded block may come from a builder, which names itself as fee recipient and pays
        // the proposer in a transaction. So a blinded block's fee recipient proves nothing, unless it is the
        // zero address, which no builder uses.
        let names_payee = |named: &Address| !block.is_blinded() || *named == Address::ZERO;
        let has_bid = facts.is_builders == Some(true);
        Self { parent: facts.parent, payee: facts.fee_recipient.filter(names_payee), has_bid }
    }

    /// Reads the parent and fee recipient of a block that our beacon node returned. Returns `None` if
    /// `fetched` contains aggregates instead.
    pub(crate) fn from_fetched(fetched: &FetchedData) -> Option<Self> {
        match fetched {
            FetchedData::Block(block) => Some(Self::from_block(block, None)),
            FetchedData::SelfBuilt(block, payload) => Some(Self::from_block(block, Some(payload))),
            FetchedData::Aggregates { .. } => None,
        }
    }

    /// Returns the block's fee recipient if it is not one of the allowed addresses (`owed_to`). An empty list
    /// allows every recipient.
    pub(crate) fn wrong_fee_recipient(self, owed_to: &[Address]) -> Option<Address> {
        self.payee.filter(|payee| !owed_to.is_empty() && !owed_to.contains(payee))
    }
}

impl Context {
    /// Returns whom a builder's bid for this validator's block must pay, or `None` before Gloas and if the
    /// registry cannot tell. The value check refuses every other bid.
    pub(crate) fn bid_recipient(&self, own: &OwnValidator, slot: Slot) -> Option<Address> {
        self.freshness.proposal_recipients().at_cutoff(own, self.clock.epoch_of(slot))
    }

    /// Returns the fee recipient for which our beacon nodes should build this validator's block.
    pub(crate) fn wanted_fee_recipient(&self, own: &OwnValidator, slot: Slot) -> Address {
        self.freshness.proposal_recipients().to_build_for(own, self.clock.epoch_of(slot))
    }

    /// Returns the fee recipients that we accept in this validator's block, the wanted one first. The owner's
    /// current, recent and upcoming recipients are accepted too, because other operators may learn of a
    /// change earlier or later than this node, and other clients tell their beacon nodes the current one.
    pub(crate) fn accepted_fee_recipients(&self, own: &OwnValidator, slot: Slot) -> Vec<Address> {
        let window = self.clock.rules().network.slots_per_epoch().saturating_mul(FORMER_RECIPIENT_EPOCHS);
        let former = self.monitors.recipients.recipients_since(own.owner, slot.saturating_sub(window));
        let coming =
            self.freshness.pending_fee_recipients().into_iter().filter(|(owner, _)| *owner == own.owner);
        let mut others: BTreeSet<_> = coming.map(|(_, recipient)| recipient).chain(former).collect();
        let wanted = self.wanted_fee_recipient(own, slot);
        others.insert(own.fee_recipient);
        others.remove(&wanted);
        std::iter::once(wanted).chain(others).collect()
    }

    /// Returns the fee recipients that we enforce in another operator's block, which must pay one of them. If
    /// this node is behind on SSV contract events, it may have missed a change of recipient, and from Gloas
    /// on it may lack the one at the cutoff. It then returns an empty list, which allows any recipient.
    pub(crate) fn enforceable_fee_recipients(&self, own: &OwnValidator, slot: Slot) -> Vec<Address> {
        let is_gloas = self.clock.rules().forks_at(slot).beacon.is_gloas();
        if !self.freshness.has_caught_up(slot) || (is_gloas && self.bid_recipient(own, slot).is_none()) {
            return Vec::new();
        }
        self.accepted_fee_recipients(own, slot)
    }

    /// Checks `parent`, the parent of a block proposed in `slot`, against the heads that our beacon nodes
    /// have reported. Returns why it looks wrong, or `None` if it is plausible.
    pub(crate) fn check_block_parent(&self, parent: Root, slot: Slot) -> Option<BlockObjection> {
        match self.monitors.heads.check_parent(parent, slot) {
            ParentCheck::Plausible => None,
            ParentCheck::Old => Some(BlockObjection::OldParent),
            ParentCheck::Unknown => Some(BlockObjection::UnknownParent),
        }
    }

    /// Returns `true` if our beacon nodes have stalled at block `parent` and are missing newer blocks.
    ///
    /// They cannot tell a stall from empty slots, so we check whether our SSV committee has since attested to
    /// other heads. We require that in slots with f + 1 different first-round QBFT leaders, of whom at least
    /// one is honest.
    pub(crate) fn is_head_stuck_at(
        &self,
        parent: Root,
        members: &[OperatorId],
        decided: &DecidedAttestations,
    ) -> bool {
        let Some(newest) = BeaconTimes::from_status(&self.beacon.status()).newest_block else { return false };
        let network = &self.clock.rules().network;
        let beyond =
            decided.decided_head_roots().into_iter().filter(|(slot, head)| *slot > newest && *head != parent);
        let leaders: BTreeSet<_> = beyond
            .filter_map(|(slot, _)| types::leader(network.fork_at(slot), members, slot, Round::FIRST))
            .collect();
        Thresholds::of_size(members.len()).has_partial_quorum(leaders.len())
    }
}

#[cfg(test)]
mod tests {
    use types::{BeaconFork, PresetName};

    use super::*;

    #[test]
    fn a_blinded_block_tells_its_payee_only_if_that_is_the_zero_address() {
        const FULL: &[u8] =
            include_bytes!("../../../../../rules/types/src/beacon/block/fixtures/capella.ssz");
        let decode = |bytes: &[u8]| {
            AnyProposedBlock::of_ssz(PresetName::Mainnet, BeaconFork::Capella, false, bytes).unwrap()
        };
        let (full, owner) = (decode(FULL), [Address::repeat_byte(9)]);
        let named = full.fee_recipient();
        assert_eq!(BlockSummary::from_block(&full, None).wrong_fee_recipient(&owner), Some(named));
        assert_eq!(BlockSummary::from_block(&full, None).wrong_fee_recipient(&[owner[0], named]), None);
        assert_eq!(BlockSummary::from_block(&full, None).wrong_fee_recipient(&[]), None);
        assert_eq!(BlockSummary::from_block(&full.to_blinded(), None).wrong_fee_recipient(&owner), None);

        let (mut burnt, at) =
            (FULL.to_vec(), FULL.windows(20).position(|bytes| bytes == named.as_slice()).unwrap());
        burnt[at..at + 20].fill(0);
        assert_eq!(
            BlockSummary::from_block(&decode(&burnt).to_blinded(), None).wrong_fee_recipient(&owner),
            Some(Address::ZERO)
        );
    }
}
