//! Status checks that run once per slot in the background. Some are too slow to run for every status request,
//! and others report a problem only if it persists.

use std::sync::Arc;

use types::{CommitteeIndex, Epoch, Slot};

use super::Overview;
use crate::committee::context::Context;
use crate::safety::used_slots::SentSlots;

/// The results of the latest per-slot status checks.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct SlotCheckResults {
    /// The number of key shares that cannot attest because their slashing protection watermarks are higher
    /// than the source or target epoch of a current attestation.
    pub blocked_shares: usize,
    /// The epoch in which slashing protection lets no key share attest, because the watermarks of all shares
    /// were raised to it as a precaution.
    pub sits_out: Option<Epoch>,
    /// The last slot for which we sent messages, if it is in the future because our clock was fast.
    pub silent_until: Option<Slot>,
    /// The lowest head slot among the synced beacon nodes.
    pub reached: Option<Slot>,
    /// The kind of duties (attester, proposer or sync committee) that has not been fetched for this epoch.
    /// Set only if duties were missing in two consecutive slots.
    pub unknown_duties: Option<&'static str>,
}

impl Overview {
    /// Runs the status checks once per slot and stores their results, in an endless loop.
    pub(crate) async fn run_slot_checks(self: Arc<Self>, context: Arc<Context>, used: SentSlots) {
        let (mut was_unknown, mut was_hanging) = (false, false);
        for checks_run in 1..=u64::MAX {
            // By mid-slot the attestations are normally done, and a new epoch's duties have been fetched.
            self.clock.sleep_to_mid_next_slot().await;
            let hang = context.signer.stalled_write_error();
            if let Some(hang) = hang.as_ref().filter(|_| !was_hanging) {
                tracing::error!("{hang}: check the disk");
            }
            was_hanging = hang.is_some();
            let unknown = self.missing_duty_kind();
            let nodes = context.beacon.status().nodes;
            let heads = nodes.iter().map(|node| (node.score.and(node.head_slot), node.syncing));
            let reached = lowest_synced_head(heads);
            let findings = SlotCheckResults {
                blocked_shares: self.count_blocked_shares(&context, checks_run).await,
                sits_out: self.epoch_blocked_by_watermarks(&context).await.or(self.findings.load().sits_out),
                silent_until: self.sent_slot_ahead_of_clock(&context, &used).await,
                reached,
                unknown_duties: unknown.filter(|_| was_unknown),
            };
            was_unknown = unknown.is_some();
            self.findings.store(Arc::new(findings));
        }
    }

