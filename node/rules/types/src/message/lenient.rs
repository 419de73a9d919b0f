//! Decodes consensus data as ssv 2.3 does. Its decoder, fastssz, accepts four zero bytes as an empty list
//! of byte strings, which SSZ forbids.
//!
//! ssv 2.3 counts and relays such a message, so we must too (node/decisions/0149). Operators sign the bytes,
//! which are kept as received: nobody else can make the second encoding. The outer message stays strict,
//! since it is rejected without signatures anyway.

use ssz::{Decode, DecodeError};

use super::{
    Justification, MAX_FULL_DATA_LEN, QbftMessage, QbftMessageType, RsaSignature, SignedSsvMessage,
    SsvMessage,
};
use crate::ids::{OperatorId, Root, Round, Slot};
use crate::list::{ByteList, List};

/// A list of up to 13 byte strings.
struct LenientList<T>(List<T, 13>);

impl<T: Decode> Decode for LenientList<T> {
    fn is_ssz_fixed_len() -> bool {
        false
    }

    fn from_ssz_bytes(bytes: &[u8]) -> Result<Self, DecodeError> {
        if bytes == [0; 4] { Ok(Self(List::empty())) } else { List::from_ssz_bytes(bytes).map(Self) }
    }
}

/// The layout of [`QbftMessage`].
#[derive(ssz_derive::Decode)]
struct LenientQbftMessage {
    msg_type: QbftMessageType,
    height: Slot,
    round: Round,
    identifier: ByteList<56>,
    root: Root,
    data_round: Round,
    round_changes: LenientList<Justification<{ QbftMessage::MAX_ROUND_CHANGE_LEN }>>,
    prepares: LenientList<Justification<{ QbftMessage::MAX_PREPARE_LEN }>>,
}

impl Decode for QbftMessage {
    fn is_ssz_fixed_len() -> bool {
        false
    }

    fn from_ssz_bytes(bytes: &[u8]) -> Result<Self, DecodeError> {
        let LenientQbftMessage {
            msg_type,
            height,
            round,
            identifier,
            root,
            data_round,
            round_changes,
            prepares,
        } = LenientQbftMessage::from_ssz_bytes(bytes)?;
        Ok(Self {
            msg_type,
            height,
            round,
            identifier,
            root,
            data_round,
            round_change_justification: round_changes.0,
            prepare_justification: prepares.0,
        })
    }
}

/// The layout of [`SignedSsvMessage`].
#[derive(ssz_derive::Decode)]
struct LenientSignedMessage {
    signatures: LenientList<RsaSignature>,
    operator_ids: List<OperatorId, 13>,
    ssv_message: SsvMessage,
    full_data: ByteList<MAX_FULL_DATA_LEN>,
}

/// Decodes a message nested in a justification.
pub(super) fn justification(bytes: &[u8]) -> Result<SignedSsvMessage, DecodeError> {
    let LenientSignedMessage { signatures, operator_ids, ssv_message, full_data } =
        LenientSignedMessage::from_ssz_bytes(bytes)?;
    Ok(SignedSsvMessage { signatures: signatures.0, operator_ids, ssv_message, full_data })
}
