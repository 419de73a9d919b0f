//! The payload timeliness committee (PTC), from Gloas on: its duties, data and payload attestations.
//!
//! Sources: beacon-APIs `getPtcDuties`, `producePayloadAttestationData`, `submitPayloadAttestationMessages`.
//! Beacon nodes differ in how they report that they saw no block: 204, 404 or a root of zeros.

use crate::api::duties::{DependentRoots, DutiesJson, SlotDutyJson, indices_request};
use crate::ask::broadcast::Submission;
use crate::http::call::Call;
use crate::http::error::{CallError, Result};
use crate::http::json::read_object;
use crate::http::{Reply, Request};
use crate::node::optimism::{NamedBlock, Vouches};
use crate::nodes::BeaconNodes;
use types::beacon::gloas::payload_attestation::{PayloadAttestationData, PayloadAttestationMessage};
use types::{BeaconFork, BeaconRole, Epoch, PublicKeyBytes, Root, Slot, ValidatorDuty, ValidatorIndex};

/// One validator's seat in the payload timeliness committee of a slot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PtcDuty {
    /// The validator's key.
    pub public_key: PublicKeyBytes,
    /// Its index.
    pub validator_index: ValidatorIndex,
    /// The slot whose payload is attested.
    pub slot: Slot,
}

/// An epoch's PTC duties for some validators.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PtcDuties {
    /// The block these duties depend on, as for attesters. They are stale once a head event names another.
    pub dependent_root: Root,
    /// Computed on a head that no execution client has verified.
    pub execution_optimistic: bool,
    /// One per validator in a PTC of the epoch.
    pub duties: Vec<PtcDuty>,
}

impl From<&PtcDuty> for ValidatorDuty {
    fn from(duty: &PtcDuty) -> Self {
        Self::without_committee(BeaconRole::PayloadAttester, duty.public_key, duty.validator_index, duty.slot)
    }
}

impl BeaconNodes {
    /// Fetches an epoch's PTC duties (at most one ahead). `indices` must not be empty.
    ///
    /// # Errors
    /// See [`BeaconError`](crate::BeaconError).
    pub async fn ptc_duties(&self, epoch: Epoch, indices: &[ValidatorIndex]) -> Result<PtcDuties> {
        let call = Call::PtcDuties;
        let request = indices_request(call, "ptc", epoch, indices)?;
        Ok(self
            .epoch_duties(call, &request, epoch, DependentRoots::MustMatch, |duty: &SlotDutyJson| duty.slot)
            .await?
            .into())
    }

    /// Fetches a slot's payload attestation data; `None` if no beacon node saw a block, so there is nothing
    /// to attest.
    ///
    /// # Errors
    /// See [`BeaconError`](crate::BeaconError).
    pub async fn payload_attestation_data(&self, slot: Slot) -> Result<Option<PayloadAttestationData>> {
        let call = Call::PayloadAttestationData;
        let path = format!("/eth/v1/validator/payload_attestation_data?slot={}", slot.0);
        let read = |reply: &Reply| read_payload_data(reply, slot);
        // This attests that the payload was timely, not that it is valid.
        let named =
            |data: &PayloadAttestationData| (NamedBlock::Head(data.beacon_block_root), Vouches::Block);
        match self.read_verified(call, Request::get(path).prefer_ssz(), read, named).await {
            Ok(data) => Ok(Some(data)),
            Err(error) if error.is_not_found() => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Submits payload attestations to every node.
    ///
    /// # Errors
    /// See [`BeaconError`](crate::BeaconError). A batch that is accepted in part is no error: look at
    /// [`Submission::refused`].
    pub async fn submit_payload_attestations(
        &self,
        messages: &[PayloadAttestationMessage],
    ) -> Result<Submission> {
        let path = "/eth/v1/beacon/pool/payload_attestations";
        self.submit_batch(Call::SubmitPayloadAttestations, path, Some(BeaconFork::Gloas), messages).await
    }
}

/// Parses payload attestation data. An empty body or a root of zeros (no block seen) becomes a 404, so that
/// another node is asked.
fn read_payload_data(reply: &Reply, slot: Slot) -> Result<PayloadAttestationData, CallError> {
    let no_block = || CallError::not_found("the beacon node saw no block in this slot");
    if reply.body.is_empty() {
        return Err(no_block());
    }
    let data: PayloadAttestationData = read_object(reply)?;
    if data.beacon_block_root == Root::ZERO {
        return Err(no_block());
    }
    if data.slot != slot {
        let why = format!("got payload attestation data for slot {}, requested slot {slot}", data.slot);
        return Err(CallError::Malformed(why));
    }
    Ok(data)
}

impl From<DutiesJson<SlotDutyJson>> for PtcDuties {
    fn from(json: DutiesJson<SlotDutyJson>) -> Self {
        let duties = json.data.into_iter().map(|duty| PtcDuty {
            public_key: duty.pubkey,
            validator_index: ValidatorIndex(duty.validator_index.0),
            slot: Slot(duty.slot.0),
        });
        Self {
            dependent_root: json.dependent_root,
            execution_optimistic: json.execution_optimistic,
            duties: duties.collect(),
        }
    }
}
