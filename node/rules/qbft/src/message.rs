//! Decoded incoming QBFT messages, and outgoing messages that are not signed yet.

use std::fmt;

use types::message::{MAX_FULL_DATA_LEN, full_data_root};
use types::{
    ByteList, Decode, List, OperatorId, QbftMessage, QbftMessageType, RefusalCode, Root, Round, RsaSignature,
    SignedSsvMessage, SsvMessage,
};

use crate::Refusal;

/// A QBFT value as encoded full data. Clones share the bytes, because a block can be megabytes.
pub type Value = ByteList<MAX_FULL_DATA_LEN>;

/// A QBFT message being processed (ssv-spec `ProcessingMessage`): the signed SSV message, and the QBFT
/// message decoded from it. The signed form is kept so that it can be embedded in justifications.
#[derive(Clone, PartialEq, Eq)]
pub struct ProcessingMessage {
    signed: SignedSsvMessage,
    qbft: QbftMessage,
}

impl ProcessingMessage {
    /// Decodes the QBFT message in a signed SSV message, without validating either.
    ///
    /// # Errors
    /// [`Refusal::Undecodable`].
    pub fn new(signed: SignedSsvMessage) -> Result<Self, Refusal> {
        let qbft = QbftMessage::from_ssz_bytes(&signed.ssv_message.data).map_err(|_| Refusal::Undecodable)?;
        Ok(Self { signed, qbft })
    }

    /// Returns the signed SSV message as it is sent on the network.
    #[must_use]
    pub fn signed(&self) -> &SignedSsvMessage {
        &self.signed
    }

    /// Returns the decoded QBFT message.
    #[must_use]
    pub fn qbft_message(&self) -> &QbftMessage {
        &self.qbft
    }

    /// Returns the message type: proposal, prepare, commit or round change.
    #[must_use]
    pub fn kind(&self) -> QbftMessageType {
        self.qbft.msg_type
    }

    /// Returns the message's round.
    #[must_use]
    pub fn round(&self) -> Round {
        self.qbft.round
    }

    /// Returns the hash of the value that the message refers to.
    #[must_use]
    pub fn root(&self) -> Root {
        self.qbft.root
    }

    /// Returns the round in which the sender of a round change last prepared a value, if it did.
    #[must_use]
    pub fn prepared_round(&self) -> Option<Round> {
        (self.qbft.data_round != Round::NONE).then_some(self.qbft.data_round)
    }

    /// Returns the value attached to the message, which is empty if there is none.
    #[must_use]
    pub fn full_data(&self) -> &Value {
        &self.signed.full_data
    }

    /// Returns a copy of the message with its full data replaced. The signatures stay valid, because they do
    /// not cover the full data.
    pub(crate) fn with_full_data(&self, full_data: Value) -> Self {
        let signed = SignedSsvMessage { full_data, ..self.signed.without_full_data() };
        Self { signed, qbft: self.qbft.clone() }
    }

    /// Returns `true` if the hash of the full data equals the message's root.
    pub(crate) fn full_data_matches_root(&self) -> bool {
        full_data_root(&self.signed.full_data) == self.root()
    }

    /// Returns the operators who signed the message.
    #[must_use]
    pub fn signers(&self) -> &[OperatorId] {
        &self.signed.operator_ids
    }

    /// Returns the signer, or refuses a message that does not have exactly one.
    pub(crate) fn single_signer(&self) -> Result<OperatorId, RefusalCode> {
        match self.signers() {
            [signer] => Ok(*signer),
            _ => Err(RefusalCode::MessageAllowsOneSignerOnly),
        }
    }

    /// Applies the stateless checks of ssv-spec (`ProcessingMessage.Validate`).
    ///
    /// # Errors
    /// The code of the first check that fails.
    pub fn validate(&self) -> Result<(), RefusalCode> {
        self.signed.validate()?;
        self.qbft.validate()?;
        let is_same_id_inside = self.qbft.message_id() == Some(self.signed.ssv_message.msg_id);
        if !is_same_id_inside {
            return Err(RefusalCode::MessageIdentifierInvalid);
        }
        Ok(())
    }

    /// Decodes the message's `round_change_justification` field. In a proposal it holds round changes, and in
    /// a round change it holds prepares.
    pub(crate) fn round_change_justification(&self) -> Result<Vec<Self>, Refusal> {
        decode_justifications(self.qbft.round_change_justifications())
    }

    /// Decodes the prepares that prove a round change's prepared value. Returns an empty list if the round
    /// change has no prepared value.
    pub(crate) fn prepared_value_proof(&self) -> Result<Vec<Self>, Refusal> {
        self.prepared_round().map_or_else(|| Ok(Vec::new()), |_| self.round_change_justification())
    }

    /// Decodes the prepares that justify a proposal.
    pub(crate) fn prepare_justification(&self) -> Result<Vec<Self>, Refusal> {
        decode_justifications(self.qbft.prepare_justifications())
    }
}

/// Decodes the QBFT message inside each signed message of a justification.
fn decode_justifications(
    list: Result<Vec<SignedSsvMessage>, RefusalCode>,
) -> Result<Vec<ProcessingMessage>, Refusal> {
    list?
        .into_iter()
        .map(|signed| ProcessingMessage::new(signed).map_err(|_| Refusal::JustificationUndecodable))
        .collect()
}

impl fmt::Debug for ProcessingMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ProcessingMessage")
            .field("signers", &self.signers())
            .field("qbft", &self.qbft)
            .field("full_data", self.full_data())
            .finish_non_exhaustive()
    }
}

/// An outgoing SSV message that still needs this operator's RSA signature.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnsignedMessage {
    /// The message to sign. The signature is over the SHA-256 of its SSZ encoding.
    pub message: SsvMessage,
    /// The QBFT value sent with the message. It is empty for prepares, commits and unprepared round changes.
    pub full_data: Value,
}

impl UnsignedMessage {
    /// Returns the message with this operator's RSA signature attached, ready to publish.
    #[must_use]
    pub fn with_signature(self, signer: OperatorId, signature: RsaSignature) -> SignedSsvMessage {
        SignedSsvMessage {
            signatures: singleton_list(signature),
            operator_ids: singleton_list(signer),
            ssv_message: self.message,
            full_data: self.full_data,
        }
    }
}

/// Returns an SSZ list that holds only `item`.
fn singleton_list<T>(item: T) -> List<T, 13> {
    let mut list = List::empty();
    // Pushing onto an empty list cannot exceed its limit.
    let _ = list.push(item);
    list
}
