//! The consensus message.

use super::{SignedSsvMessage, Wire, WireError, lenient};
use crate::ids::{MessageId, Root, Round, Slot};
use crate::list::{ByteList, List};
use crate::open_enum::{open_enum, ssz_as_u64};
use crate::refusal::RefusalCode;
use crate::role::SsvFork;

open_enum! {
    /// The step of consensus a message belongs to.
    QbftMessageType: u64, Other {
        /// The leader's value.
        Proposal = 0,
        /// The value was seen and is acceptable.
        Prepare = 1,
        /// A quorum prepared the value.
        Commit = 2,
        /// The round is over.
        RoundChange = 3,
    }
}

ssz_as_u64!(QbftMessageType);

/// An encoded [`SignedSsvMessage`] without full data, of at most `N` bytes.
pub type Justification<const N: usize> = ByteList<N>;

/// One step of one consensus instance (`ssv-spec qbft/messages.go`).
#[derive(Clone, Debug, PartialEq, Eq, Hash, ssz_derive::Encode, tree_hash_derive::TreeHash)]
pub struct QbftMessage {
    /// The step.
    pub msg_type: QbftMessageType,
    /// The instance: the duty's slot.
    pub height: Slot,
    /// The round, from 1.
    pub round: Round,
    /// A copy of the 56-byte [`MessageId`].
    pub identifier: ByteList<56>,
    /// SHA-256 of the full data; zero on a round change that has not prepared.
    pub root: Root,
    /// On round changes: the last round with a prepare quorum, 0 for none.
    pub data_round: Round,
    /// On proposals: round changes. On round changes: **prepares**.
    pub round_change_justification: List<Justification<{ Self::MAX_ROUND_CHANGE_LEN }>, 13>,
    /// On proposals: prepares.
    pub prepare_justification: List<Justification<{ Self::MAX_PREPARE_LEN }>, 13>,
}

impl QbftMessage {
    /// Largest encoding in bytes.
    pub const MAX_SSZ_LEN: usize = 722_412;
    /// Largest round change that a proposal carries, in bytes and without its full data.
    pub const MAX_ROUND_CHANGE_LEN: usize = 51_852;
    /// Largest prepare that a proposal carries, in bytes and without its full data.
    pub const MAX_PREPARE_LEN: usize = 3_700;

    /// The identifier as a message id, when it has the right length.
    #[must_use]
    pub fn message_id(&self) -> Option<MessageId> {
        MessageId::try_from(self.identifier.as_slice()).ok()
    }

    /// The messages in the round-change justification.
    ///
    /// # Errors
    /// [`RefusalCode::UnmarshalSsz`] for the first that does not decode.
    pub fn round_change_justifications(&self) -> Result<Vec<SignedSsvMessage>, RefusalCode> {
        decode_all(&self.round_change_justification)
    }

    /// The messages in the prepare justification.
    ///
    /// # Errors
    /// [`RefusalCode::UnmarshalSsz`] for the first that does not decode.
    pub fn prepare_justifications(&self) -> Result<Vec<SignedSsvMessage>, RefusalCode> {
        decode_all(&self.prepare_justification)
    }

    /// Whether this is a round change whose sender has prepared a value.
    #[must_use]
    pub fn is_prepared_round_change(&self) -> bool {
        self.msg_type == QbftMessageType::RoundChange && self.data_round != Round::NONE
    }

    /// Runs the message's stateless checks. Justifications must stand where they mean something, decode, and
    /// have no full data. The messages in them are not validated here.
    ///
    /// # Errors
    /// The code of the first broken rule, in ssv-spec's order.
    pub fn validate(&self) -> Result<(), RefusalCode> {
        if self.identifier.len() != MessageId::LEN {
            return Err(RefusalCode::MessageIdentifierInvalid);
        }
        if let QbftMessageType::Other(_) = self.msg_type {
            return Err(RefusalCode::MessageTypeInvalid);
        }
        if self.round == Round::NONE || self.is_commit_with_data_round() {
            return Err(RefusalCode::MessageRoundInvalid);
        }
        if self.has_misplaced_justification() {
            return Err(RefusalCode::UnexpectedJustification);
        }
        check_no_full_data(&self.round_change_justifications()?)?;
        check_no_full_data(&self.prepare_justifications()?)
    }

    /// Whether this is a commit with a data round, which only a round change has a use for.
    #[must_use]
    pub fn is_commit_with_data_round(&self) -> bool {
        self.msg_type == QbftMessageType::Commit && self.data_round != Round::NONE
    }

    /// Whether the message has a justification that its type does not take. A proposal takes both, and a
    /// prepared round change its prepares.
    #[must_use]
    pub fn has_misplaced_justification(&self) -> bool {
        self.msg_type != QbftMessageType::Proposal
            && (!self.prepare_justification.is_empty()
                || (!self.round_change_justification.is_empty() && !self.is_prepared_round_change()))
    }
}

fn check_no_full_data(justification: &[SignedSsvMessage]) -> Result<(), RefusalCode> {
    if justification.iter().all(|message| message.full_data.is_empty()) {
        return Ok(());
    }
    Err(RefusalCode::JustificationWithFullData)
}

fn decode_all<const N: usize>(items: &[ByteList<N>]) -> Result<Vec<SignedSsvMessage>, RefusalCode> {
    items.iter().map(|item| lenient::justification(item).map_err(|_| RefusalCode::UnmarshalSsz)).collect()
}

impl Wire for QbftMessage {
    const NAME: &'static str = "QBFT message";

    fn check_limits(&self, _fork: SsvFork) -> Result<(), WireError> {
        Ok(())
    }
}
