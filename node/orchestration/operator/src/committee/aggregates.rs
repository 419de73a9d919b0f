//! Fetches aggregate attestations and sync committee contributions from the beacon nodes.
//!
//! They are requested when aggregation is due (two thirds into the slot before Gloas), after a bounded wait
//! for the committee's own attestations. Aggregates are requested for the attestation data that the committee
//! decided, or for our beacon node's data if it has not decided. Contributions use the head of the same data.
//! Whatever the beacon nodes cannot provide is left out.

use std::sync::Arc;
use std::time::Duration;

use duty::Input;
use duty::runner::{Aggregate, FetchedData};
use futures::future::join_all;
use tokio::time::{Instant, timeout};
use types::beacon::AttestationData;
use types::{CommitteeIndex, Root, Slot, TreeHash};

use crate::clock::unix_millis;
use crate::committee::attestations::data::ErrorRecorder;
use crate::committee::attestations::decided::DecidedAttestation;
use crate::committee::duties::deadlines;
use crate::committee::{Context, DutyRun, EffectExecutor};

/// Before it fetches aggregates, a duty waits at most 1/4 of a slot (3 s of 12 s) for the SSV committee's own
/// attestations to be submitted.
const MAX_WAIT_SLOT_DIVISOR: u64 = 4;
/// An aggregation duty with sync committee contributions waits only 1/12 of a slot for the SSV committee's
/// attestations, because contributions must be in time for the next slot's block.
const MAX_SYNC_WAIT_SLOT_DIVISOR: u64 = 12;

/// The beacon committees and sync subcommittees for which a duty's validators aggregate in a slot.
pub(crate) struct AggregatesToFetch {
    pub slot: Slot,
    pub committees: Vec<CommitteeIndex>,
    pub subcommittees: Vec<u64>,
}

impl EffectExecutor {
    /// Fetches aggregates and contributions in the background when they are due, and sends them to the
    /// runner.
    pub(crate) fn fetch_aggregates(&self, run: &DutyRun, wanted: AggregatesToFetch) {
        let DutyRun { id, scope, .. } = *run;
        let decided = Arc::clone(&self.decided);
        self.spawn_input_task(id, |context| async move {
            let (clock, slot) = (&context.clock, wanted.slot);
            let offset = deadlines::due_offset_millis(clock.rules(), id.role(), slot);
            let due = clock.slot_start_ms(slot).saturating_add(offset);
            clock.sleep_until(due).await;
            if !wanted.committees.is_empty() {
                let has_sync = !wanted.subcommittees.is_empty();
                let divisor = if has_sync { MAX_SYNC_WAIT_SLOT_DIVISOR } else { MAX_WAIT_SLOT_DIVISOR };
                let deadline = due.saturating_add(clock.rules().network.slot_millis() / divisor);
                let max_wait = Duration::from_millis(deadline.saturating_sub(unix_millis()));
                // If our attestations are not submitted in time, go on without them: the aggregates then
                // contain only other validators' attestations.
                let _ = timeout(max_wait, decided.wait_until_finished(slot)).await;
            }
            let note = |error: &str| context.record_beacon_error(scope, error);
            let request = Box::pin(wanted.fetch_for_decided_vote(&context, decided.get(slot), &note));
            Some(Input::Fetched(context.time_beacon_request(scope, request).await))
        });
    }
}

impl AggregatesToFetch {
    /// Fetches aggregates for the attestation data that QBFT decided. If QBFT has not decided, or no
    /// aggregate exists for the decided data, it uses our beacon node's attestation data instead.
    pub(crate) async fn fetch_for_decided_vote(
        &self,
        context: &Context,
        decided: Option<DecidedAttestation>,
        note: &ErrorRecorder<'_>,
    ) -> Option<FetchedData> {
        // A duty with only sync committee contributions needs the head block root, but no attestation data.
        if let Some(DecidedAttestation { attestation, head, ended }) = decided
            && let Some(data) =
                attestation.or_else(|| self.committees.is_empty().then(AttestationData::default))
            && let Some(found) = self.fetch_for_attestation_data(context, (&data, head), ended, note).await
        {
            return Some(found);
        }
        // Fall back to our beacon node's attestation data. The committee may not have decided, or may have
        // decided on a head for which no aggregate exists.
        let data = context.attestation_data.get_or_fetch(self.slot, None, note).await?;
        self.fetch_for_attestation_data(context, (&data, data.beacon_block_root), None, note).await
    }

    /// Fetches the aggregates of the attestation `data` and the sync committee contributions for the block
    /// `head`. Returns `None` if there are none. A response that another SSV committee has fetched is reused,
    /// unless it was requested before `since`.
    async fn fetch_for_attestation_data(
        &self,
        context: &Context,
        (data, head): (&AttestationData, Root),
        since: Option<Instant>,
        note: &ErrorRecorder<'_>,
    ) -> Option<FetchedData> {
        let aggregates =
            self.committees.iter().map(|index| fetch_aggregate(context, data, *index, since, note));
        let contributions = self.subcommittees.iter().copied().map(|subcommittee| async move {
            let slot = self.slot;
            let request = context.beacon.contribution(slot, subcommittee, head);
            let key = (slot, head, subcommittee);
            let result = context.contribution_requests.get_fresh_or_fetch(key, since, request).await;
            result.inspect_err(|error| {
                note(&error.to_string());
                tracing::warn!(%slot, subcommittee, %error, "no contribution");
            })
        });
        let (aggregates, contributions) = tokio::join!(join_all(aggregates), join_all(contributions));
        let aggregates: Vec<_> = aggregates.into_iter().flatten().collect();
        let contributions: Vec<_> = contributions.into_iter().flatten().collect();
        let is_empty = aggregates.is_empty() && contributions.is_empty();
        (!is_empty).then_some(FetchedData::Aggregates { aggregates, contributions })
    }
}

/// Fetches the aggregate of `data` for one beacon committee.
async fn fetch_aggregate(
    context: &Context,
    data: &AttestationData,
    committee: CommitteeIndex,
    since: Option<Instant>,
    note: &ErrorRecorder<'_>,
) -> Option<(CommitteeIndex, Aggregate)> {
    let rules = context.clock.rules();
    let fork = rules.beacon.fork_at(rules.network.epoch_of(data.slot));
    let index = match (fork.is_gloas(), fork.has_electra_attestations()) {
        (true, _) => data.index,
        (false, true) => CommitteeIndex(0),
        (false, false) => committee,
    };
    let root = AttestationData { index, ..*data }.tree_hash_root();
    let ask = context.beacon.aggregate(data.slot, fork, root, committee);
    match context.aggregate_requests.get_fresh_or_fetch((root, committee), since, ask).await {
        Ok(beacon::Aggregate::Phase0(aggregate)) => Some((committee, Aggregate::Phase0(aggregate))),
        Ok(beacon::Aggregate::Electra(aggregate)) => Some((committee, Aggregate::Electra(aggregate))),
        Err(error) => {
            note(&error.to_string());
            tracing::warn!(slot = %data.slot, %committee, %error, "no aggregate");
            None
        }
    }
}
