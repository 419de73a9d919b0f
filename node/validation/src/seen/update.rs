//! What an accepted message adds to the seen state.

use types::{
    Epoch, MessageId, OperatorId, QbftMessage, QbftMessageType, Root, Round, SignedSsvMessage, Slot,
};

use crate::inbound::PeerKey;

/// When partial signatures are sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Phase {
    PreConsensus,
    PostConsensus,
}

/// What a proposer tells builders. For one slot it may come more than once: what is signed tells the bundles apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum BuilderMessage {
    /// Anew when a reorganisation changes who proposes.
    Preferences,
    /// One for each builder.
    Authorisation,
}

impl BuilderMessage {
    /// Different signing roots for one slot.
    pub(crate) const fn limit(self) -> usize {
        match self {
            Self::Preferences => 4,
            Self::Authorisation => 8,
        }
    }
}

/// What a message shows of its signers.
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

/// The change of [`crate::SeenState`] that follows from one message. Commit it only when the message is acted on: one that
/// is refused for its signature must leave no trace.
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use = "what has been seen is forgotten unless the update is committed"]
pub struct Update {
    pub(crate) id: MessageId,
    pub(crate) forwarder: PeerKey,
    pub(crate) slot: Slot,
    pub(crate) epoch: Epoch,
    /// Ascending.
    pub(crate) signers: Vec<OperatorId>,
    /// One bit for each place in the committee.
    pub(crate) signer_mask: u16,
    pub(crate) observation: Observation,
    /// Duties of one signer in the epoch; `None` for any number.
    pub(crate) duty_limit: Option<u64>,
    /// Whether a signer may return to an earlier slot.
    pub(crate) slots_may_overlap: bool,
}
