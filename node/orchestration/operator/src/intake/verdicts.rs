//! Counts of gossip validation verdicts since startup, and the last slot in which each operator was seen.
//!
//! **Bound**: roles and rules are finite sets, and only messages of registered operators are accepted.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use network::{IDONTWANT_FROM, InboundMessage, NetworkHandle, PeerId, Urgency, Verdict};
use parking_lot::Mutex;
use types::timings::Timings;
use types::{OperatorId, PartialSignatureType, RunnerRole, Slot};
use validation::{Candidate, Content, Refusal, claimed_id};

use crate::clock::SlotClock;
use crate::intake::last_seen::OperatorsLastSeen;

/// Counts of accepted, ignored and rejected gossip messages since the node started.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct GossipCounts {
    /// Accepted messages, by role.
    pub accepted: BTreeMap<RunnerRole, u64>,
    /// Ignored messages, by validation rule.
    pub ignored: BTreeMap<&'static str, u64>,
    /// Rejected messages, by validation rule.
    pub rejected: BTreeMap<&'static str, u64>,
    /// Time spent validating messages.
    pub took: Timings,
    /// For each operator, the newest slot for which it signed an accepted message.
    pub last_heard: BTreeMap<OperatorId, Slot>,
}

/// Shared counters of gossip verdicts, and the slots in which operators were last seen.
#[derive(Clone, Default)]
pub(crate) struct VerdictCounters(Arc<Mutex<GossipCounts>>, OperatorsLastSeen);

impl VerdictCounters {
    /// Validates a message, reports the verdict to the network and counts it. Returns an accepted message
    /// together with the peer that forwarded it.
    pub(crate) fn validate_and_report(
        &self,
        network: &NetworkHandle,
        clock: &SlotClock,
        message: InboundMessage,
        is_own: impl FnOnce(&Candidate) -> bool,
        validate: impl FnOnce(&InboundMessage) -> Result<Candidate, Refusal>,
    ) -> Option<(Candidate, PeerId)> {
        let began = Instant::now();
        match validate(&message) {
            Ok(candidate) => {
                self.count_accepted(&candidate, clock.slot(), began.elapsed());
                let role = candidate.message.ssv_message.msg_id.role();
                let kind = MessageKind::from_candidate(&candidate, message.data.len());
                network.accept(message.receipt, forwarding_urgency(role, kind, is_own(&candidate)));
                Some((candidate, message.from))
            }
            Err(refusal) => {
                tracing::debug!(rule = refusal.rule(), %refusal, from = %message.from, "message refused");
                let verdict = super::gossip_verdict(refusal, claimed_id(&message.data));
                self.count_refused(refusal, verdict, began.elapsed());
                network.verdict(message.receipt, verdict);
                None
            }
        }
    }

    /// Counts a message that was accepted in slot `now`.
    fn count_accepted(&self, candidate: &Candidate, now: Slot, took: Duration) {
        let about = (candidate.message.ssv_message.msg_id.role(), candidate.slot());
        self.1.record(candidate.committee, &candidate.message.operator_ids, about, now);
        let mut counts = self.0.lock();
        counts.took.observe(took);
        increment_count(&mut counts.accepted, candidate.message.ssv_message.msg_id.role());
        // Record the signers as seen in the message's slot rather than the current one, because a replayed
        // old message does not show that they are online now.
        let slot = candidate.slot().min(now);
        for operator in &candidate.message.operator_ids {
            let last = counts.last_heard.entry(*operator).or_default();
            *last = slot.max(*last);
        }
    }

    /// Counts a message that a validation rule ignored or rejected.
    fn count_refused(&self, refusal: Refusal, verdict: Verdict, took: Duration) {
        let counts = &mut *self.0.lock();
        counts.took.observe(took);
        let is_rejected = matches!(verdict, Verdict::Reject(_));
        increment_count(if is_rejected { &mut counts.rejected } else { &mut counts.ignored }, refusal.name());
    }

    /// Returns the record of the slots in which each committee's operators were last seen.
    pub(crate) const fn last_seen(&self) -> &OperatorsLastSeen {
        &self.1
    }

    /// Returns a copy of the counts of accepted, ignored and rejected messages.
    pub(crate) fn counts(&self) -> GossipCounts {
        self.0.lock().clone()
    }

