//! The effects that the QBFT state machine asks its caller to perform.

use types::{Round, SignedSsvMessage, Slot};

use crate::{Refusal, UnsignedMessage};

/// An action that the QBFT state machine asks its caller to perform.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect {
    /// Asks the caller to start the round timer of this height, replacing the running one, and to report its
    /// expiry as [`Input::Timeout`](crate::Input::Timeout). The caller chooses the duration, which depends on
    /// the role and the network.
    ArmTimer {
        /// The height of the instance.
        height: Slot,
        /// The round that begins.
        round: Round,
    },
    /// Asks the caller to sign the message with the operator's RSA key, publish it, and feed it back as
    /// [`Input::Message`](crate::Input::Message). It must be fed back because our own messages count towards
    /// quorums, and gossip does not deliver them to their sender.
    Broadcast(UnsignedMessage),
    /// Consensus is reached. The message aggregates a quorum of commits, and its full data is the decided
    /// value. Emitted once per height.
    Decided(SignedSsvMessage),
    /// Asks the caller to publish this decided message, so that operators who missed the commits can decide
    /// too. The message is already signed.
    PublishDecided(SignedSsvMessage),
}

/// The result of one step of the QBFT state machine: the effects to perform, and the reason if the input was
/// refused.
///
/// The caller must perform the effects even if the input was refused, because the state may have changed
/// before the refusal. For example, f + 1 round changes can move the instance to the cut-off round, where it
/// gives up. The move emits a timer effect, but sending our own round change is then refused with
/// [`InstanceStoppedProcessingMessages`](types::RefusalCode::InstanceStoppedProcessingMessages).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[must_use = "effects that are not carried out stop the consensus"]
pub struct Step {
    /// The effects to perform, in this order.
    pub effects: Vec<Effect>,
    /// Why the input was refused, or could not be processed completely.
    pub refusal: Option<Refusal>,
}

impl Step {
    /// Creates a step with these effects. An error in `result` becomes the step's refusal.
    pub(crate) fn from_result(effects: Vec<Effect>, result: Result<(), Refusal>) -> Self {
        Self { effects, refusal: result.err() }
    }

    /// Creates a step that refuses the input and has no effects.
    pub(crate) fn refused(refusal: Refusal) -> Self {
        Self { effects: Vec::new(), refusal: Some(refusal) }
    }
}
