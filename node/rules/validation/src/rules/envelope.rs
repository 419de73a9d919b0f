//! Rules 1 to 18: decodes a message and checks its signer list.

use types::rules::{GossipLimits, SlotForks};
use types::{
    Decode, MsgType, OperatorId, PartialSignatureMessages, QbftMessage, RsaSignature, SignedSsvMessage, Slot,
    Wire,
};

use super::Context;
use crate::candidate::Content;
use crate::inbound::Inbound;
use crate::refusal::{Refusal, Result};

/// Bytes of an RSA-2048 signature.
const SIGNATURE_LEN: usize = RsaSignature::LIMIT;
/// ssv 2.5's internal event message type; it is never sent.
const EVENT: u64 = 200;

/// A decoded message and the fork it belongs to.
pub(super) struct Envelope {
    pub(super) message: SignedSsvMessage,
    /// `None` when the data does not decode; a later rule refuses it.
    pub(super) content: Option<Content>,
    /// At its slot.
    pub(super) forks: SlotForks,
}

/// Rules 1 to 18.
pub(super) fn open(context: &Context<'_>, inbound: &Inbound<'_>) -> Result<Envelope> {
    let envelope = decode(context, inbound)?;
    check_signature_list(&envelope.message)?;
    check_signers(context, &envelope.message.operator_ids)?;
    check_message_type(&envelope.message)?;
    Ok(envelope)
}

/// Rules 1 to 3: present, not too large, SSZ within the limits of its fork.
fn decode(context: &Context<'_>, inbound: &Inbound<'_>) -> Result<Envelope> {
    if inbound.data.is_empty() {
        return Err(Refusal::NoData);
    }
    let now = context.rules.slot_at(inbound.received_at_millis).unwrap_or(Slot(0));
    if inbound.data.len() > GossipLimits::MAX_MESSAGE_LEN {
        return Err(Refusal::DataTooBig);
    }
    let message = SignedSsvMessage::from_ssz_bytes(inbound.data).map_err(|_| Refusal::Malformed)?;
    let content = content_of(&message);
    let forks = context.rules.forks_at(content.as_ref().map_or(now, Content::slot));
    message.check_limits(forks.sizes()).map_err(|_| Refusal::Malformed)?;
    Ok(Envelope { message, content, forks })
}

/// Decodes the content early, because its slot determines the fork.
fn content_of(message: &SignedSsvMessage) -> Option<Content> {
    let data = &message.ssv_message.data;
    match message.ssv_message.msg_type {
        MsgType::Consensus => QbftMessage::from_ssz_bytes(data).ok().map(Content::Consensus),
        MsgType::PartialSignature => {
            PartialSignatureMessages::from_ssz_bytes(data).ok().map(Content::PartialSignatures)
        }
        MsgType::Dkg | MsgType::Other(_) => None,
    }
}

/// Rules 5 to 9.
fn check_signature_list(message: &SignedSsvMessage) -> Result<()> {
    if message.operator_ids.is_empty() {
        return Err(Refusal::NoSigners);
    }
    if message.signatures.is_empty() {
        return Err(Refusal::NoSignatures);
    }
    if message.signatures.iter().any(|signature| signature.len() != SIGNATURE_LEN) {
        return Err(Refusal::WrongSignatureSize);
    }
    if !message.operator_ids.is_sorted() {
        return Err(Refusal::SignersNotSorted);
    }
    if message.operator_ids.len() != message.signatures.len() {
        return Err(Refusal::SignerCountMismatch);
    }
    Ok(())
}

/// Rules 10 to 13, signer by signer: fails at the first invalid signer.
fn check_signers(context: &Context<'_>, ids: &[OperatorId]) -> Result<()> {
    let mut previous = None;
    for id in ids {
        if *id == OperatorId(0) {
            return Err(Refusal::ZeroSigner);
        }
        if previous.replace(*id) == Some(*id) {
            return Err(Refusal::DuplicatedSigner);
        }
        if !context.registry.has_operator(*id) {
            return Err(Refusal::UnknownOperator);
        }
    }
    Ok(())
}

/// Rules 15 to 18.
fn check_message_type(message: &SignedSsvMessage) -> Result<()> {
    if message.ssv_message.data.is_empty() {
        return Err(Refusal::EmptyData);
    }
    match message.ssv_message.msg_type {
        MsgType::Consensus | MsgType::PartialSignature => Ok(()),
        MsgType::Other(EVENT) => Err(Refusal::EventMessage),
        MsgType::Dkg | MsgType::Other(_) => Err(Refusal::UnknownMessageType),
    }
}
