//! What an accepted message adds to the seen state.

use types::{
    Epoch, MessageId, OperatorId, QbftMessage, QbftMessageType, Root, Round, SignedSsvMessage, Slot,
};

use crate::inbound::PeerKey;

/// A partial signature's duty phase.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Phase {
    PreConsensus,
    PostConsensus,
}

/// A proposer's message to builders. A slot may have several, which differ in their signing roots.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum BuilderMessage {
    /// Sent again when a reorg changes the proposer.
    Preferences,
    /// One for each builder.
    Authorisation,
}

impl BuilderMessage {
    /// Max distinct signing roots per slot.
    pub(crate) const fn limit(self) -> usize {
        match self {
            Self::Preferences => 4,
            Self::Authorisation => 8,
        }
    }
}

/// The step that a message represents.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Observation {
    Consensus {
        round: Round,
        kind: QbftMessageType,
        /// SHA-256 of the full data, where there is any; equal to the message's root by rule 35.
        full_data: Option<Root>,
        decided: bool,
    },
    PartialSignatures(Phase),
    BuilderRoots {
        kind: BuilderMessage,
        roots: Vec<Root>,
    },
}

impl Observation {
    pub(crate) fn of_consensus(signed: &SignedSsvMessage, message: &QbftMessage) -> Self {
        Self::Consensus {
            round: message.round,
            kind: message.msg_type,
            full_data: (!signed.full_data.is_empty()).then_some(message.root),
            decided: signed.operator_ids.len() > 1,
        }
    }
}

/// The change that one message makes to [`crate::SeenState`]. Commit it only if the message is acted on: a
/// message with a bad signature must leave no trace.
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use = "what has been seen is forgotten unless the update is committed"]
pub struct Update {
    pub(crate) id: MessageId,
    pub(crate) forwarder: PeerKey,
    pub(crate) slot: Slot,
    pub(crate) epoch: Epoch,
    /// Ascending.
    pub(crate) signers: Vec<OperatorId>,
    /// Signers, one bit per committee member.
    pub(crate) signer_mask: u16,
    pub(crate) observation: Observation,
    /// Max duties per signer and epoch; `None` if unlimited.
    pub(crate) duty_limit: Option<u64>,
    /// Whether a signer may return to an earlier slot.
    pub(crate) slots_may_overlap: bool,
}
