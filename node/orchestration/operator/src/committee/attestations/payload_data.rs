//! Requests a slot's payload attestation data, once for all duties of the slot
//! (`decisions/0173-ask-again.md`).
//!
//! An answer that the payload and its blobs are there cannot change, so it is signed at once. Any other is
//! signed only if it was requested when payload attestations were due. An error or "no block" is asked about
//! until the slot ends: a beacon node says so too while it imports the block, or if its clock is behind ours.
//!
//! **Bound**: before they are due, one request per `payload_votes_poll`, and none without the slot's block.

use std::time::Duration;

use beacon::BeaconError;
use duty::Input;
use journal::Party;
use tokio::time::{Instant, sleep, timeout};
use types::Slot;
use types::beacon::gloas::payload_attestation::PayloadAttestationData;

use crate::batching::retry::{Retry, time_until};
use crate::committee::{Context, DutyRun, EffectExecutor};

/// The beacon nodes' answer to one request for payload attestation data.
#[derive(Debug, Clone)]
pub(crate) struct PayloadAnswer {
    /// `None` if no beacon node has seen a block in the slot.
    pub result: Result<Option<PayloadAttestationData>, BeaconError>,
    /// When the request was made, in microseconds into the slot.
    pub asked_micros: u64,
    took: Duration,
}

impl EffectExecutor {
    /// Sends the runner the payload attestation data of its slot as soon as they may be signed. It receives
    /// no input if no beacon node answers before the slot ends.
    pub(crate) fn fetch_payload_attestation_data(&self, run: &DutyRun) {
        let scope = run.scope;
        self.spawn_input_task(run.id, |context| async move {
            if context.clock.slot() > scope.slot {
                return None;
            }
            let PayloadAnswer { result, asked_micros, took } = context.payload_answer(scope.slot).await;
            context.ledger.update_records(scope, |record| record.micros.asked = Some(asked_micros));
            context.record_latency(scope, Party::BeaconNode, took);
            let result = result.inspect_err(|error| context.record_beacon_error(scope, &error.to_string()));
            result.ok().map(Input::PayloadAttestationData)
        });
    }
}

impl Context {
    /// Waits for the answer that all payload attestations of `slot` go by.
    pub(crate) async fn payload_answer(&self, slot: Slot) -> PayloadAnswer {
        let fetch = Box::pin(async { Ok(self.fetch_payload_answer(slot).await) });
        let Ok(answer) = self.payload_data_requests.get_or_fetch(slot, fetch).await;
        answer
    }

    async fn fetch_payload_answer(&self, slot: Slot) -> PayloadAnswer {
        let times = self.clock.times();
        let due = self.clock.at(slot, times.payload_votes_due());
        let left = time_until(times, due);
        if !left.is_zero()
            && let Ok(answer) = timeout(left, self.wait_for_whole_payload(slot)).await
        {
            return answer;
        }
        self.clock.sleep_until(due).await;
        let answer = self.ask_until_slot_ends(slot).await;
        if let Err(error) = &answer.result {
            tracing::warn!(%slot, %error, "no beacon node returned payload attestation data");
        }
        answer
    }

    /// Waits until a beacon node has the payload and the blobs of our head block of `slot`. An answer about
    /// another block shows that the slot has two, and the operators are likelier to agree on one later.
    async fn wait_for_whole_payload(&self, slot: Slot) -> PayloadAnswer {
        loop {
            if self.monitors.heads.has_block_at(slot) {
                let answer = self.ask_for_payload_data(slot).await;
                if let Ok(Some(data)) = answer.result
                    && data.payload_present
                    && data.blob_data_available
                    && self.monitors.heads.block_at(slot) == Some(data.beacon_block_root)
                {
                    return answer;
                }
            }
            sleep(self.clock.times().payload_votes_poll()).await;
        }
    }

    /// Asks until there are data, or `slot` ends.
    async fn ask_until_slot_ends(&self, slot: Slot) -> PayloadAnswer {
        let mut retry = Retry::of_read(self.clock.times(), self.clock.slot_start_ms(slot.next()));
        let mut answer = self.ask_for_payload_data(slot).await;
        while !matches!(answer.result, Ok(Some(_))) && retry.pause().await {
            let next = self.ask_for_payload_data(slot).await;
            // An error does not undo "no block": a beacon node whose clock is ahead refuses the last request.
            if next.result.is_ok() || answer.result.is_err() {
                answer = next;
            }
        }
        answer
    }

    async fn ask_for_payload_data(&self, slot: Slot) -> PayloadAnswer {
        let began = Instant::now();
        let asked_micros = self.micros_into_slot(slot);
        let result = Box::pin(self.beacon.payload_attestation_data(slot)).await;
        PayloadAnswer { result, asked_micros, took: began.elapsed() }
    }
}
