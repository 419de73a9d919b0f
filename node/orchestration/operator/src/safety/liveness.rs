//! The task that asks the beacon nodes who signs for the watched validators, for the
//! [doppelganger check](crate::safety::doppelganger), and closes the vault's watches.
//!
//! It looks late in every slot, so the answer about an epoch is there before the next one begins, and a
//! silent validator loses no slot. With no validator watched it asks nothing.
//!
//! The attestations on the chain fill what liveness leaves open. They are known an epoch later, so the
//! validator may sign an epoch later. Teku and Grandine report liveness only with a flag; no beacon node
//! tells about the epoch before the last; and Grandine calls a validator live for its sync committee
//! messages, which are too costly to withhold.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use beacon::BeaconNodes;
use health::LIVENESS_FLAGS;
use tokio::task::spawn_blocking;
use types::rules::whole_millis;
use types::{Epoch, PublicKeyBytes, Slot, ValidatorIndex};
use vault::{SignerId, Vault};

use crate::clock::{SlotClock, unix_millis};
use crate::safety::doppelganger::{Candidate, DoppelgangerHandle, Sighting};
use crate::safety::freshness::RegistryFreshness;
use crate::safety::lease::Lease;
use crate::state::directory::RegistrySnapshot;
use crate::state::duty_cache::DutyCache;
use crate::state::validator_statuses::ValidatorStatuses;

/// The chain tells about an epoch once the next one is over.
const CHAIN_LAG_EPOCHS: u64 = 2;

/// Our active validators, with the keys that the vault knows them by.
type Candidates = Vec<(SignerId, Candidate)>;

/// Feeds the doppelganger check.
pub(crate) struct LivenessWatch {
    pub clock: Arc<SlotClock>,
    pub beacon: BeaconNodes,
    pub statuses: ValidatorStatuses,
    pub directory: Arc<ArcSwap<RegistrySnapshot>>,
    pub duty_cache: Arc<DutyCache>,
    pub freshness: RegistryFreshness,
    pub vault: Arc<Vault>,
    pub rule: DoppelgangerHandle,
    /// In a standby group, only its holder may write.
    pub lease: Option<Arc<dyn Lease>>,
    /// The watched shares whose last signature was read from the database.
    pub recalled: BTreeSet<PublicKeyBytes>,
}

impl LivenessWatch {
    /// Runs until the node stops.
    pub(crate) async fn run(mut self) {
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
        let directory = self.directory.load();
        let mut unknown =
            directory.operated_validators().filter(|own| !self.statuses.was_fetched(&own.public_key));
        unknown.any(|own| self.vault.watched_from(&own.public_key, own.owner).is_some())
            || self.rule.lock().lacks_answer(self.clock.epoch())
    }

    /// Updates the check once. `is_late` says whether the attestations and aggregates of `slot` are out.
    pub(crate) async fn look(&mut self, slot: Slot, is_late: bool) {
        let now = self.clock.epoch_of(slot);
        let candidates = self.candidates(now);
        let plain: Vec<_> = candidates.iter().map(|(_, candidate)| *candidate).collect();
        self.rule.lock().update(now, &plain);
        self.recall_own_signatures(&candidates).await;
        self.close_watches(&candidates).await;
        let is_epoch_over = is_late && self.clock.epoch_of(slot.next()) != now;
        let (before, present) = tokio::join!(
            self.ask_liveness(now.saturating_sub(1), now > Epoch(0)),
            self.ask_liveness(now, is_epoch_over)
        );
        self.note_failure(before.as_ref().and(present.as_ref()).err());
        self.store_sightings(&candidates).await;
        for back in [CHAIN_LAG_EPOCHS, CHAIN_LAG_EPOCHS + 1] {
            if let Some(epoch) = now.get().checked_sub(back) {
                self.ask_chain(Epoch(epoch), now).await;
            }
        }
        // The answers may have ended checks.
        self.rule.lock().update(self.clock.epoch().max(now), &plain);
    }

    /// Includes those that become active in the next epoch, whose first duty would come before the next look.
    fn candidates(&self, now: Epoch) -> Candidates {
        let statuses = self.statuses.snapshot();
        let removals = self.freshness.removal_epochs();
        let mut candidates = Vec::new();
        for own in self.directory.load().operated_validators() {
            let Some(status) = statuses.get(&own.public_key).filter(|one| one.attests_in(now.next())) else {
                continue;
            };
            let candidate = Candidate {
                index: status.index,
                activation: status.activation_epoch,
                watched_from: self.vault.watched_from(&own.public_key, own.owner),
                // Operators that have not seen the removal sign to the end of the next epoch.
                former_until: removals(&own.public_key).map(Epoch::next),
                stored_live: self.vault.last_seen_live(&own.public_key),
            };
            candidates.push((SignerId { validator: own.public_key, share: own.share }, candidate));
        }
        candidates
    }

