//! A request for a validator signature on the wire: the whole object, never its root.

use ssz::{DecodeError, Encode as _};
use ssz_derive::{Decode, Encode};
use types::preset::ByPreset;
use types::{PresetName, Slot};
use vault::{Message, NonSlashable, Request};

use super::ShareId;

#[derive(Encode, Decode)]
pub(crate) struct SignRequest {
    signer: ShareId,
    slot: Slot,
    kind: Kind,
    /// SSZ, whose layout may depend on the preset.
    object: Vec<u8>,
}

#[derive(Encode, Decode)]
#[ssz(enum_behaviour = "tag")]
enum Kind {
    Vote,
    Block,
    Sync,
    Randao,
    SlotSelection,
    SyncSelection,
    Aggregate,
    AggregateElectra,
    AggregateGloas,
    Contribution,
    Registration,
    Envelope,
    PayloadAttestation,
    Preferences,
    RequestAuth,
    Exit,
}

impl SignRequest {
    pub(crate) fn of(request: &Request) -> Self {
        let (kind, object) = match &request.message {
            Message::Attestation(data) => (Kind::Vote, data.as_ssz_bytes()),
            Message::Block(header) => (Kind::Block, header.as_ssz_bytes()),
            Message::Sync(_, block) => (Kind::Sync, block.as_ssz_bytes()),
            Message::Object(_, object) => match object {
                NonSlashable::Randao(one) => (Kind::Randao, one.as_ssz_bytes()),
                NonSlashable::SlotSelection(one) => (Kind::SlotSelection, one.as_ssz_bytes()),
                NonSlashable::SyncSelection(one) => (Kind::SyncSelection, one.as_ssz_bytes()),
                NonSlashable::Aggregate(one) => (Kind::Aggregate, one.as_ssz_bytes()),
                NonSlashable::AggregateElectra(one) => (Kind::AggregateElectra, one.as_ssz_bytes()),
                NonSlashable::AggregateGloas(one) => (Kind::AggregateGloas, one.as_ssz_bytes()),
                NonSlashable::Contribution(one) => (Kind::Contribution, one.as_ssz_bytes()),
                NonSlashable::Registration(one) => (Kind::Registration, one.as_ssz_bytes()),
                NonSlashable::Envelope(one) => (Kind::Envelope, one.as_ssz_bytes()),
                NonSlashable::PayloadAttestation(one) => (Kind::PayloadAttestation, one.as_ssz_bytes()),
                NonSlashable::Preferences(one) => (Kind::Preferences, one.as_ssz_bytes()),
                NonSlashable::RequestAuth(one) => (Kind::RequestAuth, one.as_ssz_bytes()),
                NonSlashable::Exit(one) => (Kind::Exit, one.as_ssz_bytes()),
            },
        };
        Self { signer: request.signer.into(), slot: request.message.slot(), kind, object }
    }

    pub(crate) fn into_request(self, preset: PresetName) -> Result<Request, DecodeError> {
        let bytes = self.object.as_slice();
        let object = |object| Message::Object(self.slot, object);
        let message = match self.kind {
            Kind::Vote => Message::Attestation(decode(bytes)?),
            Kind::Block => Message::Block(decode(bytes)?),
            Kind::Sync => Message::Sync(self.slot, decode(bytes)?),
            Kind::Randao => object(NonSlashable::Randao(decode(bytes)?)),
            Kind::SlotSelection => object(NonSlashable::SlotSelection(decode(bytes)?)),
            Kind::SyncSelection => object(NonSlashable::SyncSelection(decode(bytes)?)),
            Kind::Aggregate => object(NonSlashable::Aggregate(Box::new(decode(bytes)?))),
            Kind::AggregateElectra => {
                object(NonSlashable::AggregateElectra(Box::new(ByPreset::from_ssz_bytes(preset, bytes)?)))
            }
            Kind::AggregateGloas => {
                object(NonSlashable::AggregateGloas(Box::new(ByPreset::from_ssz_bytes(preset, bytes)?)))
            }
            Kind::Contribution => {
                object(NonSlashable::Contribution(Box::new(ByPreset::from_ssz_bytes(preset, bytes)?)))
            }
            Kind::Registration => object(NonSlashable::Registration(decode(bytes)?)),
            Kind::Envelope => object(NonSlashable::Envelope(decode(bytes)?)),
            Kind::PayloadAttestation => object(NonSlashable::PayloadAttestation(decode(bytes)?)),
            Kind::Preferences => object(NonSlashable::Preferences(decode(bytes)?)),
            Kind::RequestAuth => object(NonSlashable::RequestAuth(decode(bytes)?)),
            Kind::Exit => object(NonSlashable::Exit(decode(bytes)?)),
        };
        Ok(Request { signer: self.signer.into(), message })
    }
}

fn decode<T: ssz::Decode>(bytes: &[u8]) -> Result<T, DecodeError> {
    T::from_ssz_bytes(bytes)
}
