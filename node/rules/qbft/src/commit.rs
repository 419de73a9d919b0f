//! Validates commits, and aggregates a quorum of them into a decided message (ssv-spec `qbft/commit.go`,
//! `qbft/decided.go`).

use std::sync::Arc;

use types::{QbftMessageType, RefusalCode, SignedSsvMessage};

use crate::instance::Effects;
use crate::{Effect, Instance, ProcessingMessage, Refusal};

impl Instance {
    /// Checks a received commit: it has one signer, and matches the accepted proposal of the current round.
    pub(crate) fn check_received_commit(&self, message: &ProcessingMessage) -> Result<(), Refusal> {
        let Some(proposal) = &self.state.accepted_proposal else {
            return Err(RefusalCode::NoProposalForCurrentRound.into());
        };
        self.check_commit_fields(message)?;
        message.single_signer()?;
        if message.round() != self.state.round {
            return Err(RefusalCode::WrongMessageRound.into());
        }
        if message.root() != proposal.root() {
            return Err(RefusalCode::ProposedDataMismatch.into());
        }
        self.check_commit_is_canonical(message)
    }

    /// Refuses a commit unless it is byte for byte the one that we would sign for its round and root. A
    /// decided message has a single body, which every signature in it must cover.
    fn check_commit_is_canonical(&self, message: &ProcessingMessage) -> Result<(), Refusal> {
        let canonical = self.create_commit_for_round(message.round(), message.root())?;
        if message.signed().ssv_message == canonical.message {
            return Ok(());
        }
        Err(RefusalCode::CommitMessageInvalid.into())
    }

    /// Applies the checks common to single commits and decided messages: structure, type, height and signers.
    pub(crate) fn check_commit_fields(&self, message: &ProcessingMessage) -> Result<(), Refusal> {
        message.validate().map_err(|_| RefusalCode::CommitMessageInvalid)?;
        if message.kind() != QbftMessageType::Commit {
            return Err(RefusalCode::CommitMessageTypeWrong.into());
        }
        self.check_height(message)?;
        if message.signers().iter().all(|signer| self.committee().contains(*signer)) {
            return Ok(());
        }
        Err(RefusalCode::SignerIsNotInCommittee.into())
    }

    /// Checks a decided message, including its RSA signatures. A quorum has signed it, so it is accepted for
    /// any round and without running the value check.
    pub(crate) fn check_decided_message(&self, message: &ProcessingMessage) -> Result<(), Refusal> {
        self.check_commit_fields(message)?;
        self.check_signatures(message)?;
        if !message.full_data_matches_root() {
            return Err(RefusalCode::RootHashInvalid.into());
        }
        self.check_commit_is_canonical(message)
    }

    /// Stores a valid commit, and decides the instance if that completes a quorum.
    pub(crate) fn accept_commit(
        &mut self,
        message: &Arc<ProcessingMessage>,
        effects: &mut Effects,
    ) -> Result<(), Refusal> {
        if !self.state.commits.add_if_new_signer(Arc::clone(message)) || self.state.decided {
            return Ok(());
        }
        let quorum = self.state.commits.longest_unique_signers(message.round(), message.root());
        if !self.committee().has_quorum(quorum.signers.len()) {
            return Ok(());
        }
        let Some(proposal) = &self.state.accepted_proposal else { return Ok(()) };
        let decided = aggregate_commits(&quorum.messages, proposal)?;
        self.state.decided_value = Some(proposal.full_data().clone());
        self.state.decided = true;
        effects.push(Effect::Decided(decided));
        Ok(())
    }

    /// Stores a valid decided message. Returns `true` if the instance was not decided before.
    pub(crate) fn accept_decided_message(&mut self, message: Arc<ProcessingMessage>) -> bool {
        let message = self.deduplicate_full_data(message);
        let state = &mut self.state;
        if state.decided {
            let known = state.commits.longest_unique_signers(message.round(), message.root());
            if message.signers().len() > known.signers.len() {
                state.commits.add(message);
            }
            return false;
        }
        state.decided = true;
        state.round = message.round();
        state.decided_value = Some(message.full_data().clone());
        state.commits.add(message);
        true
    }
}

/// Builds a decided message from identical commits: their signatures sorted by operator, and the proposal's
/// value.
fn aggregate_commits(
    commits: &[&ProcessingMessage],
    proposal: &ProcessingMessage,
) -> Result<SignedSsvMessage, Refusal> {
    let first = commits.first().ok_or(RefusalCode::ZeroCommitMessages)?.signed();
    let mut pairs = Vec::new();
    for commit in commits {
        let signed = commit.signed();
        pairs.extend(signed.operator_ids.iter().copied().zip(signed.signatures.iter().cloned()));
    }
    pairs.sort_by_key(|(operator, _)| *operator);
    let operators: Vec<_> = pairs.iter().map(|(operator, _)| *operator).collect();
    let signatures: Vec<_> = pairs.into_iter().map(|(_, signature)| signature).collect();
    Ok(SignedSsvMessage {
        signatures: signatures.try_into().map_err(|_| Refusal::TooLarge)?,
        operator_ids: operators.try_into().map_err(|_| Refusal::TooLarge)?,
        ssv_message: first.ssv_message.clone(),
        full_data: proposal.signed().full_data.clone(),
    })
}
