//! The effects that the QBFT state machine asks its caller to perform.

use types::{Round, SignedSsvMessage, Slot};

use crate::{Refusal, Unsigned};

/// An action that the QBFT state machine asks its caller to perform.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect {
    /// Start the round timer of this height, replacing the running one, and report its expiry as
    /// [`Input::Timeout`](crate::Input::Timeout). The caller chooses the duration, which depends on the role
    /// and the network.
    ArmTimer {
        /// The height of the instance.
        height: Slot,
        /// The round that begins.
        round: Round,
    },
    /// Sign the message with the operator's RSA key, publish it, and loop it back as
    /// [`Input::Message`](crate::Input::Message). Our messages count like any others, and gossip does not
    /// deliver them to their sender.
    Broadcast(Unsigned),
    /// Consensus is reached. The message aggregates a quorum of commits, and its full data is the decided
    /// value. Emitted once per height.
    Decided(SignedSsvMessage),
    /// Publish this decided message, which is already signed, for operators who missed the commits.
    PublishDecided(SignedSsvMessage),
}

/// The result of feeding one input to the QBFT state machine.
///
/// The effects must be performed even if the input was refused, because the state may have changed first. For
/// example, a jump to the cut-off round starts the timer, and is then refused with
/// [`InstanceStoppedProcessingMessages`](types::RefusalCode::InstanceStoppedProcessingMessages) because no
/// message may be sent any more.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[must_use = "effects that are not carried out stop the consensus"]
pub struct Step {
    /// The effects to perform, in this order.
    pub effects: Vec<Effect>,
    /// Why the input was refused, or could not be processed completely.
    pub refusal: Option<Refusal>,
}

impl Step {
    pub(crate) fn from_result(effects: Vec<Effect>, result: Result<(), Refusal>) -> Self {
        Self { effects, refusal: result.err() }
    }

    pub(crate) fn refused(refusal: Refusal) -> Self {
        Self { effects: Vec::new(), refusal: Some(refusal) }
    }
}
