//! Resends the fee recipients of our upcoming proposals to the beacon nodes. A beacon node forgets them on
//! restart, and a proxy may switch to another node unnoticed.
//!
//! * In the slot before a proposal, its fee recipient and signed proposer preferences are resent, before the
//!   beacon node prepares the payload.
//! * The proposer preferences of all upcoming proposals are resent when a beacon node may have restarted, or
//!   when no beacon node accepted them.
//! * In a standby group, every node also sends the preferences that were signed while another was active.

use std::sync::Arc;

use types::beacon::gloas::preferences::SignedProposerPreferences;
use types::{Address, Slot, ValidatorIndex};

use crate::clock::unix_millis;
use crate::committee::context::Context;
use crate::state::duty_cache::DutyCache;

/// The task that resends fee recipients and proposer preferences to the beacon nodes.
pub(crate) struct ProposerPrepResender {
    pub context: Arc<Context>,
    pub duty_cache: Arc<DutyCache>,
}

impl ProposerPrepResender {
    /// Runs forever. A standby group that does not answer delays no resend.
    pub(crate) async fn run(self) {
        tokio::join!(self.resend_when_due(), self.exchange_with_standby_group());
    }

    /// Exchanges signed proposer preferences with the standby group, if there is one: four times per slot,
    /// and as soon as new ones are signed.
    async fn exchange_with_standby_group(&self) {
        let Context { identity, clock, preferences, .. } = &*self.context;
        let Some(group) = identity.claimed_slots() else { return };
        let interval = clock.times().group_preferences_poll();
        loop {
            let now = clock.slot();
            let mut has_new = false;
            for signed in group.lease.exchange_preferences(now, preferences.upcoming_preferences(now)).await {
                has_new |= preferences.insert(signed);
            }
            if has_new {
                self.spawn_resend(clock.slot(), true);
            }
            let _ = tokio::time::timeout(interval, preferences.inserted.notified()).await;
        }
    }

    /// Checks twice per slot whether fee recipients or proposer preferences must be resent.
    async fn resend_when_due(&self) {
        let (clock, uninformed) = (&self.context.clock, self.context.beacon.uninformed());
        let (mut known, mut reminded) = (*uninformed.borrow(), None);
        loop {
            let now = unix_millis();
            let looks = |slot| clock.times().reminders_at().map(|time| clock.at(slot, time));
            let slot = clock.slot();
            let next = [slot, slot.next()].into_iter().flat_map(looks).find(|at| *at > now).unwrap_or(now);
            if !clock.try_sleep_until(next).await {
                continue;
            }
            let (count, slot) = (*uninformed.borrow(), clock.slot());
            let is_forgotten = (std::mem::replace(&mut known, count) != count)
                | self.context.preferences.take_resubmit_flag();
            if is_forgotten || reminded != Some(slot) {
                reminded = Some(slot);
                self.spawn_resend(slot, is_forgotten);
            }
        }
    }

    /// Resends the fee recipient and proposer preferences for our proposal in the next slot, if there is one.
    /// If `all` is set, also resends the preferences of all later proposals. Sends in the background, so
    /// that a hanging beacon node does not delay the next check.
    fn spawn_resend(&self, now: Slot, all: bool) {
        let (context, slot) = (Arc::clone(&self.context), now.next());
        let (directory, epoch) = (context.directory.load(), context.clock.epoch_of(slot));
        let lookup = context.freshness.proposal_recipients();
        let recipient = |duty: beacon::ProposerDuty| {
            let own = directory.operated_validator(&duty.public_key)?;
            Some((duty.validator_index, lookup.to_build_for(own, epoch)))
        };
        let recipients: Vec<_> =
            self.duty_cache.proposer_duties(epoch, slot).into_iter().filter_map(recipient).collect();
        let mut preferences = context.preferences.upcoming_preferences(now);
        preferences
            .retain(|one| one.message.proposal_slot == slot || (all && one.message.proposal_slot > slot));
        if !recipients.is_empty() || !preferences.is_empty() {
            tokio::spawn(async move { context.resend_proposer_prep(&recipients, &preferences).await });
        }
    }
}

impl Context {
    /// Sends these fee recipients and proposer preferences to the beacon nodes.
    pub(crate) async fn resend_proposer_prep(
        &self,
        recipients: &[(ValidatorIndex, Address)],
        preferences: &[SignedProposerPreferences],
    ) {
        let tell_recipients = async {
            if !recipients.is_empty()
                && let Err(error) = self.beacon.remind_proposers(recipients).await
            {
                tracing::debug!(%error, "fee recipient not taken before the proposal");
            }
        };
        let tell_preferences = async {
            if !preferences.is_empty()
                && let Err(error) = self.beacon.submit_proposer_preferences(preferences).await
            {
                tracing::debug!(%error, count = preferences.len(), "proposer preferences not taken again");
                // Retry later, unless the beacon nodes rejected the proposer preferences. A rejection may
                // only mean that a beacon node already has them.
                if !error.is_refused() {
                    self.preferences.mark_for_resubmission();
                }
            }
        };
        tokio::join!(tell_recipients, tell_preferences);
    }
}
