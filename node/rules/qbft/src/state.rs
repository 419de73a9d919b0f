//! The state of one QBFT instance.

use std::sync::Arc;

use types::{MessageId, Round, Slot};

use crate::{MessageContainer, ProcessingMessage, Value};

/// The state of one QBFT instance as plain data (ssv-spec `qbft/types.go` `State`).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct State {
    /// The 56-byte SSV message id of the duty runner.
    pub id: MessageId,
    /// The slot of the duty.
    pub height: Slot,
    /// The current round, 1 at the start.
    pub round: Round,
    /// The last round in which we saw a quorum of prepares, or 0 if there was none.
    pub last_prepared_round: Round,
    /// The value prepared in `last_prepared_round`.
    pub last_prepared_value: Option<Value>,
    /// The proposal that we accepted in the current round. Prepares and commits must match its root.
    pub accepted_proposal: Option<Arc<ProcessingMessage>>,
    /// Whether a value has been decided.
    pub decided: bool,
    /// The decided value.
    pub decided_value: Option<Value>,
    /// Proposals by round.
    pub proposals: MessageContainer,
    /// Prepares by round.
    pub prepares: MessageContainer,
    /// Commits, and decided messages, by round.
    pub commits: MessageContainer,
    /// Round changes by round.
    pub round_changes: MessageContainer,
}

impl State {
    /// Creates the initial state: round 1, with no messages.
    #[must_use]
    pub fn new(id: MessageId, height: Slot) -> Self {
        Self {
            id,
            height,
            round: Round::FIRST,
            last_prepared_round: Round::NONE,
            last_prepared_value: None,
            accepted_proposal: None,
            decided: false,
            decided_value: None,
            proposals: MessageContainer::default(),
            prepares: MessageContainer::default(),
            commits: MessageContainer::default(),
            round_changes: MessageContainer::default(),
        }
    }

    /// Returns the last round in which we saw a quorum of prepares, and the value prepared in it, if there is
    /// such a round.
    #[must_use]
    pub fn last_prepared(&self) -> Option<(Round, &Value)> {
        match &self.last_prepared_value {
            Some(value) if self.last_prepared_round != Round::NONE => Some((self.last_prepared_round, value)),
            _ => None,
        }
    }
}
