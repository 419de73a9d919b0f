//! Submits again what the beacon nodes did not accept, for as long as its slot lasts.
//!
//! A beacon node refuses a good message while it imports the block that the message names, while it catches
//! up, or through a passing fault. Clients have no common status or words for that, so every failure is taken
//! to pass, unless its words show that it will not. Only the items that failed are sent again, which is
//! harmless.
//!
//! Blocks, exits and registrations have other deadlines, and are repeated where they are sent.

use beacon::{BeaconError, ItemFailure};
use types::Slot;

use crate::batching::retry::Retry;
use crate::batching::submissions::Refused;
use crate::clock::SlotClock;

/// Words by which a beacon node says that it has the message, that it is too late, or that it is invalid.
const LASTING: [&str; 6] = ["already", "duplicate", "prior", "pastslot", "signature", "invalidselection"];

/// Submits `objects` with `send`, and again those that may yet be accepted, until `slot` ends. Returns the
/// refused ones, with their indices in `objects`.
///
/// # Errors
/// The last error of `send`, if no attempt had an answer for each object.
pub(crate) async fn submit_within_slot<T: Clone, F: Future<Output = Result<Refused, BeaconError>>>(
    clock: &SlotClock,
    slot: Slot,
    objects: &[T],
    mut send: impl FnMut(Vec<T>) -> F,
) -> Result<Refused, BeaconError> {
    let mut retry = Retry::of_submission(clock.times(), clock.slot_start_ms(slot.next()));
    let mut result = send(objects.to_vec()).await;
    loop {
        let again = worth_repeating(&result, objects.len());
        if again.is_empty() || !retry.pause().await {
            return result;
        }
        // A batch that fails as a whole is tried in halves, at dozens of requests. One object shows more
        // cheaply whether the failure has passed.
        if let [first, _, ..] = objects
            && result.as_ref().is_err_and(BeaconError::may_be_about_one)
            && send(vec![first.clone()]).await.is_err()
        {
            continue;
        }
        tracing::debug!(%slot, count = again.len(), "submitting again what was not accepted");
        let repeated = again.iter().filter_map(|index| objects.get(*index).cloned()).collect();
        result = merge(result, &again, send(repeated).await);
    }
}

/// Returns the indices of those of `count` objects whose failure may pass.
fn worth_repeating(result: &Result<Refused, BeaconError>, count: usize) -> Vec<usize> {
    match result {
        Ok(refused) => {
            let passing = refused.iter().filter(|item| item.index < count && may_pass(&item.message));
            passing.map(|item| item.index).collect()
        }
        Err(BeaconError::Unsendable { .. }) => Vec::new(),
        Err(error) if error.is_refused() && !may_pass(&error.to_string()) => Vec::new(),
        Err(_) => (0..count).collect(),
    }
}

fn may_pass(refusal: &str) -> bool {
    let letters = refusal.to_lowercase().replace([' ', '_'], "");
    // A busy Nimbus 26.12.1 says "timeout checking signature".
    letters.contains("timeout") || !LASTING.iter().any(|words| letters.contains(words))
}

/// Updates the result `before` by the `answer` to an attempt with the objects of the indices `repeated`.
fn merge(
    before: Result<Refused, BeaconError>,
    repeated: &[usize],
    answer: Result<Refused, BeaconError>,
) -> Result<Refused, BeaconError> {
    match (before, answer) {
        (Err(_), answer) => answer,
        (Ok(refused), Err(_)) => Ok(refused),
        (Ok(mut refused), Ok(still_refused)) => {
            let in_all = |item: ItemFailure| Some(ItemFailure { index: *repeated.get(item.index)?, ..item });
            refused.retain(|item| !repeated.contains(&item.index));
            refused.extend(still_refused.into_iter().filter_map(in_all));
            Ok(refused)
        }
    }
}

#[cfg(test)]
mod tests {
    use std::future::ready;

    use beacon::{BeaconNodes, Call, Expectations, Settings};
    use test_support::beacon_node::{Answer as Reply, FakeNode, PATH_SYNC_MESSAGES};
    use types::beacon::SyncCommitteeMessage;
    use types::{Root, SignatureBytes, ValidatorIndex};

