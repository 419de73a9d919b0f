//! Decoding, checking and encoding of bundles. A bundle is ssv-spec's `PartialSignatureMessages`: the partial
//! signatures that one operator sends for one stage of a duty.

use qbft::{Committee, UnsignedMessage};
use types::{
    ByteList, Decode, Encode, List, MessageId, MsgType, OperatorId, PartialSignatureMessage,
    PartialSignatureMessages, PartialSignatureType, RefusalCode, SignatureBytes, SignedSsvMessage, Slot,
    SsvFork, SsvMessage, ValidatorIndex,
};

use crate::collector::SignatureId;
use crate::refusal::{Refusal, Result};

/// Decodes a message of partial signatures and applies the stateless checks of ssv-spec (`ssv/validator.go`,
/// `ssv/committee.go`): the message has exactly one signer, and holds at least one partial signature, all
/// from that signer.
pub(crate) fn decode_partials(message: &SignedSsvMessage) -> Result<(OperatorId, PartialSignatureMessages)> {
    let bundle = PartialSignatureMessages::from_ssz_bytes(&message.ssv_message.data)
        .map_err(|_| Refusal::Undecodable)?;
    let [signer] = message.operator_ids.as_slice() else { return Err(Refusal::NotOneSigner) };
    bundle.validate_for_signer(*signer)?;
    Ok((*signer, bundle))
}

/// Checks that a partial signature message is for `slot` and from an operator of the committee. If
/// `validator` is given, all its signatures must be for that validator.
pub(crate) fn validate_partials(
    bundle: &PartialSignatureMessages,
    signer: OperatorId,
    committee: &Committee,
    slot: Slot,
    validator: Option<ValidatorIndex>,
) -> Result<()> {
    if bundle.slot < slot {
        return Err(RefusalCode::PartialSigMessageInvalidSlot.into());
    }
    if bundle.slot > slot {
        return Err(RefusalCode::PartialSigMessageFutureSlot.into());
    }
    if !committee.contains(signer) {
        return Err(Refusal::ForeignSigner);
    }
    if validator.is_some_and(|index| bundle.messages.iter().any(|entry| entry.validator_index != index)) {
        return Err(RefusalCode::UnknownValidatorIndex.into());
    }
    Ok(())
}

/// Builds one entry of the partial signature list that we broadcast: our signature, with its signing root,
/// validator index and our operator id.
pub(crate) const fn new_partial(
    signer: OperatorId,
    id: SignatureId,
    partial_signature: SignatureBytes,
) -> PartialSignatureMessage {
    PartialSignatureMessage {
        partial_signature,
        signing_root: id.root,
        signer,
        validator_index: id.validator,
    }
}

/// Encodes our partial signatures as an SSV message that still needs the operator's RSA signature.
pub(crate) fn encode_partials(
    fork: SsvFork,
    msg_id: MessageId,
    msg_type: PartialSignatureType,
    slot: Slot,
    messages: Vec<PartialSignatureMessage>,
) -> Result<UnsignedMessage> {
    if messages.len() > PartialSignatureMessages::max_messages(fork) {
        return Err(Refusal::TooManySignatures);
    }
    let messages = List::new(messages).map_err(|_| Refusal::TooManySignatures)?;
    let bundle = PartialSignatureMessages { msg_type, slot, messages };
    let data = ByteList::new(bundle.as_ssz_bytes()).map_err(|_| Refusal::TooManySignatures)?;
    let message = SsvMessage { msg_type: MsgType::PartialSignature, msg_id, data };
    Ok(UnsignedMessage { message, full_data: ByteList::empty() })
}

/// Returns the validator index and signing root of a partial signature.
pub(crate) fn signature_id(entry: &PartialSignatureMessage) -> SignatureId {
    SignatureId { validator: entry.validator_index, root: entry.signing_root }
}
