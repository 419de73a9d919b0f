//! Fetches aggregate attestations and sync committee contributions from the beacon nodes.
//!
//! They are requested when aggregation is due (two thirds into the slot before Gloas), after a bounded wait
//! for the committee's own attestations. Aggregates are requested for the attestation data that the committee
//! decided, or for our beacon node's data if it has not decided. Contributions use the head of the same data.
//!
//! A beacon node may have an aggregate a moment after it said that it has none. So what is missing is asked
//! for again: until the slot ends if there is nothing to propose, and otherwise briefly.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use duty::Input;
use duty::runner::{Aggregate, FetchedData};
use futures::future::join_all;
use parking_lot::Mutex;
use tokio::time::{Instant, timeout};
use types::beacon::AttestationData;
use types::{CommitteeIndex, Root, Slot, TreeHash};

use crate::batching::retry::Retry;
use crate::clock::unix_millis;
use crate::committee::attestations::data::ErrorRecorder;
use crate::committee::attestations::decided::{DecidedAttestation, DecidedAttestations};
use crate::committee::duties::deadlines;
use crate::committee::{Context, DutyRun, EffectExecutor};
use crate::ledger::scope::DutyScope;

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
        let is_decided = Arc::clone(&run.is_decided);
        let fetches = Arc::clone(&run.aggregate_fetches);
        let number = fetches.fetch_add(1, Ordering::Relaxed).saturating_add(1);
        // A later request of the duty includes this one, and consensus waits for the answers to both.
        let is_needless =
            move || is_decided.load(Ordering::Relaxed) || fetches.load(Ordering::Relaxed) > number;
        self.spawn_input_task(id, |context| async move {
            let clock = &context.clock;
            let slot = wanted.slot;
            let offset = deadlines::due_offset_millis(clock.rules(), id.role(), slot);
            let due = clock.slot_start_ms(slot).saturating_add(offset);
            clock.sleep_until(due).await;
            if !wanted.committees.is_empty() {
                let times = clock.times();
                let has_sync = !wanted.subcommittees.is_empty();
                let wait = if has_sync { times.own_votes_wait_with_sync() } else { times.own_votes_wait() };
                let max_wait = wait.saturating_sub(Duration::from_millis(unix_millis().saturating_sub(due)));
                // If our attestations are not submitted in time, go on without them: the aggregates then
                // contain only other validators' attestations.
                let _ = timeout(max_wait, decided.wait_until_finished(slot)).await;
            }
            Some(Input::Fetched(wanted.fetch_within_slot(&context, scope, &decided, is_needless).await))
        });
    }
}

impl AggregatesToFetch {
    /// Fetches the aggregates and contributions, and again while some are missing. It stops once that
    /// `is_needless`.
    pub(crate) async fn fetch_within_slot(
        &self,
        context: &Context,
        scope: DutyScope,
        votes: &DecidedAttestations,
        is_needless: impl Fn() -> bool,
    ) -> Option<FetchedData> {
        let slot = self.slot;
        let times = context.clock.times();
        let last_error = Mutex::new(String::new());
        let note = |error: &str| {
            context.record_beacon_error(scope, error);
            error.clone_into(&mut last_error.lock());
        };
        let mut retry = Retry::of_read(times, context.clock.slot_start_ms(slot.next()));
        let mut found = None;
        loop {
            let request = Box::pin(self.fetch_for_decided_vote(context, votes.get(slot), &note));
            found = context.time_beacon_request(scope, request).await.or(found);
            let missing = self.count_missing(found.as_ref());
            if missing == 0 || is_needless() {
                return found;
            }
            if found.is_some() {
                retry.end_within(times.missing_aggregates_wait());
            }
            if !retry.pause().await {
                let error = last_error.lock().clone();
                tracing::warn!(%slot, missing, %error, "no aggregate or contribution");
                return found;
            }
        }
    }

    /// Returns how many of the wanted aggregates and contributions are not among those `found`.
    fn count_missing(&self, found: Option<&FetchedData>) -> usize {
        let wanted = self.committees.len().saturating_add(self.subcommittees.len());
        let Some(FetchedData::Aggregates { aggregates, contributions }) = found else { return wanted };
        wanted.saturating_sub(aggregates.len()).saturating_sub(contributions.len())
    }

    /// Fetches aggregates for the attestation data that QBFT decided. If QBFT has not decided, or no
    /// aggregate exists for the decided data, it uses our beacon node's attestation data instead.
    pub(crate) async fn fetch_for_decided_vote(
        &self,
        context: &Context,
        decided: Option<DecidedAttestation>,
        note: &ErrorRecorder<'_>,
    ) -> Option<FetchedData> {
        // A duty with only sync committee contributions needs the head block root, but no attestation data.
        let own = if let Some(DecidedAttestation { attestation, head, ended }) = decided
            && let Some(data) =
                attestation.or_else(|| self.committees.is_empty().then(AttestationData::default))
        {
            let found = self.fetch_for_attestation_data(context, (&data, head), ended, note).await;
            if found.is_some() {
                return found;
            }
            // The committee may have decided on a head for which no aggregate exists. Our own data are not
            // awaited, which would hold up the next attempt.
            let is_other = |own: &AttestationData| {
                own.beacon_block_root != head || attestation.is_some_and(|decided| decided != *own)
            };
            context.attestation_data.cached(self.slot).filter(is_other)?
        } else {
            context.attestation_data.get_or_fetch(self.slot, None, note).await?
        };
        self.fetch_for_attestation_data(context, (&own, own.beacon_block_root), None, note).await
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
                tracing::debug!(%slot, subcommittee, %error, "no contribution yet");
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
            tracing::debug!(slot = %data.slot, %committee, %error, "no aggregate yet");
            None
        }
    }
}
