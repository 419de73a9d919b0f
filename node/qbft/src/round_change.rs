//! Round changes: when they count, when f+1 of them pull us along, and when they let us propose (ssv-spec
//! `qbft/round_change.go`).

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use types::{OperatorId, QbftMessageType, RefusalCode, Round};

use crate::container::distinct_signers;
use crate::instance::{Effects, LeaderStatus};
use crate::{Instance, ProcessingMessage, Refusal, Value};
use types::message::full_data_root;

/// What a round-change quorum allows the leader to propose.
struct ProposalCandidate {
    value: Value,
    round_changes: Vec<Arc<ProcessingMessage>>,
    prepares: Vec<ProcessingMessage>,
}

impl Instance {
    /// The rules of a round change to `round`, in the order that decides which refusal is given. `full_data` is the
    /// prepared value: the message's own when it is live, the proposed one when it justifies a proposal (it then
    /// travels without).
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
        self.check_single_member(message)?;
        match message.prepared_round() {
            // Nothing else in it means anything.
            None => Ok(()),
            Some(prepared) => self.check_prepared(message, prepared, round, full_data),
        }
    }

    /// The same for a round change that arrived inside a proposal, with its signature.
    pub(crate) fn check_embedded_round_change(
        &self,
        message: &ProcessingMessage,
        round: Round,
        full_data: &[u8],
    ) -> Result<(), Refusal> {
        self.check_round_change(message, round, full_data)?;
        self.check_signatures(message)
    }

    /// The claim of a round change to have prepared its root in round `prepared`.
    fn check_prepared(
        &self,
        message: &ProcessingMessage,
        prepared: Round,
        round: Round,
        full_data: &[u8],
    ) -> Result<(), Refusal> {
        // Prepares travel in the field named after round changes.
        let prepares = message.round_change_justification()?;
        for prepare in &prepares {
            self.check_embedded_prepare(prepare, prepared, message.root())?;
        }
        if full_data_root(full_data) != message.root() {
            return Err(RefusalCode::RootHashInvalid.into());
        }
        if !self.committee().has_quorum(distinct_signers(&prepares)) {
            return Err(RefusalCode::JustificationsNoQuorumInvalid.into());
        }
        if prepared > round {
            return Err(Refusal::PreparedAboveRound);
        }
        Ok(())
    }

    /// Stores a valid round change. The one that completes a quorum lets the leader propose; f+1 for higher rounds
    /// move us to the highest round that so many have reached.
    pub(crate) fn accept_round_change(
        &mut self,
        message: Arc<ProcessingMessage>,
        effects: &mut Effects,
    ) -> Result<(), Refusal> {
        let round = message.round();
        if round > self.config.cut_off {
            // No honest operator asks for a round past the cut-off, and rounds are what bounds the container.
            return Ok(());
        }
        let had_quorum = self.has_round_change_quorum(round);
        let owes_proposal = self.leader_status == Some(LeaderStatus::ProposalDue(round));
        let message = self.deduplicate_full_data(message);
        if !self.state.round_changes.add_first(message) || (had_quorum && !owes_proposal) {
            return Ok(());
        }
        if let Some(candidate) = self.justified_candidate(round) {
            return self.propose(&candidate, effects);
        }
        if had_quorum {
            return Ok(());
        }
        if self.has_round_change_quorum(round) && self.leads(round) {
            self.leader_status = Some(LeaderStatus::ProposalDue(round));
        }
        self.follow_partial_quorum(effects)
    }

    /// Proposes in the current round if we lead it and a quorum asks for it.
    pub(crate) fn propose_if_justified(&mut self, effects: &mut Effects) -> Result<(), Refusal> {
        self.justified_candidate(self.state.round)
            .map_or(Ok(()), |candidate| self.propose(&candidate, effects))
    }

    fn propose(&mut self, candidate: &ProposalCandidate, effects: &mut Effects) -> Result<(), Refusal> {
        let round_changes = candidate.round_changes.iter().map(Arc::as_ref);
        let proposal = self.create_proposal(&candidate.value, round_changes, &candidate.prepares)?;
        self.leader_status = Some(LeaderStatus::Proposed(self.state.round));
        self.broadcast(proposal, effects)
    }

    fn has_round_change_quorum(&self, round: Round) -> bool {
        let messages = self.state.round_changes.of_round(round);
        self.committee().has_quorum(distinct_signers(messages.iter().map(Arc::as_ref)))
    }

    /// If we lead `round` and a quorum asks for it: what can be proposed. One bad message must not silence us, so the others are tried:
    /// first with all round changes, then each value without those that prepared another one.
    fn justified_candidate(&self, round: Round) -> Option<ProposalCandidate> {
        let may_propose =
            round > self.state.round || (round == self.state.round && self.state.accepted_proposal.is_none());
        if !may_propose
            || !self.leads(round)
            || self.leader_status == Some(LeaderStatus::Proposed(round))
            || !self.has_round_change_quorum(round)
        {
            return None;
        }
        let all = self.state.round_changes.of_round(round);
        let with_all = all.iter().find_map(|message| self.candidate_from(message, all.to_vec()));
        with_all.or_else(|| {
            let mut latest: Vec<_> = all.iter().collect();
            latest.sort_by_key(|message| Reverse(message.prepared_round()));
            latest.into_iter().find_map(|message| {
                let agrees = |other: &&Arc<ProcessingMessage>| {
                    other.prepared_round().is_none()
                        || (message.prepared_round().is_some() && other.root() == message.root())
                };
                self.candidate_from(message, all.iter().filter(agrees).cloned().collect())
            })
        })
    }

    /// The value that one round change allows, if `round_changes` and its own proof justify it.
    fn candidate_from(
        &self,
        message: &ProcessingMessage,
        round_changes: Vec<Arc<ProcessingMessage>>,
    ) -> Option<ProposalCandidate> {
        let value = match message.prepared_round() {
            Some(_) => message.full_data().clone(),
            None if self.waits_for_value() => return None,
            None => self.start_value.clone().unwrap_or_default(),
        };
        let prepares = message.prepared_value_proof().ok()?;
        self.check_justified(&round_changes, &prepares, message.round(), &value).ok()?;
        Some(ProposalCandidate { value, round_changes, prepares })
    }

    /// f+1 operators in higher rounds include an honest one: go to the highest round that so many have reached. Each counts by its highest round, or one that
    /// asks for every round would hold us back in each of them.
    fn follow_partial_quorum(&mut self, effects: &mut Effects) -> Result<(), Refusal> {
        let mut reached: BTreeMap<OperatorId, Round> = BTreeMap::new();
        for message in self.state.round_changes.above(self.state.round) {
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
