//! The block built by our beacon node. Blinding a block hashes all its transactions, so it is done only once.

use types::beacon::AnyProposedBlock;

use super::setup::ProposalForm;

/// The block that our beacon node produced, with a blinded copy if we propose blocks blinded in QBFT.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct OwnBlock {
    full: AnyProposedBlock,
    blinded: Option<AnyProposedBlock>,
}

impl OwnBlock {
    pub(super) fn new(full: AnyProposedBlock, form: ProposalForm) -> Self {
        Self { blinded: (form == ProposalForm::Blinded).then(|| full.to_blinded()), full }
    }

    /// Returns the block to propose in QBFT: the blinded copy if there is one, otherwise the block as
    /// fetched.
    pub(super) fn for_qbft(&self) -> &AnyProposedBlock {
        self.blinded.as_ref().unwrap_or(&self.full)
    }

    /// Returns the block as our beacon node produced it, without our blinding. This is the form that we
    /// submit.
    pub(super) const fn as_fetched(&self) -> &AnyProposedBlock {
        &self.full
    }
}
