//! The tasks that submit the results of many single-validator duties in one request.

use beacon::{BeaconError, BeaconNodes, Call};
use types::beacon::gloas::payload_attestation::PayloadAttestationMessage;
use types::beacon::{SignedAggregate, SignedContribution, SignedValidatorRegistration};
use types::rules::Timetable;

use crate::batching::retry::Retry;
use crate::batching::submissions::{BatchSubmitter, Refused};

/// One batching task for each kind of signed object, shared by all committees.
pub(crate) struct Submitters {
    pub aggregates: BatchSubmitter<SignedAggregate>,
    pub contributions: BatchSubmitter<SignedContribution>,
    pub payload_attestations: BatchSubmitter<PayloadAttestationMessage>,
    pub registrations: BatchSubmitter<SignedValidatorRegistration>,
}

impl Submitters {
    /// Starts the tasks. They end when the returned value is dropped.
    pub(crate) fn start(beacon: &BeaconNodes, times: Timetable) -> Self {
        let window = times.aggregate_batch();
        let nodes = beacon.clone();
        let aggregates = BatchSubmitter::start(Call::SubmitAggregates, window, move |fork, all: Vec<_>| {
            let nodes = nodes.clone();
            async move { nodes.submit_aggregates(fork, &all).await.map(|done| done.refused) }
        });
        let nodes = beacon.clone();
        let contributions =
            BatchSubmitter::start(Call::SubmitContributions, window, move |_, all: Vec<_>| {
                let nodes = nodes.clone();
                async move { nodes.submit_contributions(&all).await.map(|done| done.refused) }
            });
        let nodes = beacon.clone();
        let payload_attestations =
            BatchSubmitter::start(Call::SubmitPayloadAttestations, window, move |_, all: Vec<_>| {
                let nodes = nodes.clone();
                async move { nodes.submit_payload_attestations(&all).await.map(|done| done.refused) }
            });
        let nodes = beacon.clone();
        let window = times.registration_batch();
        let registrations = BatchSubmitter::start(Call::RegisterValidators, window, move |_, all| {
            register(nodes.clone(), times, all)
        });
        Self { aggregates, contributions, payload_attestations, registrations }
    }
}

/// Submits a batch of registrations, and again for up to two slots after a failure that may pass.
async fn register(
    beacon: BeaconNodes,
    times: Timetable,
    registrations: Vec<SignedValidatorRegistration>,
) -> Result<Refused, BeaconError> {
    let is_final = |answer: &Result<Refused, BeaconError>| {
        answer.as_ref().err().is_none_or(|error| error.is_final() || error.is_without_relay())
    };
    let retry = Retry::every(times.registration_retry_pause(), times.slot().saturating_mul(2));
    retry.run(|| beacon.register_validators(&registrations), is_final).await
}