    /// Tells the check what newly watched shares signed before this process began.
    async fn recall_own_signatures(&mut self, candidates: &Candidates) {
        let watched = candidates.iter().filter(|(_, candidate)| candidate.watched_from.is_some());
        let known =
            std::mem::replace(&mut self.recalled, watched.clone().map(|(signer, _)| signer.share).collect());
        let new: Vec<_> = watched.filter(|(signer, _)| !known.contains(&signer.share)).copied().collect();
        if new.is_empty() {
            return;
        }
        let vault = Arc::clone(&self.vault);
        let clock = Arc::clone(&self.clock);
        let read = move |(signer, candidate): (SignerId, Candidate)| {
            let proposed = vault.last_proposed_slot(&signer.share).ok()?.map(|slot| clock.epoch_of(slot));
            Some((candidate, vault.last_attested_epoch(&signer.share).ok()?.max(proposed)?))
        };
        let found = spawn_blocking(move || new.into_iter().filter_map(read).collect::<Vec<_>>()).await;
        for (candidate, epoch) in found.unwrap_or_default() {
            self.rule.lock().record_signature(candidate.index, candidate.watched_from, epoch);
        }
    }

    /// Asks every beacon node about `epoch`, and records the answers.
    async fn ask_liveness(&self, epoch: Epoch, is_over: bool) -> Result<(), String> {
        let asked = self.rule.lock().not_seen_since(epoch);
        let indices = self.active_in(epoch, &asked, is_over.then(|| epoch.next()));
        let mut answer = self.beacon.liveness(epoch, &indices).await.map_err(|error| error.to_string())?;
        let has_all = answer.len() == indices.len();
        let members = self.sync_committee_members(epoch);
        for (index, _) in answer.extract_if(.., |(index, is_live)| *is_live && members.contains(index)) {
            self.rule.lock().record_doubt(index, epoch);
        }
        self.record(epoch, &answer, is_over.then(|| epoch.next()));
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
        // Until the chain can tell about the next epoch, and has been asked.
        let current_until = Some(epoch.next().saturating_add(CHAIN_LAG_EPOCHS));
        let asked = self.rule.lock().lacking(epoch, now);
        let indices = self.active_in(epoch, &asked, current_until);
        if indices.is_empty() {
            return;
        }
        match self.beacon.attested(epoch, &indices).await {
            Ok(answer) => self.record(epoch, &answer, current_until),
            Err(error) => tracing::debug!(%epoch, %error, "the attestations of an epoch are not known"),
        }
    }

    /// Returns those that were active in `epoch`, and records the others as silent.
    fn active_in(
        &self,
        epoch: Epoch,
        asked: &[Candidate],
        current_until: Option<Epoch>,
    ) -> Vec<ValidatorIndex> {
        let (active, pending): (Vec<&Candidate>, Vec<_>) =
            asked.iter().partition(|one| one.activation <= epoch);
        let silent: Vec<_> = pending.iter().map(|one| (one.index, false)).collect();
        self.record(epoch, &silent, current_until);
        active.iter().map(|one| one.index).collect()
    }

    fn record(&self, epoch: Epoch, answer: &[(ValidatorIndex, bool)], current_until: Option<Epoch>) {
        let mut rule = self.rule.lock();
        for (index, is_live) in answer {
            rule.record_sighting(*index, Sighting { epoch, is_live: *is_live, current_until });
        }
        let now = self.clock.epoch();
        let mut held = answer
            .iter()
            .filter(|(index, is_live)| *is_live && rule.liveness_if_withheld(*index, now) == Some(true));
        if let Some((validator, _)) = held.next() {
            tracing::warn!(
                %epoch, %validator, validators = held.count().saturating_add(1),
                "doppelganger check continues: validator is live, and this node has not seen its committee sign; it signs after two silent epochs"
            );
        }
    }

    fn note_failure(&self, error: Option<&String>) {
        let had_failed = self.rule.lock().set_query_failed(error.is_some());
        if let Some(error) = error.filter(|_| !had_failed) {
            tracing::warn!(%error, "doppelganger check: no beacon node reports validator liveness; {LIVENESS_FLAGS}");
        }
    }

    /// A beacon node that restarts with this node has forgotten them too. After a failure the next look tries
    /// again.
    async fn store_sightings(&self, candidates: &Candidates) {
        let unstored = |(signer, candidate): &(SignerId, Candidate)| {
            Some((signer.validator, self.rule.lock().unstored_sighting(candidate)?))
        };
        let live: Vec<_> = candidates.iter().filter_map(unstored).collect();
        let vault = Arc::clone(&self.vault);
        if !live.is_empty()
            && let Ok(Err(error)) = spawn_blocking(move || vault.record_seen_live(&live)).await
        {
            tracing::debug!(%error, "which validators are live is not stored yet");
        }
    }

    /// Stores which watches a quorum has closed. After a failure the next look tries again.
    async fn close_watches(&self, candidates: &Candidates) {
        let closing = |(signer, candidate): &(SignerId, Candidate)| {
            Some((signer.validator, self.rule.lock().closing_quorum(candidate)?))
        };
        let signed: Vec<_> = candidates.iter().filter_map(closing).collect();
        if signed.is_empty() || self.lease.as_ref().is_some_and(|lease| !lease.is_held()) {
            return;
        }
        let validators = signed.len();
        let vault = Arc::clone(&self.vault);
        match spawn_blocking(move || vault.close_watches(&signed)).await {
            Ok(Ok(())) => tracing::info!(
                validators,
                "doppelganger check passed: the validators' committees sign for them"
            ),
            Ok(Err(error)) => tracing::debug!(%error, "the end of a doppelganger check is not stored yet"),
            // The node is stopping.
            Err(_) => {}
        }
    }
}

#[cfg(test)]
mod tests;
