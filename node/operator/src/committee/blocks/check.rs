//! What can be known to be wrong with a block before it is signed: its parent, and whom it pays (`decisions/0144-the-leaders-block.md`).
//! What follows from that is [`crate::committee::blocks::first_round`]'s.

use std::collections::BTreeSet;

use beacon::PayloadFacts;
use duty::runner::Fetched;
use journal::Flaw;
use types::beacon::AnyProposedBlock;
use types::beacon::gloas::proposal::OwnPayload;
use types::{Address, OperatorId, Root, Round, Slot, Thresholds};

use crate::committee::Context;
use crate::committee::attestations::decided::DecidedAttestations;
use crate::committee::blocks::settings::REGISTRATION_EPOCHS;
use crate::safety::clock_check::TimeEvidence;
use crate::state::directory::OwnValidator;
use crate::state::recent_heads::Parent;

/// Epochs for which a former fee recipient may still be paid: relays keep a registration until the next one.
const FORMER_RECIPIENT_EPOCHS: u64 = REGISTRATION_EPOCHS + 2;

/// What speaks against a block.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Objection {
    /// The chain has moved on from its parent.
    OldParent,
    /// Its parent is no head that this node has seen, although it has the block of the slot before.
    UnknownParent,
    /// It pays somebody whom the owner has not named.
    Payee,
}

impl Objection {
    pub(crate) const fn flaw(self) -> Flaw {
        match self {
            Self::OldParent | Self::UnknownParent => Flaw::Parent,
            Self::Payee => Flaw::FeeRecipient,
        }
    }
}

/// What the check reads of a block.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct BlockSummary {
    pub parent: Root,
    /// Who gets the fees; `None` if the block does not tell.
    pub payee: Option<Address>,
}

impl BlockSummary {
    pub(crate) fn of(block: &AnyProposedBlock, payload: Option<&OwnPayload>) -> Self {
        let facts = PayloadFacts::with_payload(block, payload);
        // Before Gloas a blinded block may be a builder's, which names the builder and pays in a transaction. No builder burns its fees.
        let is_telling = |named: &Address| !block.is_blinded() || *named == Address::ZERO;
        Self { parent: facts.parent, payee: facts.fee_recipient.filter(is_telling) }
    }

    /// Those of an own beacon node's block.
    pub(crate) fn of_fetched(fetched: &Fetched) -> Option<Self> {
        match fetched {
            Fetched::Block(block) => Some(Self::of(block, None)),
            Fetched::SelfBuilt(block, payload) => Some(Self::of(block, Some(payload))),
            Fetched::Aggregates { .. } => None,
        }
    }

    /// The payee, if it is none of these. Nothing is known without any.
    pub(crate) fn unexpected_payee(self, owed_to: &[Address]) -> Option<Address> {
        self.payee.filter(|payee| !owed_to.is_empty() && !owed_to.contains(payee))
    }
}

impl Context {
    /// Whom a block of this validator may pay: the owner's fee recipient first, then those that other operators may use already, or still.
    pub(crate) fn accepted_fee_recipients(&self, own: &OwnValidator, slot: Slot) -> Vec<Address> {
        let window = self.clock.rules().network.slots_per_epoch().saturating_mul(FORMER_RECIPIENT_EPOCHS);
        let former = self.guards.recipients.since(own.owner, slot.saturating_sub(window));
        let coming = self.freshness.coming_recipients().into_iter().filter(|(owner, _)| *owner == own.owner);
        let mut others: BTreeSet<_> = coming.map(|(_, recipient)| recipient).chain(former).collect();
        others.remove(&own.fee_recipient);
        std::iter::once(own.fee_recipient).chain(others).collect()
    }

    /// The same for judging other operators: nobody, if they may have read blocks that this node has not.
    pub(crate) fn enforceable_fee_recipients(&self, own: &OwnValidator, slot: Slot) -> Vec<Address> {
        if self.freshness.has_caught_up(slot) { self.accepted_fee_recipients(own, slot) } else { Vec::new() }
    }

    /// What speaks against the parent of a block of this slot, by the heads of the own beacon nodes.
    pub(crate) fn parent_objection(&self, parent: Root, slot: Slot) -> Option<Objection> {
        match self.guards.heads.check_parent(parent, slot) {
            Parent::Plausible => None,
            Parent::Old => Some(Objection::OldParent),
            Parent::Unknown => Some(Objection::UnknownParent),
        }
    }

    /// Whether the own beacon nodes have stalled at `parent`: since their newest block, f + 1 leaders have had the committee attest to
    /// other heads. By themselves they cannot tell that from a chain without blocks.
    pub(crate) fn has_stalled_at(
        &self,
        parent: Root,
        members: &[OperatorId],
        votes: &DecidedAttestations,
    ) -> bool {
        let Some(newest) = TimeEvidence::of(&self.beacon.status()).newest_block else { return false };
        let network = &self.clock.rules().network;
        let beyond = votes.heads().into_iter().filter(|(slot, head)| *slot > newest && *head != parent);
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
        const FULL: &[u8] = include_bytes!("../../../types/src/beacon/block/fixtures/capella.ssz");
        let decode = |bytes: &[u8]| {
            AnyProposedBlock::of_ssz(PresetName::Mainnet, BeaconFork::Capella, false, bytes).unwrap()
        };
        let (full, owner) = (decode(FULL), [Address::repeat_byte(9)]);
        let named = full.fee_recipient();
        assert_eq!(BlockSummary::of(&full, None).unexpected_payee(&owner), Some(named));
        assert_eq!(BlockSummary::of(&full, None).unexpected_payee(&[owner[0], named]), None);
        assert_eq!(BlockSummary::of(&full, None).unexpected_payee(&[]), None);
        assert_eq!(BlockSummary::of(&full.to_blinded(), None).unexpected_payee(&owner), None);

        let (mut burnt, at) =
            (FULL.to_vec(), FULL.windows(20).position(|bytes| bytes == named.as_slice()).unwrap());
        burnt[at..at + 20].fill(0);
        assert_eq!(
            BlockSummary::of(&decode(&burnt).to_blinded(), None).unexpected_payee(&owner),
            Some(Address::ZERO)
        );
    }
}
