//! Fetches what a runner needs in order to attest: attestation data and watermarks.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use beacon::NodeId;
use duty::{AnyBeaconVote, Input, LocalAttestationData};
use tokio::time::{Instant, timeout};
use types::{PublicKeyBytes, Slot};

use crate::clock::unix_millis;
use crate::committee::consensus::silent_leaders::SlotLeaders;
use crate::committee::{Context, DutyRun, EffectExecutor};

impl EffectExecutor {
    /// Fetches attestation data in the background, until a beacon node answers or the duty expires. If the
    /// answer is slow, the duty's runner first receives the data of an earlier slot of the same epoch, so
    /// that it can start consensus in the meantime.
    pub(crate) fn fetch_attestation_data(&self, run: &DutyRun, head_source: Option<NodeId>) {
        let DutyRun { id, scope, .. } = *run;
        let (context, mailbox) = (Arc::clone(&self.context), self.mailbox.clone());
        let shares = run.duty.attesting_shares();
        let is_late = Arc::clone(&run.is_data_late);
        // If earlier QBFT rounds are skipped because their leaders are offline, we lead sooner than usual,
        // possibly before this slot's attestation data arrive. Falling back to an earlier slot's data would
        // make us propose an outdated head. So delay that fallback until our round would normally have begun.
        let leaders = SlotLeaders::new_if_any_silent(&context, self.committee, id.slot);
        let turn =
            leaders.and_then(|leaders| leaders.own_round_start_millis(context.clock.rules(), id.role()));
        let until_turn = turn.map_or(0, |millis| {
            let deadline = context.clock.slot_start_ms(id.slot).saturating_add(millis);
            deadline.saturating_sub(unix_millis()).min(millis)
        });
        tokio::spawn(async move {
            let note = |error: &str| context.record_beacon_error(scope, error);
            let began = Instant::now();
            let request = Box::pin(context.attestation_data.fetch_beacon_vote(id.slot, head_source, &note));
            let mut request = std::pin::pin!(context.time_beacon_request(scope, request));
            let times = context.clock.times();
            let max_wait = Duration::from_millis(until_turn).max(times.own_data_wait());
            let vote = if let Ok(vote) = timeout(max_wait, &mut request).await {
                vote
            } else {
                if let Some(vote) = context.attestation_data.fallback_beacon_vote(id.slot) {
                    let data = attestation_input(&context, &shares, id.slot, vote).await;
                    mailbox.send_input(id, Input::EarlierAttestationData(data)).await;
                }
                request.await
            };
            is_late.store(
                began.elapsed() > times.late_data() && context.clock.slot() > id.slot,
                Ordering::Relaxed,
            );
            let data = match vote {
                Some(vote) => Some(attestation_input(&context, &shares, id.slot, vote).await),
                None => None,
            };
            mailbox.send_input(id, Input::AttestationData(data)).await;
        });
    }
}

/// Builds the attestation input for a duty's runner from a beacon vote. Adds the highest epochs that each key
/// share has signed (its watermarks), and whether the vote's head is the block of `slot` itself.
async fn attestation_input(
    context: &Context,
    shares: &[PublicKeyBytes],
    slot: Slot,
    vote: AnyBeaconVote,
) -> LocalAttestationData {
    let head = vote.beacon.block_root;
    let slot_block = (context.beacon.slot_of(head) == Some(slot)).then_some(head);
    // Reading the watermarks fails only during shutdown. Continuing without them is safe, because slashing
    // protection checks them again before anything is signed.
    let watermarks =
        context.batches.watermarks.request(slot, shares.to_vec(), None).await.unwrap_or_default();
    LocalAttestationData { slot_block, ..LocalAttestationData::new(vote, watermarks) }
}
