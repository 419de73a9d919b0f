//! Validates and handles round changes (ssv-spec `qbft/round_change.go`). We move to a higher round once f +
//! 1 operators have reached it. As the leader of a round, we propose once it has a quorum of round changes.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use types::{OperatorId, QbftMessageType, RefusalCode, Round};

use crate::container::count_signers;
use crate::instance::{Effects, LeaderProposalStatus};
use crate::{Instance, ProcessingMessage, Refusal, Value};
use types::message::full_data_root;

/// A value that the leader may propose after a round change, with the messages that justify it.
struct ProposalCandidate {
    value: Value,
    round_changes: Vec<Arc<ProcessingMessage>>,
    prepares: Vec<ProcessingMessage>,
}

impl Instance {
    /// Checks that a message is a valid round change to `round`, in the same order of checks as ssv-spec.
    /// `full_data` is the value that the sender claims to have prepared. It is a separate argument because a
    /// round change embedded in a proposal is stripped of its value, and is checked against the proposed one.
    pub(crate) fn check_round_change(
        &self,
        message: &ProcessingMessage,
        round: Round,
        full_data: &[u8],
    ) -> Result<(), Refusal> {
        if message.kind() != QbftMessageType::RoundChange {
            return Err(Refusal::NotRoundChange);
        }
        self.check_height(message)?;
        if message.round() != round {
            return Err(RefusalCode::WrongMessageRound.into());
        }
        message.single_signer()?;
        message.validate()?;
        self.check_signer_is_member(message)?;
        self.check_identifier(message)?;
        match message.prepared_round() {
            // The sender has prepared no value, so the root and the full data mean nothing.
            None => Ok(()),
            Some(prepared) => self.check_prepare_quorum(message, prepared, round, full_data),
        }
    }

    /// Checks a round change that is embedded in a proposal, including its RSA signature.
    pub(crate) fn check_embedded_round_change(
        &self,
        message: &ProcessingMessage,
        round: Round,
        full_data: &[u8],
    ) -> Result<(), Refusal> {
        self.check_round_change(message, round, full_data)?;
        self.check_signatures(message)
    }

    /// Checks that a round change includes a quorum of valid prepares for its value, all from its prepared
    /// round (`prepared`).
    fn check_prepare_quorum(
        &self,
        message: &ProcessingMessage,
        prepared: Round,
        round: Round,
        full_data: &[u8],
    ) -> Result<(), Refusal> {
        // In a round change, the `round_change_justification` field holds prepares.
        let prepares = message.round_change_justification()?;
        for prepare in &prepares {
            self.check_embedded_prepare(prepare, prepared, message.root())?;
        }
        if full_data_root(full_data) != message.root() {
            return Err(RefusalCode::RootHashInvalid.into());
        }
        if !self.committee().has_quorum(count_signers(&prepares)) {
            return Err(RefusalCode::JustificationsNoQuorumInvalid.into());
        }
        if prepared > round {
            return Err(Refusal::PreparedAboveRound);
        }
        Ok(())
    }

    /// Stores a valid round change. If it completes a quorum for a round that we lead, we propose. Otherwise,
    /// if f + 1 operators are in higher rounds, we move to the highest round that f + 1 of them have reached.
    pub(crate) fn accept_round_change(
        &mut self,
        message: Arc<ProcessingMessage>,
        effects: &mut Effects,
    ) -> Result<(), Refusal> {
        let round = message.round();
        if round > self.config.cut_off {
            // Ignore round changes beyond the cut-off round, at which every honest operator gives up. If we
            // stored them, a faulty operator could send one for each higher round and fill our message store.
            return Ok(());
        }
        let had_quorum = self.has_round_change_quorum(round);
        let owes_proposal = self.leader_status == Some(LeaderProposalStatus::ProposalDue(round));
        let message = self.deduplicate_full_data(message);
        if !self.state.round_changes.add_if_new_signer(message) || (had_quorum && !owes_proposal) {
            return Ok(());
        }
        if let Some(candidate) = self.find_value_to_propose(round) {
            return self.propose(&candidate, effects);
        }
        if had_quorum {
            return Ok(());
        }
        if self.has_round_change_quorum(round) && self.is_leader(round) {
            self.leader_status = Some(LeaderProposalStatus::ProposalDue(round));
        }
        self.jump_to_partial_quorum_round(effects)
    }

    /// Proposes in the current round if we lead it and a quorum of round changes justifies a value.
    pub(crate) fn propose_if_justified(&mut self, effects: &mut Effects) -> Result<(), Refusal> {
        self.find_value_to_propose(self.state.round)
            .map_or(Ok(()), |candidate| self.propose(&candidate, effects))
    }

