//! Holds the block that our beacon node built, and caches its blinded form, because blinding hashes all of
//! the block's transactions.

use types::beacon::AnyProposedBlock;

use super::setup::ProposalForm;

/// The block that our own beacon node produced. Also holds its blinded form, if we propose blinded blocks in
/// QBFT.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct OwnBlock {
    full: AnyProposedBlock,
    blinded: Option<AnyProposedBlock>,
}

impl OwnBlock {
    pub(super) fn new(full: AnyProposedBlock, form: ProposalForm) -> Self {
        Self { blinded: (form == ProposalForm::Blinded).then(|| full.to_blinded()), full }
    }

    /// Returns the block to propose in QBFT: its blinded form if we blinded it, otherwise the block as our
    /// beacon node returned it.
    pub(super) fn block_to_propose(&self) -> &AnyProposedBlock {
        self.blinded.as_ref().unwrap_or(&self.full)
    }

    /// Returns the block as fetched from our beacon node, before we blinded it. We submit this form if QBFT
    /// decides on our block.
    pub(super) const fn fetched_block(&self) -> &AnyProposedBlock {
        &self.full
    }
}
