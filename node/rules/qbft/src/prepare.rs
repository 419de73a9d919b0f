//! Validates and stores prepares, received directly or in a justification (ssv-spec `qbft/prepare.go`).

use std::sync::Arc;

use types::{QbftMessageType, RefusalCode, Root, Round};

use crate::container::count_signers;
use crate::instance::Effects;
use crate::{Instance, ProcessingMessage, Refusal};

impl Instance {
    /// Checks a received prepare: it must match the accepted proposal of the current round.
    pub(crate) fn check_received_prepare(&self, message: &ProcessingMessage) -> Result<(), Refusal> {
        let Some(proposal) = &self.state.accepted_proposal else {
            return Err(RefusalCode::NoProposalForCurrentRound.into());
        };
        self.check_prepare(message, self.state.round, proposal.root())
    }

    /// Checks that a message is a valid prepare for `root` in `round`. The checks run in the same order as in
    /// ssv-spec.
    pub(crate) fn check_prepare(
        &self,
        message: &ProcessingMessage,
        round: Round,
        root: Root,
    ) -> Result<(), Refusal> {
        if message.kind() != QbftMessageType::Prepare {
            return Err(Refusal::NotPrepare);
        }
        self.check_height(message)?;
        if message.round() != round {
            return Err(RefusalCode::WrongMessageRound.into());
        }
        message.validate()?;
        if message.root() != root {
            return Err(RefusalCode::ProposedDataMismatch.into());
        }
        self.check_signer_is_member(message)?;
        self.check_identifier(message)
    }

    /// Checks a prepare that is embedded in a justification, including its RSA signature.
    pub(crate) fn check_embedded_prepare(
        &self,
        message: &ProcessingMessage,
        round: Round,
        root: Root,
    ) -> Result<(), Refusal> {
        self.check_prepare(message, round, root)?;
        self.check_signatures(message)
    }

    /// Stores a valid prepare. If it completes a quorum, records the value as prepared and broadcasts our
    /// commit.
    pub(crate) fn accept_prepare(
        &mut self,
        message: Arc<ProcessingMessage>,
        effects: &mut Effects,
    ) -> Result<(), Refusal> {
        let had_quorum = self.has_prepare_quorum();
        if !self.state.prepares.add_if_new_signer(message) || had_quorum || !self.has_prepare_quorum() {
            return Ok(());
        }
        let Some(proposal) = &self.state.accepted_proposal else { return Ok(()) };
        let root = proposal.root();
        self.state.last_prepared_value = Some(proposal.full_data().clone());
        self.state.last_prepared_round = self.state.round;
        let commit = self.create_commit(root)?;
        self.broadcast(commit, effects)
    }

    /// Returns `true` if a quorum of operators has sent prepares in the current round.
    fn has_prepare_quorum(&self) -> bool {
        let prepares = self.state.prepares.round_messages(self.state.round);
        self.committee().has_quorum(count_signers(prepares.iter().map(Arc::as_ref)))
    }
}
