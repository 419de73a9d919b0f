//! What takes too long to find out for each question about the status, or must last a while before it counts. One look in each slot.

use std::sync::Arc;
use std::time::Duration;

use types::{CommitteeIndex, Epoch, Slot};

use super::Overview;
use crate::committee::context::Context;
use crate::safety::used_slots::UsedSlots;

/// What the last look has found.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct CheckResults {
    /// Shares whose watermarks are ahead of the chain.
    pub blocked_shares: usize,
    /// The epoch in which no share votes, because all got a floor in it.
    pub sits_out: Option<Epoch>,
    /// The last slot of the future in which this operator has spoken.
    pub silent_until: Option<Slot>,
    /// The slot of a block that every synced beacon node has reached.
    pub reached: Option<Slot>,
    /// A kind of duty that was not known at two looks in a row.
    pub unknown_duties: Option<&'static str>,
}

impl Overview {
    /// Runs for ever.
    pub(crate) async fn run_slot_checks(self: Arc<Self>, context: Arc<Context>, used: UsedSlots) {
        let (mut was_unknown, mut was_hanging) = (false, false);
        for checks_run in 1_u64.. {
            // In the middle of a slot its vote is over as a rule, and the duties of a new epoch have come.
            self.clock.sleep_into_next_slot().await;
            let hang = context.signer.stalled_write();
            if let Some(hang) = hang.as_ref().filter(|_| !was_hanging) {
                tracing::error!("{hang}: check the disk");
            }
            was_hanging = hang.is_some();
            let unknown = self.unknown_duties();
            let nodes = context.beacon.status().nodes;
            let heads = nodes.iter().map(|node| (node.score.and(node.head_slot), node.syncing));
            let reached = lowest_synced_head(heads);
            let findings = CheckResults {
                blocked_shares: self.blocked_shares(&context, checks_run).await,
                sits_out: self.skipped_epoch(&context).await.or(self.findings.load().sits_out),
                silent_until: self.silent_until(&context, &used).await,
                reached,
                unknown_duties: unknown.filter(|_| was_unknown),
            };
            was_unknown = unknown.is_some();
            self.findings.store(Arc::new(findings));
        }
    }

    fn unknown_duties(&self) -> Option<&'static str> {
        let epoch = self.clock.epoch();
        let active = self.statuses.attesters(&self.directory.load(), epoch);
        if active.is_empty() {
            None
        } else if !self.duty_cache.has_attester_duty_for_each(epoch, &active) {
            Some("attester")
        } else if !self.duty_cache.has_proposers(epoch) {
            Some("proposer")
        } else {
            (!self.duty_cache.knows_sync_period(self.clock.rules().network.sync_period_of(epoch)))
                .then_some("sync committee")
        }
    }

    /// Before the first vote of an epoch its source is not known, so what was found in the last one holds. It does not hold longer: a machine that
    /// stands by asks for no votes, and must become eligible again.
    async fn blocked_shares(&self, context: &Context, checks_run: u64) -> usize {
        let (epoch, directory) = (self.clock.epoch(), self.directory.load_full());
        // Those that cannot be looked up count too, or the node would be ready between their answer and the next look.
        let attests = |key| {
            self.statuses.get(key).map_or_else(|| !self.statuses.is_absent(key), |one| one.attests_in(epoch))
        };
        let voting = directory.own_validators().filter(|own| !own.liquidated && attests(&own.public_key));
        let shares: Vec<_> = voting.map(|own| own.share).collect();
        let (mut source, count) = (context.attestation_data.source_epoch_in(epoch), shares.len());
        let mut holds =
            source.is_none() && context.attestation_data.source_epoch_in(epoch.saturating_sub(1)).is_some();
        // After a start without duties, or a long gap in them, no vote has told the source.
        let is_overdue =
            checks_run >= self.clock.rules().network.slots_per_epoch() && source.is_none() && !holds;
        if is_overdue && count > 0 && context.identity.own_slots().is_none() {
            source = self.fetch_source_epoch(context).await;
            holds = source.is_none();
        }
        let blocked = context.signer.share_watermarks(shares).await.count_blocked(source, epoch);
        if holds { blocked.max(self.findings.load().blocked_shares.min(count)) } else { blocked }
    }

    /// Once, and not for long: the other findings wait.
    async fn fetch_source_epoch(&self, context: &Context) -> Option<Epoch> {
        let max_wait = Duration::from_millis(self.clock.rules().network.slot_millis() / 12);
        let question = context.beacon.attestation_data(self.clock.slot(), CommitteeIndex(0), None);
        Some(tokio::time::timeout(max_wait, question).await.ok()?.ok()?.data.source.epoch)
    }

    /// The current epoch, if the history forbids every vote that is still to come in it. The waiting period of a new validator, which forbids
    /// blocks too, is no fault: its whole committee waits.
    async fn skipped_epoch(&self, context: &Context) -> Option<Epoch> {
        let (now, directory) = (self.clock.slot(), self.directory.load_full());
        let network = &self.clock.rules().network;
        let epoch = network.epoch_of(now);
        let coming = self
            .duty_cache
            .epoch_attesters(epoch)
            .into_iter()
            .filter(|duty| duty.slot > now && epoch > Epoch(0));
        let shares: Vec<_> = coming.filter_map(|duty| Some(directory.own(&duty.public_key)?.share)).collect();
        let watermarks = context.signer.share_watermarks(shares.clone()).await;
        let is_not_new = |share: &_| watermarks.highest_block(*share) < network.last_slot(epoch);
        // A slot that has begun meanwhile may have had its vote.
        let is_certain = self.clock.slot() == now;
        (is_certain
            && shares.iter().any(is_not_new)
            && !shares.iter().any(|share| watermarks.may_attest(*share, epoch)))
        .then_some(epoch)
    }

    async fn silent_until(&self, context: &Context, used: &UsedSlots) -> Option<Slot> {
        let committees = self.directory.load().own_committees().map(|own| own.id).collect();
        let spoken = context.signer.last_committee_duty_slots(committees).await.into_iter().flatten().max();
        let now = self.clock.slot();
        spoken.max(used.last(now)).filter(|slot| *slot > now)
    }
}

/// The lowest of these heads, each with whether its node syncs. One that does, or is down, has an old head, which says nothing of the time.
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
