//! A request for a validator signature on the wire: the whole object, never its root.

use ssz::{DecodeError, Encode as _};
use ssz_derive::{Decode, Encode};
use types::VersionedAggregate::{Electra, Gloas, Phase0};
use types::preset::ByPreset;
use types::{PresetName, Signable, Slot};
use vault::Request;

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
        let (kind, object) = match &request.object {
            Signable::Attestation(data) => (Kind::Vote, data.as_ssz_bytes()),
            Signable::Block(header) => (Kind::Block, header.as_ssz_bytes()),
            Signable::SyncMessage(head) => (Kind::Sync, head.as_ssz_bytes()),
            Signable::Randao(one) => (Kind::Randao, one.as_ssz_bytes()),
            Signable::SlotSelection(one) => (Kind::SlotSelection, one.as_ssz_bytes()),
            Signable::SyncSelection(one) => (Kind::SyncSelection, one.as_ssz_bytes()),
            Signable::Aggregate(Phase0(one)) => (Kind::Aggregate, one.as_ssz_bytes()),
            Signable::Aggregate(Electra(one)) => (Kind::AggregateElectra, one.as_ssz_bytes()),
            Signable::Aggregate(Gloas(one)) => (Kind::AggregateGloas, one.as_ssz_bytes()),
            Signable::Contribution(one) => (Kind::Contribution, one.as_ssz_bytes()),
            Signable::Registration(one) => (Kind::Registration, one.as_ssz_bytes()),
            Signable::Envelope(one) => (Kind::Envelope, one.as_ssz_bytes()),
            Signable::PayloadAttestation(one) => (Kind::PayloadAttestation, one.as_ssz_bytes()),
            Signable::Preferences(one) => (Kind::Preferences, one.as_ssz_bytes()),
            Signable::RequestAuth(one) => (Kind::RequestAuth, one.as_ssz_bytes()),
            Signable::Exit(one) => (Kind::Exit, one.as_ssz_bytes()),
        };
        Self { signer: request.signer.into(), slot: request.slot, kind, object }
    }

    pub(crate) fn into_request(self, preset: PresetName) -> Result<Request, DecodeError> {
        let bytes = self.object.as_slice();
        let object = match self.kind {
            Kind::Vote => Signable::Attestation(decode(bytes)?),
            Kind::Block => Signable::Block(decode(bytes)?),
            Kind::Sync => Signable::SyncMessage(decode(bytes)?),
            Kind::Randao => Signable::Randao(decode(bytes)?),
            Kind::SlotSelection => Signable::SlotSelection(decode(bytes)?),
            Kind::SyncSelection => Signable::SyncSelection(decode(bytes)?),
            Kind::Aggregate => Signable::Aggregate(Phase0(Box::new(decode(bytes)?))),
            Kind::AggregateElectra => {
                Signable::Aggregate(Electra(Box::new(ByPreset::from_ssz_bytes(preset, bytes)?)))
            }
            Kind::AggregateGloas => {
                Signable::Aggregate(Gloas(Box::new(ByPreset::from_ssz_bytes(preset, bytes)?)))
            }
            Kind::Contribution => Signable::Contribution(Box::new(ByPreset::from_ssz_bytes(preset, bytes)?)),
            Kind::Registration => Signable::Registration(decode(bytes)?),
            Kind::Envelope => Signable::Envelope(decode(bytes)?),
            Kind::PayloadAttestation => Signable::PayloadAttestation(decode(bytes)?),
            Kind::Preferences => Signable::Preferences(decode(bytes)?),
            Kind::RequestAuth => Signable::RequestAuth(decode(bytes)?),
            Kind::Exit => Signable::Exit(decode(bytes)?),
        };
        Ok(Request { signer: self.signer.into(), slot: self.slot, object })
    }
}

fn decode<T: ssz::Decode>(bytes: &[u8]) -> Result<T, DecodeError> {
    T::from_ssz_bytes(bytes)
}
