//! The last slot in which each operator of each committee sent a timely message. Only accepted messages
//! count, and only those too recent to be replays.
//!
//! **Bound**: the operators of each registered committee. Removed committees are pruned by the next snapshot.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;
use types::{CommitteeId, OperatorId, RunnerRole, Slot};

/// Maximum age, in slots, of a message that counts as evidence that its signer is online. An older message
/// may be a replay, since gossip validation accepts most messages for an epoch, and voluntary exits at any
/// age.
const MAX_AGE_SLOTS: u64 = 2;

/// For each committee, the newest slot for which each of its operators sent a message.
pub(crate) type LastSeenSlots = HashMap<CommitteeId, Vec<(OperatorId, Slot)>>;

/// A shared record of the slot in which each committee's operators were last seen.
#[derive(Clone, Default)]
pub(crate) struct OperatorsLastSeen(Arc<Mutex<LastSeenSlots>>);

impl OperatorsLastSeen {
    /// Records that `signers` were online in `slot`, unless their message is too old or too far ahead of slot
    /// `now`.
    pub(crate) fn record(
        &self,
        committee: CommitteeId,
        signers: &[OperatorId],
        (role, slot): (RunnerRole, Slot),
        now: Slot,
    ) {
        // Proposer preferences do not show that their signer is online. They are signed long before their
        // slot, and anyone could replay them during that slot.
        if role == RunnerRole::ProposerPreferences
            || slot > now.next()
            || slot.saturating_add(MAX_AGE_SLOTS) < now
        {
            return;
        }
        let mut all = self.0.lock();
        let heard = all.entry(committee).or_default();
        for signer in signers {
            match heard.iter_mut().find(|(operator, _)| operator == signer) {
                // If the operator's last-seen slot is in the future, it was recorded before our clock was set
                // back. Replace it with this message's slot.
                Some((_, newest)) => *newest = if *newest > now.next() { slot } else { slot.max(*newest) },
                None => heard.push((*signer, slot)),
            }
        }
    }

    /// Returns the slot in which each committee's operators were last seen. First removes the committees that
    /// no longer exist.
    pub(crate) fn snapshot(&self, exists: impl Fn(CommitteeId) -> bool) -> LastSeenSlots {
        let mut all = self.0.lock();
        all.retain(|committee, _| exists(*committee));
        all.clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_that_may_be_a_replay_is_no_sign_of_life() {
        let (voices, committee, signer) = (OperatorsLastSeen::default(), CommitteeId([1; 32]), OperatorId(2));
        let after = |role, slot, now| {
            voices.record(committee, &[signer], (role, Slot(slot)), Slot(now));
            voices.snapshot(|_| true).get(&committee).map(|heard| heard[0].1.get())
        };
        assert_eq!(after(RunnerRole::Committee, 97, 100), None);
        assert_eq!(after(RunnerRole::VoluntaryExit, 3, 100), None);
        assert_eq!(after(RunnerRole::ProposerPreferences, 100, 100), None);
        assert_eq!([100, 98].map(|slot| after(RunnerRole::Committee, slot, 100)), [Some(100); 2]);
        assert_eq!(after(RunnerRole::Committee, 50, 50), Some(50), "the clock was set back");
        assert!(voices.snapshot(|_| false).is_empty() && voices.snapshot(|_| true).is_empty());
    }
}