    /// Returns the first kind of duties (attester, proposer or sync committee) that is not known for this
    /// epoch.
    fn missing_duty_kind(&self) -> Option<&'static str> {
        let epoch = self.clock.epoch();
        let active = self.statuses.attester_indices(&self.directory.load(), epoch);
        self.duty_cache.missing_kind(epoch, self.clock.sync_period_of(epoch), &active)
    }

    /// Counts the blocked key shares: those whose slashing protection watermarks are too high to allow a
    /// current attestation.
    ///
    /// The count needs the current source epoch, which we learn from the first attestation data fetched in
    /// each epoch. Until then the previous count is kept, but for one epoch at most: a standby node never
    /// fetches attestation data, and a stale count would keep it from becoming ready to take over.
    async fn count_blocked_shares(&self, context: &Context, checks_run: u64) -> usize {
        let (epoch, directory) = (self.clock.epoch(), self.directory.load_full());
        // Include validators whose beacon chain status has not been fetched yet. Otherwise the node could
        // report itself ready after their status arrives, before their key shares have been checked.
        let attests = |key| {
            self.statuses
                .get(key)
                .map_or_else(|| !self.statuses.is_not_on_chain(key), |one| one.attests_in(epoch))
        };
        let attesting = directory.operated_validators().filter(|own| attests(&own.public_key));
        let shares: Vec<_> = attesting.map(|own| own.share).collect();
        let (mut source, count) = (context.attestation_data.source_epoch_in(epoch), shares.len());
        let mut holds =
            source.is_none() && context.attestation_data.source_epoch_in(epoch.saturating_sub(1)).is_some();
        // The current source epoch normally comes from the attestation data fetched for our duties. If none
        // has been fetched for a whole epoch, request it from the beacon nodes here.
        let is_overdue = checks_run >= self.clock.slots_per_epoch() && source.is_none() && !holds;
        if is_overdue && count > 0 && context.identity.claimed_slots().is_none() {
            source = self.fetch_source_epoch(context).await;
            holds = source.is_none();
        }
        let blocked = context.signer.share_watermarks(shares).await.count_blocked_shares(source, epoch);
        if holds { blocked.max(self.findings.load().blocked_shares.min(count)) } else { blocked }
    }

    /// Fetches the current attestation source epoch from the beacon nodes. It tries once, with a short
    /// timeout, because the other status checks wait for it.
    async fn fetch_source_epoch(&self, context: &Context) -> Option<Epoch> {
        let max_wait = self.clock.times().source_epoch_timeout();
        let request = context.beacon.attestation_data(self.clock.slot(), CommitteeIndex(0), None);
        Some(tokio::time::timeout(max_wait, request).await.ok()?.ok()?.data.source.epoch)
    }

    /// Returns the current epoch if slashing protection forbids all of our remaining attestations in it.
    ///
    /// Returns `None` if all these validators are newly registered and still in their initial waiting period.
    /// That is not a problem of this node, since the other operators wait too. We recognise such validators
    /// by their block watermark, which also forbids blocks for the rest of the epoch.
    async fn epoch_blocked_by_watermarks(&self, context: &Context) -> Option<Epoch> {
        let (now, directory) = (self.clock.slot(), self.directory.load_full());
        let network = &self.clock.rules().network;
        let epoch = network.epoch_of(now);
        let attesters = self.duty_cache.epoch_attesters(epoch);
        let coming = attesters.into_iter().filter(|duty| duty.slot > now && epoch > Epoch(0));
        let shares: Vec<_> =
            coming.filter_map(|duty| Some(directory.own_validator(&duty.public_key)?.share)).collect();
        let watermarks = context.signer.share_watermarks(shares.clone()).await;
        let is_not_new = |share: &_| watermarks.block_watermark(*share) < network.last_slot(epoch);
        // Discard the result if a new slot began while we read the watermarks. An attestation signed in that
        // slot raises them, which would look as if slashing protection had forbidden that attestation.
        let is_certain = self.clock.slot() == now;
        (is_certain
            && shares.iter().any(is_not_new)
            && !shares.iter().any(|share| watermarks.may_attest(*share, epoch)))
        .then_some(epoch)
    }

    /// Returns the last slot for which we sent messages, if it is in the future because our clock was fast.
    async fn sent_slot_ahead_of_clock(&self, context: &Context, used: &SentSlots) -> Option<Slot> {
        let committees = self.directory.load().own_committees().map(|own| own.id).collect();
        let latest = context.signer.last_committee_duty_slots(committees).await.into_iter().flatten().max();
        let now = self.clock.slot();
        latest.max(used.last_sent_slot(now)).filter(|slot| *slot > now)
    }
}

/// Returns the lowest head slot of the synced beacon nodes, given each node's head and whether it is syncing.
/// A syncing or offline node has an old head, which is no evidence of the current time.
fn lowest_synced_head(heads: impl Iterator<Item = (Option<Slot>, Option<bool>)>) -> Option<Slot> {
    heads.filter(|(_, syncing)| *syncing == Some(false)).filter_map(|(head, _)| head).min()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_spare_that_is_down_or_syncs_does_not_hide_that_the_chain_is_ahead() {
        let beside = |syncing| {
            lowest_synced_head([(Some(Slot(120)), Some(false)), (Some(Slot(90)), syncing)].into_iter())
        };
        assert_eq!([None, Some(true), Some(false)].map(beside), [120, 120, 90].map(|slot| Some(Slot(slot))));
    }
}
