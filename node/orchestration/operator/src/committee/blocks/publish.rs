//! Publishes a signed block, and from Gloas on its execution payload, through the beacon nodes.

use std::fmt;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};

use beacon::BeaconError;
use types::beacon::AnySignedProposal;
use types::beacon::gloas::proposal::SignedEnvelopeContents;
use types::{Root, Slot, ValidatorIndex};

use crate::batching::submissions::Refused;
use crate::clock::{SlotClock, unix_millis};
use crate::committee::Context;
use crate::committee::submit::is_no_response;

/// Milliseconds between two checks whether a beacon node has the block or the payload.
const POLL_MILLIS: u64 = 100;

/// Publishes a block, and succeeds if a beacon node accepts it or has it by the end of its slot.
///
/// All operators publish, and a beacon node may refuse: it may have the block already, or the block may be
/// the blinded form of one that only another operator's beacon node can complete. If the beacon nodes do not
/// answer, the block is sent again at growing intervals, because this operator may be the only one with the
/// payload.
pub(crate) async fn publish_block(
    context: &Context,
    (slot, validator): (Slot, ValidatorIndex),
    root: Root,
    proposal: &AnySignedProposal,
) -> Result<Refused, BeaconError> {
    let (polls, was_unanswered) = (AtomicU32::new(0), AtomicBool::new(false));
    let publish = || async {
        let answer = context.beacon.publish_block(proposal).await;
        was_unanswered.store(answer.as_ref().is_err_and(is_no_response), Ordering::Relaxed);
        answer
    };
    let is_known = || async {
        let may_retry = is_republish_due(&polls) && was_unanswered.load(Ordering::Relaxed);
        context.beacon.block_votes(root).await.is_ok() || may_retry && publish().await.is_ok()
    };
    let wait = || wait_for_next_poll(&context.clock, slot);
    ensure_published(publish(), is_known, wait).await?;
    tracing::info!(%slot, %validator, %root, blinded = proposal.is_blinded(), "block published");
    Ok(Refused::new())
}

/// Increments the poll counter, and returns `true` if the block or payload should be published again: at
/// polls 1, 2, 4, 8 and so on (exponential backoff).
fn is_republish_due(polls: &AtomicU32) -> bool {
    polls.fetch_add(1, Ordering::Relaxed).saturating_add(1).is_power_of_two()
}

/// Sleeps for [`POLL_MILLIS`], at most until the end of `slot`. Returns `true` if the slot has not ended.
async fn wait_for_next_poll(clock: &SlotClock, slot: Slot) -> bool {
    let end = clock.slot_start_ms(slot.next());
    clock.sleep_until(unix_millis().saturating_add(POLL_MILLIS).min(end)).await;
    unix_millis() < end
}

/// Publishes a block or payload. If that fails, polls `is_known` to check whether a beacon node has it
/// anyway, for as long as `wait` returns `true`.
async fn ensure_published<E: fmt::Display, K: Future<Output = bool>, W: Future<Output = bool>>(
    publish: impl Future<Output = Result<(), E>>,
    is_known: impl Fn() -> K,
    wait: impl Fn() -> W,
) -> Result<(), E> {
    let Err(error) = publish.await else { return Ok(()) };
    tracing::debug!(%error, "the beacon nodes did not accept the block; checking whether another operator published it");
    loop {
        if is_known().await {
            return Ok(());
        }
        if !wait().await {
            return Err(error);
        }
    }
}

/// Publishes the execution payload of a self-built block. Succeeds if a beacon node has the payload by the
/// end of the slot, even if it refused our request: another operator that uses the same beacon node may have
/// published the payload first.
pub(crate) async fn publish_payload(
    context: &Context,
    slot: Slot,
    contents: &SignedEnvelopeContents,
) -> Result<Refused, BeaconError> {
    let root = contents.signed_execution_payload_envelope.message.beacon_block_root;
    // Retry, because a beacon node accepts the payload only once it has the block. The intervals grow,
    // because a payload may be several megabytes.
    let polls = AtomicU32::new(0);
    let is_known = || async {
        let may_retry = is_republish_due(&polls);
        context.beacon.has_payload(root).await
            || may_retry && context.beacon.publish_payload(contents.clone()).await.is_ok()
    };
    let wait = || wait_for_next_poll(&context.clock, slot);
    ensure_published(context.beacon.publish_payload(contents.clone()), is_known, wait).await?;
    tracing::info!(%slot, %root, "payload published");
    Ok(Refused::new())
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::future::ready;

    use super::*;

    /// Returns whether a block counts as published, and how often the beacon node was polled. The publication
    /// gets `answer`, the chain has the block from poll number `known` on, and there is time for `polls`.
    async fn end_of(answer: Result<(), &'static str>, known: u32, polls: u32) -> (bool, u32) {
        let count = Cell::new(0);
        let is_known = || {
            count.set(count.get() + 1);
            ready(count.get() >= known)
        };
        let is_published = ensure_published(ready(answer), is_known, || ready(count.get() < polls)).await;
        assert!(is_published.is_ok() || is_published == answer);
        (is_published.is_ok(), count.get())
    }

    /// Only the leader's beacon node has the rest of a local block that was decided in its blinded form; it
    /// takes a moment to come round.
    #[tokio::test]
    async fn a_refused_block_that_the_chain_has_by_the_end_of_the_slot_is_out() {
        assert_eq!(end_of(Ok(()), 1, 9).await, (true, 0), "taken");
        assert_eq!(end_of(Err("known"), 1, 9).await, (true, 1), "there already");
        assert_eq!(end_of(Err("no payload"), 4, 9).await, (true, 4), "there a moment later");
        assert_eq!(end_of(Err("no payload"), 10, 9).await, (false, 9), "not there when the slot ends");
    }
}