    /// Broadcasts our proposal for the current round, with its justifications.
    fn propose(&mut self, candidate: &ProposalCandidate, effects: &mut Effects) -> Result<(), Refusal> {
        let round_changes = candidate.round_changes.iter().map(Arc::as_ref);
        let proposal = self.create_proposal(&candidate.value, round_changes, &candidate.prepares)?;
        self.leader_status = Some(LeaderProposalStatus::Proposed(self.state.round));
        self.broadcast(proposal, effects)
    }

    /// Returns `true` if a quorum of operators has sent round changes to `round`.
    fn has_round_change_quorum(&self, round: Round) -> bool {
        let messages = self.state.round_changes.round_messages(round);
        self.committee().has_quorum(count_signers(messages.iter().map(Arc::as_ref)))
    }

    /// Returns a value to propose with its justification, if we lead `round` and it has a quorum of round
    /// changes.
    ///
    /// A proposal is valid only if all prepared round changes in its justification have the proposed value.
    /// So a faulty operator could block our proposal with a round change that has a different prepared value.
    /// We therefore first try all of the round changes together. If that fails, we try each value with only
    /// the round changes that do not conflict with it, which must still form a quorum.
    fn find_value_to_propose(&self, round: Round) -> Option<ProposalCandidate> {
        let may_propose =
            round > self.state.round || (round == self.state.round && self.state.accepted_proposal.is_none());
        let has_proposed = self.leader_status == Some(LeaderProposalStatus::Proposed(round));
        if !may_propose || !self.is_leader(round) || has_proposed || !self.has_round_change_quorum(round) {
            return None;
        }
        let all = self.state.round_changes.round_messages(round);
        let with_all = all.iter().find_map(|message| self.build_proposal_candidate(message, all.to_vec()));
        with_all.or_else(|| {
            highest_prepared_first(all).into_iter().find_map(|message| {
                let agreeing = all.iter().filter(|other| agrees_with(other, message));
                self.build_proposal_candidate(message, agreeing.cloned().collect())
            })
        })
    }

    /// Builds a proposal candidate from the round change `message`. The candidate's value is the one prepared
    /// in `message`, or our own value if the sender prepared none. Returns `None` unless `round_changes` and
    /// the prepares in `message` justify that value.
    fn build_proposal_candidate(
        &self,
        message: &ProcessingMessage,
        round_changes: Vec<Arc<ProcessingMessage>>,
    ) -> Option<ProposalCandidate> {
        let value = match message.prepared_round() {
            Some(_) => message.full_data().clone(),
            None if self.is_waiting_for_value() => return None,
            None => self.start_value.clone().unwrap_or_default(),
        };
        let prepares = message.prepared_value_proof().ok()?;
        self.check_proposal_justification(&round_changes, &prepares, message.round(), &value).ok()?;
        Some(ProposalCandidate { value, round_changes, prepares })
    }

    /// Moves to the highest round that f + 1 operators (a partial quorum) have reached, and broadcasts our
    /// round change. Any f + 1 operators include an honest one.
    ///
    /// An operator may have sent round changes for several rounds, and only its highest counts. If its lower
    /// ones counted too, they could make us advance one round at a time instead of catching up at once.
    fn jump_to_partial_quorum_round(&mut self, effects: &mut Effects) -> Result<(), Refusal> {
        let mut reached: BTreeMap<OperatorId, Round> = BTreeMap::new();
        for message in self.state.round_changes.messages_above_round(self.state.round) {
            for signer in message.signers() {
                let highest = reached.entry(*signer).or_insert(Round::NONE);
                *highest = (*highest).max(message.round());
            }
        }
        let mut rounds: Vec<Round> = reached.into_values().collect();
        rounds.sort_by_key(|round| Reverse(*round));
        let mut by_count = (1..).zip(rounds);
        let common = by_count.find(|(count, _)| self.committee().has_partial_quorum(*count));
        let Some((_, round)) = common else { return Ok(()) };
        self.move_to_round(round, effects);
        let round_change = self.create_round_change(round)?;
        self.broadcast(round_change, effects)
    }
}

/// Sorts round changes by their prepared round, the highest first. Those that have prepared nothing come
/// last, and equal ones keep their order.
fn highest_prepared_first(round_changes: &[Arc<ProcessingMessage>]) -> Vec<&ProcessingMessage> {
    let mut sorted: Vec<&ProcessingMessage> = round_changes.iter().map(Arc::as_ref).collect();
    sorted.sort_by_key(|message| Reverse(message.prepared_round().unwrap_or(Round::NONE)));
    sorted
}

/// Returns `true` if the round change `other` has prepared nothing, or the value that `chosen` has prepared.
fn agrees_with(other: &ProcessingMessage, chosen: &ProcessingMessage) -> bool {
    other.prepared_round().is_none() || (chosen.prepared_round().is_some() && other.root() == chosen.root())
}
