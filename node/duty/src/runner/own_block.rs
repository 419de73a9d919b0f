//! The block built by our beacon node. Blinding a block hashes all its transactions, so it is done only once.

use types::beacon::AnyProposedBlock;

use super::setup::ProposalForm;

/// A block from our beacon node, as it was fetched and, if it is proposed blinded, also in blinded form.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct OwnBlock {
    full: AnyProposedBlock,
    blinded: Option<AnyProposedBlock>,
}

impl OwnBlock {
    pub(super) fn new(full: AnyProposedBlock, form: ProposalForm) -> Self {
        Self { blinded: (form == ProposalForm::Blinded).then(|| full.to_blinded()), full }
    }

    /// Returns the block in the form in which it is proposed in QBFT.
    pub(super) fn proposed(&self) -> &AnyProposedBlock {
        self.blinded.as_ref().unwrap_or(&self.full)
    }

    /// Returns the block as it was fetched, which is the form that we submit.
    pub(super) const fn full(&self) -> &AnyProposedBlock {
        &self.full
    }
}