    /// Returns, for each validation rule, the number of gossip messages that it ignored or rejected.
    pub(crate) fn refusal_counts(&self) -> Vec<(&'static str, u64)> {
        let counts = self.0.lock();
        let mut all = counts.ignored.clone();
        for (rule, rejected) in &counts.rejected {
            let sum = all.entry(rule).or_default();
            *sum = sum.saturating_add(*rejected);
        }
        all.into_iter().collect()
    }
}

/// The type of a gossip message, which determines how urgently it is forwarded.
#[derive(Debug, Clone, Copy)]
enum MessageKind {
    /// A QBFT proposal, prepare, commit or round change, with its size in bytes.
    Round(usize),
    /// A decided message: the aggregated commits of a quorum.
    Decided,
    /// Pre-consensus partial signatures.
    PreConsensus,
    /// Post-consensus partial signatures, over the decided value.
    PostConsensus,
}

impl MessageKind {
    /// Returns the type of an accepted gossip message. `bytes` is the message's size.
    fn from_candidate(candidate: &Candidate, bytes: usize) -> Self {
        match &candidate.content {
            Content::PartialSignatures(bundle) if bundle.msg_type == PartialSignatureType::PostConsensus => {
                Self::PostConsensus
            }
            Content::PartialSignatures(_) => Self::PreConsensus,
            _ if candidate.message.operator_ids.len() > 1 => Self::Decided,
            _ => Self::Round(bytes),
        }
    }
}

/// Returns how soon an accepted message must be forwarded. Messages of our committees are more urgent,
/// because another member may be able to receive them only through us.
fn forwarding_urgency(role: RunnerRole, kind: MessageKind, is_own: bool) -> Urgency {
    let unhurried = if is_own { Urgency::Medium } else { Urgency::Low };
    let aggregates = matches!(
        role,
        RunnerRole::Aggregator | RunnerRole::SyncCommitteeContribution | RunnerRole::AggregatorCommittee
    );
    match (role, kind) {
        (RunnerRole::Proposer, _) if is_own => Urgency::Now,
        (RunnerRole::Proposer, _) => Urgency::High,
        (RunnerRole::ValidatorRegistration | RunnerRole::VoluntaryExit, _) => unhurried,
        // Forward a committee's batched selection proofs with medium urgency. The Boole branch of ssv 2.3
        // sends them as late as a third into the slot, which leaves less time until aggregation. This costs
        // little, since each operator sends only one batch.
        (RunnerRole::AggregatorCommittee, MessageKind::PreConsensus) => Urgency::Medium,
        // Forwarding selection proofs is not urgent: they are sent at the start of the slot, but not needed
        // until two thirds into it.
        (_, MessageKind::PreConsensus) if aggregates => unhurried,
        _ if is_own => Urgency::High,
        // Forwarding a decided message is not urgent, because it only repeats commits that were already
        // forwarded one by one.
        (_, MessageKind::Decided) => Urgency::Low,
        // Forward small QBFT messages quickly. Consensus has three consecutive steps (proposal, prepare and
        // commit), and a forwarding delay slows down each of them.
        (_, MessageKind::Round(bytes)) if !aggregates && bytes < IDONTWANT_FROM => Urgency::High,
        _ => Urgency::Medium,
    }
}

/// Adds one to the counter of `key`.
fn increment_count<K: Ord>(counts: &mut BTreeMap<K, u64>, key: K) {
    let count = counts.entry(key).or_default();
    *count = count.saturating_add(1);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn of_relayed_messages_only_blocks_and_committee_duty_rounds_leave_at_once() {
        let steps = [
            MessageKind::PreConsensus,
            MessageKind::Round(500),
            MessageKind::Round(IDONTWANT_FROM),
            MessageKind::Decided,
            MessageKind::PostConsensus,
        ];
        let of = |role, is_own| steps.map(|kind| forwarding_urgency(role, kind, is_own));
        let (high, medium, low) = (Urgency::High, Urgency::Medium, Urgency::Low);
        assert_eq!(of(RunnerRole::Proposer, false), [high; 5]);
        assert_eq!(of(RunnerRole::Committee, false), [medium, high, medium, low, medium]);
        assert_eq!(of(RunnerRole::Aggregator, false), [low, medium, medium, low, medium]);
        assert_eq!(of(RunnerRole::AggregatorCommittee, false), [medium, medium, medium, low, medium]);
        assert_eq!(of(RunnerRole::Proposer, true), [Urgency::Now; 5]);
        assert_eq!(of(RunnerRole::Committee, true), [high; 5]);
        assert_eq!(of(RunnerRole::Aggregator, true), [medium, high, high, high, high]);
    }
}