    use super::*;
    use crate::committee::tests::asked_again::chain_with_long_slots;
    use crate::committee::tests::chain;

    type Answer = Result<Refused, BeaconError>;

    fn refusal(items: &[(usize, &str)]) -> Answer {
        Ok(items.iter().map(|&(index, words)| ItemFailure { index, message: words.to_owned() }).collect())
    }

    fn outage() -> Answer {
        Err(BeaconError::NoUsableNode { call: Call::SubmitAggregates, nodes: Vec::new() })
    }

    /// Submits the letters of "abcd". Returns the result, and what was sent in each attempt.
    async fn submitted(answers: Vec<Answer>) -> (Answer, Vec<String>) {
        let clock = SlotClock::new(chain());
        let mut answers = answers.into_iter();
        let mut sent = Vec::new();
        let send = |letters: Vec<char>| {
            sent.push(String::from_iter(letters));
            ready(answers.next().unwrap_or_else(outage))
        };
        let result =
            submit_within_slot(&clock, clock.slot().saturating_add(9), &['a', 'b', 'c', 'd'], send).await;
        (result, sent)
    }

    #[tokio::test(start_paused = true)]
    async fn only_what_may_yet_be_accepted_is_sent_again() {
        let first = refusal(&[(0, "PriorAttestationKnown"), (1, "UnknownHeadBlock"), (3, "no such block")]);
        let answers = vec![outage(), first, outage(), refusal(&[(1, "Invalid signature")])];
        let (result, sent) = submitted(answers).await;
        assert_eq!(sent, ["abcd", "abcd", "bd", "bd"]);
        assert_eq!(result, refusal(&[(0, "PriorAttestationKnown"), (3, "Invalid signature")]));
    }

    #[tokio::test(start_paused = true)]
    async fn a_signature_that_a_busy_node_did_not_get_to_check_is_sent_again() {
        let busy = refusal(&[(2, "SingleAttestation: timeout checking signature")]);
        let (result, sent) = submitted(vec![busy, refusal(&[])]).await;
        assert_eq!(sent, ["abcd", "c"]);
        assert_eq!(result, Ok(Vec::new()));
    }

    #[tokio::test]
    async fn a_large_batch_that_fails_as_a_whole_is_not_halved_again_and_again() {
        let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
        let node = FakeNode::start().await;
        let failures = std::iter::repeat_n(Reply::Json(500, "{}".to_owned()), 33 + 2);
        node.then(PATH_SYNC_MESSAGES, failures.chain([Reply::ok("")]));
        let settings = Settings::new(vec![node.url.clone()], std::time::Duration::from_secs(120));
        let beacon = &BeaconNodes::connect(&settings, Expectations::default()).await.unwrap().0;
        let clock = SlotClock::new(chain_with_long_slots(0, &[]));
        let slot = clock.slot();
        let message = |index| SyncCommitteeMessage {
            slot,
            beacon_block_root: Root::ZERO,
            validator_index: ValidatorIndex(index),
            signature: SignatureBytes([1; 96]),
        };
        let messages: Vec<_> = (0..64).map(message).collect();
        let send =
            |some: Vec<_>| async move { beacon.submit_sync_messages(&some).await.map(|done| done.refused) };
        assert_eq!(submit_within_slot(&clock, slot, &messages, send).await, Ok(Vec::new()));
        let count = |body: &[u8]| String::from_utf8_lossy(body).matches("validator_index").count();
        let sizes: Vec<_> = node.seen(PATH_SYNC_MESSAGES).iter().map(|seen| count(&seen.body)).collect();
        assert_eq!(sizes[33..], [1, 1, 1, 64]);
    }

    #[tokio::test(start_paused = true)]
    async fn an_outage_ends_as_an_error_after_few_attempts() {
        let (result, sent) = submitted(Vec::new()).await;
        assert!(result == outage() && (2..=20).contains(&sent.len()), "{sent:?}");
    }
}
