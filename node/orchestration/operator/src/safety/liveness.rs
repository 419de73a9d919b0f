//! The task that asks the beacon nodes who signs for the watched validators, for the
//! [doppelganger check](crate::safety::doppelganger), and stores what the check has learnt.
//!
//! It looks late in every slot, so the answer about an epoch is there before the next one begins, and a
//! silent validator loses no slot. One request names all watched validators; with none it asks nothing.
//!
//! The attestations on the chain fill what liveness leaves open, an epoch later. Teku and Grandine report
//! liveness only with a flag; no beacon node tells about the epoch before the last; and Grandine calls a
//! validator live for its sync committee messages, which are too costly to withhold.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use beacon::BeaconNodes;
use health::LIVENESS_FLAGS;
use tokio::task::spawn_blocking;
use types::rules::whole_millis;
use types::{Epoch, Slot, ValidatorIndex};
use vault::Vault;

use crate::clock::{SlotClock, unix_millis};
use crate::safety::doppelganger::{Candidate, DoppelgangerHandle};
use crate::safety::freshness::RegistryFreshness;
use crate::safety::lease::Lease;
use crate::state::directory::RegistrySnapshot;
use crate::state::duty_cache::DutyCache;
use crate::state::validator_statuses::ValidatorStatuses;

/// The chain tells about an epoch once the next one is over. The two newest that it can are so far back.
const CHAIN_LAGS: [u64; 2] = [3, 2];

/// Feeds the doppelganger check.
pub(crate) struct LivenessWatch {
    pub clock: Arc<SlotClock>,
    pub beacon: BeaconNodes,
    pub statuses: ValidatorStatuses,
    pub registry_snapshot: Arc<ArcSwap<RegistrySnapshot>>,
    pub duty_cache: Arc<DutyCache>,
    pub freshness: RegistryFreshness,
    pub vault: Arc<Vault>,
    pub doppelganger: DoppelgangerHandle,
    /// In a standby group, only its holder may write.
    pub lease: Option<Arc<dyn Lease>>,
}

impl LivenessWatch {
    /// Runs until the node stops.
    pub(crate) async fn run(self) {
        let first_retry = whole_millis(self.clock.times().liveness_retry_pause());
        let mut retry = first_retry;
        loop {
            if let Some(slot) = self.clock.now() {
                self.look(slot, self.is_late_in(slot)).await;
            }
            let mut pause = self.millis_to_next_look();
            if self.lacks_answer() {
                pause = pause.min(retry);
                retry = retry.saturating_mul(2);
            } else {
                retry = first_retry;
            }
            tokio::time::sleep(Duration::from_millis(pause)).await;
        }
    }

    fn look_time(&self, slot: Slot) -> u64 {
        self.clock.at(slot, self.clock.times().idle_from())
    }

    fn is_late_in(&self, slot: Slot) -> bool {
        unix_millis() >= self.look_time(slot)
    }

    /// At most a slot, whatever the clock does.
    fn millis_to_next_look(&self) -> u64 {
        let slot = self.clock.slot();
        let next = self.look_time(if self.is_late_in(slot) { slot.next() } else { slot });
        next.saturating_sub(unix_millis()).clamp(1, self.clock.slot_millis())
    }

    /// Returns `true` if a watched validator could sign but for an answer: about its liveness, or its status.
    fn lacks_answer(&self) -> bool {
        let snapshot = self.registry_snapshot.load();
        let mut unknown =
            snapshot.operated_validators().filter(|own| !self.statuses.was_fetched(&own.public_key));
        unknown.any(|own| self.vault.watched_from(&own.public_key, own.owner).is_some())
            || self.doppelganger.lock().lacks_answer(self.clock.epoch())
    }

    /// Updates the check once. `is_late` says whether the attestations and aggregates of `slot` are out.
    pub(crate) async fn look(&self, slot: Slot, is_late: bool) {
        let now = self.clock.epoch_of(slot);
        let candidates = self.candidates(now);
        let new = self.doppelganger.lock().update(now, &candidates);
        self.recall_signatures(new).await;
        self.store_quorums(&candidates).await;
        let is_epoch_over = is_late && self.clock.epoch_of(slot.next()) != now;
        let answers = tokio::join!(
            self.ask_liveness(now.saturating_sub(1), true),
            self.ask_liveness(now, is_epoch_over)
        );
        self.note_failure(answers.0.and(answers.1).err());
        for lag in CHAIN_LAGS {
            self.ask_chain(now.saturating_sub(lag), now).await;
        }
        self.store_sightings(&candidates).await;
    }

    /// Includes those that become active in the next epoch, whose first duty would come before the next look.
    fn candidates(&self, now: Epoch) -> Vec<Candidate> {
        let statuses = self.statuses.snapshot();
        let removals = self.freshness.removal_epochs();
        let mut candidates = Vec::new();
        for own in self.registry_snapshot.load().operated_validators() {
            let Some(status) = statuses.get(&own.public_key).filter(|one| one.attests_in(now.next())) else {
                continue;
            };
            candidates.push(Candidate {
                index: status.index,
                public_key: own.public_key,
                share: own.share,
                owner: own.owner,
                activation: status.activation_epoch,
                watched_from: self.vault.watched_from(&own.public_key, own.owner),
                // Operators that have not seen the removal sign to the end of the next epoch.
                former_until: removals(&own.public_key).map_or(Epoch(0), Epoch::next),
                stored_live: self.vault.last_seen_live(&own.public_key).unwrap_or_default(),
                stored_quorum: self.vault.last_heard(&own.public_key),
            });
        }
        candidates
    }

