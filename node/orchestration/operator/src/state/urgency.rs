//! How urgent a duty's work is. [`Urgency::of`] alone decides that. The crypto pool, the validation queues,
//! the signing throttle, the batches and the outbox only read its answer.

use duty::Stage;
use types::RunnerRole;

use crate::pool::Priority;
use crate::state::ranks::PriorityTier;

/// The part of a duty that a job or message belongs to.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Work {
    /// Making, sending or recombining the partial signatures of a stage.
    Signatures(Stage),
    /// Sending a partial signature again, for peers that missed it.
    Resend,
    /// Anything else, such as a QBFT message or a message that is not validated yet.
    #[default]
    Other,
}

/// How long work may wait.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Pace {
    /// No wait: attestations and blocks, which earn the rewards, and the messages of payload attestations.
    /// These messages bypass the outbox.
    Now,
    /// Until the attestations are done. A missed aggregate, for example, costs its validator nothing.
    Soon,
    /// A few hundred milliseconds, to share a batch. Selection proofs and payload attestations start seconds
    /// before they are needed.
    Deferrable,
}

/// The scheduling class of a job or message.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Urgency {
    pub pace: Pace,
    pub rank: PriorityTier,
}

impl Urgency {
    /// Classifies `work` for a duty of `role` in a cluster of `rank`. A block always has the highest rank. No
    /// owner can abuse that, because a slot has one proposer, whom the beacon chain picks.
    pub(crate) fn of(role: RunnerRole, work: Work, rank: PriorityTier) -> Self {
        use RunnerRole as R;
        let deferrable_if = |can_wait| if can_wait { Pace::Deferrable } else { Pace::Soon };
        let pace = match role {
            R::Committee | R::Proposer => Pace::Now,
            // Its messages are `Work::Other`. In the outbox they could wait for a burst of registrations.
            R::PayloadAttester if work == Work::Other => Pace::Now,
            _ if work == Work::Resend => Pace::Deferrable,
            R::Aggregator | R::SyncCommitteeContribution | R::AggregatorCommittee => {
                deferrable_if(work == Work::Signatures(Stage::Pre))
            }
            R::ValidatorRegistration | R::PayloadAttester => deferrable_if(work != Work::Other),
            R::VoluntaryExit | R::ProposerPreferences | R::Other(_) => Pace::Soon,
        };
        Self { pace, rank: if role == R::Proposer { PriorityTier::Established } else { rank } }
    }

    /// Returns the priority in the crypto pool, which also selects the validation queue.
    pub(crate) const fn priority(self) -> Priority {
        match (self.rank, self.pace) {
            (PriorityTier::Established, Pace::Now) => Priority::First,
            (PriorityTier::Established, Pace::Soon | Pace::Deferrable) => Priority::Later,
            (PriorityTier::Unproven, _) => Priority::Unproven,
            (PriorityTier::Last, _) => Priority::Last,
        }
    }

    /// Returns `true` if signing waits for established clusters' attestations. Such work shares no batch: a
    /// running batch cannot be interrupted, so it could delay an attestation.
    pub(crate) fn is_throttled(self) -> bool {
        self.rank != PriorityTier::Established
    }

    /// Returns `true` if signatures are made and recombined in one batch with other duties'.
    pub(crate) fn is_batched(self) -> bool {
        self.pace == Pace::Deferrable && !self.is_throttled()
    }

    /// Returns the index of the outbox's queue; lower ones are sent first. So an overloaded node finishes its
    /// running aggregations before it sends the selection proofs that begin new ones.
    pub(crate) fn outbox_queue(self) -> usize {
        2 * usize::from(self.is_throttled()) + usize::from(self.pace == Pace::Deferrable)
    }
}

#[cfg(test)]
mod tests {
    use super::Pace::{Deferrable, Now, Soon};
    use super::PriorityTier::{Established, Last, Unproven};
    use super::*;

    #[test]
    fn role_stage_and_rank_give_the_class() {
        let works = [Work::Signatures(Stage::Pre), Work::Other, Work::Signatures(Stage::Post), Work::Resend];
        // The pace of each of these works, and the rank that a cluster served last gets.
        for (role, paces, rank) in [
            (RunnerRole::Proposer, [Now, Now, Now, Now], Established),
            (RunnerRole::Committee, [Now, Now, Now, Now], Last),
            (RunnerRole::PayloadAttester, [Deferrable, Now, Deferrable, Deferrable], Last),
            (RunnerRole::Aggregator, [Deferrable, Soon, Soon, Deferrable], Last),
            (RunnerRole::SyncCommitteeContribution, [Deferrable, Soon, Soon, Deferrable], Last),
            (RunnerRole::AggregatorCommittee, [Deferrable, Soon, Soon, Deferrable], Last),
            (RunnerRole::ValidatorRegistration, [Deferrable, Soon, Deferrable, Deferrable], Last),
            (RunnerRole::VoluntaryExit, [Soon, Soon, Soon, Deferrable], Last),
            (RunnerRole::ProposerPreferences, [Soon, Soon, Soon, Deferrable], Last),
            (RunnerRole::Other(99), [Soon, Soon, Soon, Deferrable], Last),
        ] {
            let classes = works.map(|work| Urgency::of(role, work, Last));
            assert_eq!(
                classes.map(|class| (class.pace, class.rank)),
                paces.map(|pace| (pace, rank)),
                "{role:?}"
            );
        }
    }

    #[test]
    fn the_class_gives_pool_priority_throttle_batch_and_outbox_queue() {
        for (rank, pace, expected) in [
            (Established, Now, (Priority::First, false, false, 0)),
            (Established, Soon, (Priority::Later, false, false, 0)),
            (Established, Deferrable, (Priority::Later, false, true, 1)),
            (Unproven, Now, (Priority::Unproven, true, false, 2)),
            (Unproven, Deferrable, (Priority::Unproven, true, false, 3)),
            (Last, Soon, (Priority::Last, true, false, 2)),
        ] {
            let class = Urgency { pace, rank };
            assert_eq!(
                (class.priority(), class.is_throttled(), class.is_batched(), class.outbox_queue()),
                expected
            );
        }
    }
}
