//! Validates and accepts QBFT proposals (ssv-spec `qbft/proposal.go`).

use std::sync::Arc;

use types::RefusalCode;

use crate::instance::Effects;
use crate::{Instance, ProcessingMessage, Refusal};

impl Instance {
    /// Checks a proposal's leader, value, justification and round. The checks run in the same order as in
    /// ssv-spec.
    pub(crate) fn check_proposal(&self, message: &ProcessingMessage) -> Result<(), Refusal> {
        self.check_identifier(message)?;
        self.check_height(message)?;
        let signer = self.check_signer_is_member(message)?;
        if signer != self.leader(message.round()) {
            return Err(RefusalCode::ProposalLeaderInvalid.into());
        }
        // ssv-spec validates the message's structure a second time here. We skip that, because `on_message`
        // has validated it already.
        if !message.full_data_matches_root() {
            return Err(RefusalCode::RootHashInvalid.into());
        }
        let round_changes = message.round_change_justification()?;
        let prepares = message.prepare_justification()?;
        self.check_proposal_justification(&round_changes, &prepares, message.round(), message.full_data())?;
        let first_of_this_round =
            self.state.accepted_proposal.is_none() && message.round() == self.state.round;
        if first_of_this_round || message.round() > self.state.round {
            return Ok(());
        }
        Err(RefusalCode::ProposalInvalid.into())
    }

    /// Accepts a valid proposal: moves to its round, and broadcasts our prepare.
    pub(crate) fn accept_proposal(
        &mut self,
        message: Arc<ProcessingMessage>,
        effects: &mut Effects,
    ) -> Result<(), Refusal> {
        let message = self.deduplicate_full_data(message);
        if !self.state.proposals.add_if_new_signer(Arc::clone(&message)) {
            return Ok(());
        }
        let round = message.round();
        // `check_proposal` has verified that the root is the hash of the full data.
        let root = message.root();
        self.state.accepted_proposal = Some(message);
        if round > self.state.round {
            self.start_round_timer(round, effects);
        }
        self.state.round = round;
        let prepare = self.create_prepare(round, root)?;
        self.broadcast(prepare, effects)
    }
}
