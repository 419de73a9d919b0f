//! Checks the justification of a proposal (ssv-spec `qbft/proposal.go` `isProposalJustification`). Round 1
//! needs none. Later rounds need a quorum of round changes, and also a quorum of prepares if one of those
//! round changes has a prepared value.
//!
//! A round change that is embedded in a proposal has no full data, so it is checked against the proposal's
//! full data. Therefore every round change with a prepared value must have the proposed root, not only the
//! one with the highest prepared round. This is stricter than the QBFT paper, and is what all implementations
//! do.

use std::borrow::Borrow;

use types::{RefusalCode, Round};

use crate::container::count_signers;
use crate::{Instance, ProcessingMessage, Refusal};
use types::message::full_data_root;

impl Instance {
    /// Checks that the proposed value (`full_data`) passes the value check, and that `round_changes` and
    /// `prepares` justify proposing it in `round`.
    pub(crate) fn check_proposal_justification<M: Borrow<ProcessingMessage>>(
        &self,
        round_changes: &[M],
        prepares: &[ProcessingMessage],
        round: Round,
        full_data: &[u8],
    ) -> Result<(), Refusal> {
        self.value_check.check(full_data)?;
        if round == Round::FIRST {
            return Ok(());
        }
        for round_change in round_changes {
            self.check_embedded_round_change(round_change.borrow(), round, full_data)?;
        }
        if !self.committee().has_quorum(count_signers(round_changes.iter().map(Borrow::borrow))) {
            return Err(RefusalCode::RoundChangeNoQuorum.into());
        }
        match highest_prepared_round_change(round_changes.iter().map(Borrow::borrow)) {
            None => Ok(()),
            Some((prepared, highest)) => self.check_highest_prepared(highest, prepared, prepares, full_data),
        }
    }

    /// Checks that a proposal has the highest prepared value. `highest` is the round change with the highest
    /// prepared round (`prepared`). The proposed value must match its root, and `prepares` must be a valid
    /// quorum for that root and round.
    fn check_highest_prepared(
        &self,
        highest: &ProcessingMessage,
        prepared: Round,
        prepares: &[ProcessingMessage],
        full_data: &[u8],
    ) -> Result<(), Refusal> {
        if !self.committee().has_quorum(count_signers(prepares)) {
            return Err(Refusal::PreparesNoQuorum);
        }
        if full_data_root(full_data) != highest.root() {
            return Err(Refusal::NotHighestPrepared);
        }
        for prepare in prepares {
            self.check_embedded_prepare(prepare, prepared, highest.root())
                .map_err(|_| RefusalCode::PrepareMessageInvalid)?;
        }
        Ok(())
    }
}

/// Returns the highest prepared round and the first round change that has it, or `None` if no round change
/// has a prepared value.
fn highest_prepared_round_change<'a>(
    round_changes: impl Iterator<Item = &'a ProcessingMessage>,
) -> Option<(Round, &'a ProcessingMessage)> {
    let mut highest = None;
    for message in round_changes {
        if let Some(round) = message.prepared_round()
            && highest.is_none_or(|(top, _)| round > top)
        {
            highest = Some((round, message));
        }
    }
    highest
}
