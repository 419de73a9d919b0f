//! The block of the own beacon node. Blinding hashes all its transactions, so that is done once.

use types::beacon::AnyProposedBlock;

use super::setup::ProposalForm;

/// A block as it was fetched, and as it is proposed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct OwnBlock {
    full: AnyProposedBlock,
    blinded: Option<AnyProposedBlock>,
}

impl OwnBlock {
    pub(super) fn new(full: AnyProposedBlock, form: ProposalForm) -> Self {
        Self { blinded: (form == ProposalForm::Blinded).then(|| full.to_blinded()), full }
    }

    /// What consensus is about.
    pub(super) fn proposed(&self) -> &AnyProposedBlock {
        self.blinded.as_ref().unwrap_or(&self.full)
    }

    /// What is published.
    pub(super) const fn full(&self) -> &AnyProposedBlock {
        &self.full
    }
}
