//! Reports the health of our committees. The rest of the node supplies two inputs here: committees known not
//! to work, and subnets on which we receive no gossip.

use std::collections::BTreeSet;
use std::sync::Arc;

use health::Reason;
use health::committee::Committees;
use types::{CommitteeId, Slot, SsvFork, SubnetId};

use super::{Overview, Status};

impl Status {
    /// Returns the problems with our committees that the readiness check reports.
    #[must_use]
    pub fn committee_problems(&self) -> Vec<Reason> {
        self.committees.reasons().to_vec()
    }
}

impl Overview {
    /// Returns the slot of the last committee health check, and its results.
    #[must_use]
    pub fn committee_health(&self) -> (Slot, Arc<Committees>) {
        self.monitors.committees.latest_health()
    }

    /// Sets the committees that the node's administrator has acknowledged as not working, so that their
    /// failures raise no alert. Takes effect in the next slot.
    pub fn set_muted_committees(&self, committees: Arc<BTreeSet<CommitteeId>>) {
        self.monitors.committees.set_muted_committees(committees);
    }

    /// Records that this node has no peers, so that operators who fall silent now are not reported as
    /// offline. Call once per slot while it has none.
    pub fn record_no_peers(&self) {
        self.monitors.quorums.record_no_peers(&self.directory.load(), self.clock.slot());
    }

    /// Records the subnets on which this node is probably cut off from gossip, so that the operators
    /// of our committees there are not reported as offline. If our clock is so wrong that valid messages fail
    /// validation, all subnets count. Call once per slot.
    pub fn record_isolated_subnets(&self, fork: SsvFork, is_cut_off: impl Fn(SubnetId) -> bool) {
        let (directory, now) = (self.directory.load(), self.clock.slot());
        let is_clock_out_of_sync = self.is_clock_out_of_sync(&directory, now);
        let deaf = directory
            .own_committees()
            .filter(|committee| is_clock_out_of_sync || is_cut_off(SubnetId::of(fork, &committee.members)));
        self.monitors
            .quorums
            .record_gossip_outage(&deaf.map(|committee| committee.id).collect::<Vec<_>>(), now);
    }
}
