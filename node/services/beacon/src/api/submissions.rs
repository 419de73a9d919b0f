//! Submits attestations, sync committee messages and subnet subscriptions.

use serde::Serialize;

use crate::ask::broadcast::Submission;
use crate::http::Request;
use crate::http::call::Call;
use crate::http::error::{BeaconError, ItemFailure, Result};
use crate::http::json::unencodable;
use crate::http::quoted::Quoted;
use crate::nodes::BeaconNodes;
use types::beacon::{Attestation, BeaconFork, SingleAttestation, SyncCommitteeMessage};
use types::{CommitteeIndex, Epoch, Slot, ValidatorIndex};

/// Signed attestations of one slot, in the form of its fork.
#[derive(Debug, Clone, Copy)]
pub enum Attestations<'a> {
    /// From Electra on.
    Single(&'a [SingleAttestation]),
    /// Before Electra.
    Committee(&'a [Attestation]),
}

impl Attestations<'_> {
    const fn len(&self) -> usize {
        match self {
            Self::Single(items) => items.len(),
            Self::Committee(items) => items.len(),
        }
    }

    /// Whether the format fits.
    fn fits(&self, fork: BeaconFork) -> bool {
        match self {
            Self::Single(_) => fork.has_electra_attestations(),
            Self::Committee(_) => !fork.has_electra_attestations(),
        }
    }

    fn request(&self, fork: BeaconFork) -> Result<Request, serde_json::Error> {
        let body = match self {
            Self::Single(items) => serde_json::to_vec(items)?,
            Self::Committee(items) => serde_json::to_vec(items)?,
        };
        Ok(Request::post("/eth/v2/beacon/pool/attestations".into(), body.into()).version(fork.name()))
    }
}

/// Announces a validator's attestation slot, so the beacon node joins the right subnet in time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CommitteeSubscription {
    /// The validator.
    pub validator_index: ValidatorIndex,
    /// Its beacon committee.
    pub committee_index: CommitteeIndex,
    /// Beacon committees in that slot.
    pub committees_at_slot: u64,
    /// The slot.
    pub slot: Slot,
    /// Whether the beacon node should aggregate attestations.
    pub is_aggregator: bool,
}

#[derive(Serialize)]
struct CommitteeSubscriptionJson {
    validator_index: Quoted,
    committee_index: Quoted,
    committees_at_slot: Quoted,
    slot: Quoted,
    is_aggregator: bool,
}

impl From<&CommitteeSubscription> for CommitteeSubscriptionJson {
    fn from(subscription: &CommitteeSubscription) -> Self {
        Self {
            validator_index: Quoted(subscription.validator_index.0),
            committee_index: Quoted(subscription.committee_index.0),
            committees_at_slot: Quoted(subscription.committees_at_slot),
            slot: Quoted(subscription.slot.0),
            is_aggregator: subscription.is_aggregator,
        }
    }
}

/// One validator's sync committee subnet subscription.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SyncSubscription {
    /// The validator.
    pub validator_index: ValidatorIndex,
    /// Its seats.
    pub seats: Vec<u64>,
    /// First epoch after the subscription.
    pub until_epoch: Epoch,
}

#[derive(Serialize)]
struct SyncSubscriptionJson {
    validator_index: Quoted,
    sync_committee_indices: Vec<Quoted>,
    until_epoch: Quoted,
}

impl From<&SyncSubscription> for SyncSubscriptionJson {
    fn from(subscription: &SyncSubscription) -> Self {
        Self {
            validator_index: Quoted(subscription.validator_index.0),
            sync_committee_indices: subscription.seats.iter().map(|seat| Quoted(*seat)).collect(),
            until_epoch: Quoted(subscription.until_epoch.0),
        }
    }
}

impl BeaconNodes {
    /// Submits signed attestations of one slot to every node.
    ///
    /// # Errors
    /// See [`BeaconError`]. A batch that is accepted in part is no error: look at [`Submission::refused`].
    pub async fn submit_attestations(
        &self,
        fork: BeaconFork,
        attestations: Attestations<'_>,
    ) -> Result<Submission> {
        let call = Call::SubmitAttestations;
        if attestations.len() == 0 {
            return Err(BeaconError::Unsendable { call, why: "an empty batch" });
        }
        if !attestations.fits(fork) {
            return Err(BeaconError::Unsendable {
                call,
                why: "the attestation format does not match the fork",
            });
        }
        let request = attestations.request(fork).map_err(|_| unencodable(call))?;
        self.submit(call, request).await
    }

    /// Submits signed sync committee messages of one slot to every node.
    ///
    /// # Errors
    /// As [`Self::submit_attestations`].
    pub async fn submit_sync_messages(&self, messages: &[SyncCommitteeMessage]) -> Result<Submission> {
        self.submit_batch(Call::SubmitSyncMessages, "/eth/v1/beacon/pool/sync_committees", None, messages)
            .await
    }

    /// Sends attestation subnet subscriptions, if any, to every beacon node.
    ///
    /// # Errors
    /// See [`BeaconError`]. A partly accepted list is not an error, but is logged.
    pub async fn subscribe_committees(&self, items: &[CommitteeSubscription]) -> Result<()> {
        let items: Vec<CommitteeSubscriptionJson> = items.iter().map(Into::into).collect();
        self.submit_subscriptions(
            Call::CommitteeSubscriptions,
            "/eth/v1/validator/beacon_committee_subscriptions",
            &items,
        )
        .await
    }

    /// Sends sync committee subnet subscriptions, if any, to every beacon node.
    ///
    /// # Errors
    /// As [`Self::subscribe_committees`].
    pub async fn subscribe_sync_committees(&self, items: &[SyncSubscription]) -> Result<()> {
        let items: Vec<SyncSubscriptionJson> = items.iter().map(Into::into).collect();
        self.submit_subscriptions(
            Call::SyncSubscriptions,
            "/eth/v1/validator/sync_committee_subscriptions",
            &items,
        )
        .await
    }

    async fn submit_subscriptions<T: Serialize>(&self, call: Call, path: &str, items: &[T]) -> Result<()> {
        if !items.is_empty() {
            warn_of_refused(call, &self.submit_batch(call, path, None, items).await?.refused);
        }
        Ok(())
    }
}

/// Logs rejected items that no duty keeps a record of.
pub(crate) fn warn_of_refused(call: Call, refused: &[ItemFailure]) {
    if let Some(first) = refused.first() {
        tracing::warn!(%call, count = refused.len(), reason = first.message, "the beacon nodes rejected part of a batch");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn subscriptions_have_the_form_of_the_api() {
        let committee = CommitteeSubscription {
            validator_index: ValidatorIndex(7),
            committee_index: CommitteeIndex(1),
            committees_at_slot: 4,
            slot: Slot(33),
            is_aggregator: true,
        };
        assert_eq!(
            serde_json::to_string(&[CommitteeSubscriptionJson::from(&committee)]).unwrap(),
            r#"[{"validator_index":"7","committee_index":"1","committees_at_slot":"4","slot":"33","is_aggregator":true}]"#
        );
        let sync = SyncSubscription {
            validator_index: ValidatorIndex(7),
            seats: vec![3, 26],
            until_epoch: Epoch(16),
        };
        assert_eq!(
            serde_json::to_string(&[SyncSubscriptionJson::from(&sync)]).unwrap(),
            r#"[{"validator_index":"7","sync_committee_indices":["3","26"],"until_epoch":"16"}]"#
        );
    }
}
