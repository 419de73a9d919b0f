//! Fetches what a runner needs in order to attest: attestation data and watermarks, or payload attestation
//! data.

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

/// A committee duty waits 1/48 of a slot (250 ms of 12 s) for attestation data from our beacon node. If none
/// arrive, it starts consensus with an earlier slot's source and target checkpoints. A healthy beacon node
/// answers in about 25 ms.
const DATA_TIMEOUT_SLOT_DIVISOR: u64 = 48;

/// Delay before a failed request for payload attestation data is repeated.
const RETRY_DELAY: Duration = Duration::from_millis(100);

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
            let slot_millis = context.clock.rules().network.slot_millis();
            let max_wait = Duration::from_millis(until_turn.max(slot_millis / DATA_TIMEOUT_SLOT_DIVISOR));
            let vote = if let Ok(vote) = timeout(max_wait, &mut request).await {
                vote
            } else {
                if let Some(vote) = context.attestation_data.fallback_beacon_vote(id.slot) {
                    let data = attestation_input(&context, &shares, id.slot, vote).await;
                    mailbox.send_input(id, Input::EarlierAttestationData(data)).await;
                }
                request.await
            };
            let half_a_slot = Duration::from_millis(slot_millis / 2);
            is_late.store(began.elapsed() > half_a_slot && context.clock.slot() > id.slot, Ordering::Relaxed);
            let data = match vote {
                Some(vote) => Some(attestation_input(&context, &shares, id.slot, vote).await),
                None => None,
            };
            mailbox.send_input(id, Input::AttestationData(data)).await;
        });
    }

    /// Requests payload attestation data in the background when they are due, with one request for all duties
    /// of the slot. The runner receives no input if no beacon node answers before the slot ends.
    pub(crate) fn fetch_payload_attestation_data(&self, run: &DutyRun) {
        let scope = run.scope;
        self.spawn_input_task(run.id, |context| async move {
            let (clock, slot) = (&context.clock, scope.slot);
            let due = clock.rules().network.payload_votes_due_millis();
            clock.sleep_until(clock.slot_start_ms(slot).saturating_add(due)).await;
            while unix_millis() < clock.slot_start_ms(slot.next()) {
                let request = context.beacon.payload_attestation_data(slot);
                let request = Box::pin(context.payload_data_requests.get_or_fetch(slot, request));
                match context.time_beacon_request(scope, request).await {
                    Ok(data) => return Some(Input::PayloadAttestationData(data)),
                    Err(error) => {
                        context.record_beacon_error(scope, &error.to_string());
                        tracing::warn!(%slot, %error, "no payload attestation data yet");
                    }
                }
                tokio::time::sleep(RETRY_DELAY).await;
            }
            None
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
