//! The health of the committees, and what only the rest of the node can add to its evidence.

use std::collections::BTreeSet;
use std::sync::Arc;

use health::Reason;
use health::committee::Committees;
use types::{CommitteeId, Slot, SsvFork, SubnetId};

use super::{Overview, Status};

impl Status {
    /// What there is to say of the committees.
    #[must_use]
    pub fn committee_reasons(&self) -> Vec<Reason> {
        self.committees.reasons().to_vec()
    }
}

impl Overview {
    /// The slot in which the committees were judged last, and the verdicts.
    #[must_use]
    pub fn committees(&self) -> (Slot, Arc<Committees>) {
        self.guards.committees.latest()
    }

    /// Takes the committees that the operator knows to be dead, from the next slot on.
    pub fn acknowledge(&self, committees: Arc<BTreeSet<CommitteeId>>) {
        self.guards.committees.acknowledge(committees);
    }

    /// Notes on which subnets this node is probably deaf, so that nobody there is blamed for silence. With a wrong clock that is all of them.
    /// To be called once in a slot.
    pub fn note_deafness(&self, fork: SsvFork, is_deaf: impl Fn(SubnetId) -> bool) {
        let (directory, now) = (self.directory.load(), self.clock.slot());
        let is_clock_out_of_sync = self.is_clock_out_of_sync(&directory, now);
        let deaf = directory
            .own_committees()
            .filter(|committee| is_clock_out_of_sync || is_deaf(SubnetId::of(fork, &committee.members)));
        self.guards.quorums.record_disconnected(&deaf.map(|committee| committee.id).collect::<Vec<_>>(), now);
    }
}