    /// Tells the check what the watched shares among `candidates` signed before this process began.
    async fn recall_signatures(&self, mut candidates: Vec<Candidate>) {
        candidates.retain(|candidate| candidate.watched_from.is_some());
        if candidates.is_empty() {
            return;
        }
        let vault = Arc::clone(&self.vault);
        let clock = Arc::clone(&self.clock);
        let doppelganger = self.doppelganger.clone();
        let recall = move |candidate: Candidate| {
            let attested = vault.last_attested_epoch(&candidate.share).ok().flatten().unwrap_or_default();
            let proposed = vault.last_proposed_slot(&candidate.share).ok().flatten().unwrap_or_default();
            let epoch = attested.max(clock.epoch_of(proposed));
            doppelganger.lock().record_signature(candidate.index, candidate.watched_from, epoch);
        };
        // It fails only when the node stops.
        let _ = spawn_blocking(move || candidates.into_iter().for_each(recall)).await;
    }

    /// Asks every beacon node about `epoch`, and records the answers.
    async fn ask_liveness(&self, epoch: Epoch, is_over: bool) -> Result<(), String> {
        let asked = self.doppelganger.lock().to_ask_liveness(epoch);
        let mut answers = self.beacon.liveness(epoch, &asked).await.map_err(|error| error.to_string())?;
        let has_all = answers.len() == asked.len();
        let members = self.sync_committee_members(epoch);
        let mut doppelganger = self.doppelganger.lock();
        for (index, _) in answers.extract_if(.., |(index, is_live)| *is_live && members.contains(index)) {
            doppelganger.record_doubt(index, epoch);
        }
        doppelganger.record_answers(epoch, &answers, is_over);
        if has_all { Ok(()) } else { Err("no synced beacon node tells about every validator".to_owned()) }
    }

    /// The next period's members begin in the last slot of this one.
    fn sync_committee_members(&self, epoch: Epoch) -> BTreeSet<ValidatorIndex> {
        let periods = [epoch, epoch.next()].map(|epoch| self.clock.sync_period_of(epoch));
        let duties = periods.into_iter().flat_map(|period| self.duty_cache.own_sync_duties(period));
        duties.map(|duty| duty.validator_index).collect()
    }

    /// Asks for the attestations of `epoch`, where an answer is missing.
    async fn ask_chain(&self, epoch: Epoch, now: Epoch) {
        let asked = self.doppelganger.lock().to_ask_chain(epoch, now);
        if asked.is_empty() {
            return;
        }
        match self.beacon.attested(epoch, &asked).await {
            Ok(answers) => self.doppelganger.lock().record_answers(epoch, &answers, true),
            Err(error) => tracing::debug!(%epoch, %error, "the attestations of an epoch are not known"),
        }
    }

    fn note_failure(&self, error: Option<String>) {
        let had_failed = std::mem::replace(&mut self.doppelganger.lock().has_query_failed, error.is_some());
        if let Some(error) = error.filter(|_| !had_failed) {
            tracing::warn!(%error, "doppelganger check: no beacon node reports validator liveness; {LIVENESS_FLAGS}");
        }
    }

    /// A beacon node that restarts with this node forgets who was live. After a failure the next look tries
    /// again.
    async fn store_sightings(&self, candidates: &[Candidate]) {
        let unstored = |candidate: &Candidate| {
            let live = self.doppelganger.lock().last_live(candidate.index);
            let is_news = candidate.watched_from.is_some() && live > candidate.stored_live;
            is_news.then_some((candidate.public_key, live))
        };
        let live: Vec<_> = candidates.iter().filter_map(unstored).collect();
        let vault = Arc::clone(&self.vault);
        if !live.is_empty()
            && let Ok(Err(error)) = spawn_blocking(move || vault.record_seen_live(&live)).await
        {
            tracing::debug!(%error, "which validators are live is not stored yet");
        }
    }

    /// Stores which committees were heard, which closes watches. After a failure the next look tries again.
    async fn store_quorums(&self, candidates: &[Candidate]) {
        let unstored = |candidate: &Candidate| {
            let quorum = self.doppelganger.lock().last_quorum(candidate.index);
            let is_news = self.vault.is_quorum_news(&candidate.public_key, candidate.owner, quorum);
            is_news.then_some((candidate.public_key, quorum))
        };
        let heard: Vec<_> = candidates.iter().filter_map(unstored).collect();
        let may_write = self.lease.as_ref().is_none_or(|lease| lease.is_held());
        let vault = Arc::clone(&self.vault);
        if !heard.is_empty()
            && may_write
            && let Ok(Err(error)) = spawn_blocking(move || vault.close_watches(&heard)).await
        {
            tracing::debug!(%error, "which committees were heard is not stored yet");
        }
    }
}

#[cfg(test)]
mod tests;
