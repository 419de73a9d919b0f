//! Collects the health reasons of all components. [`health`] decides which are obstacles, and their order.

use common::time::unix_seconds;
use health::{Code, Disk, Moment, Reason, Report, Role, judge};

use super::{Known, RunningNode};
use crate::expected_fork::UnscheduledFork;
use crate::readiness::{self, Registration};
use crate::{certificates, checkpoints, reach};

impl Known {
    fn reasons(&self, conductor: Option<&operator::Status>) -> Vec<Reason> {
        let (registry, is_observer) = (self.registry.status(), self.selection.is_observer());
        let registration = if is_observer { Registration::Registered } else { self.registration() };
        let peers = *self.network.connected().borrow();
        let mut reasons = readiness::duty_reasons(registry.problem.as_ref(), registration, conductor, peers);
        if !is_observer {
            reasons.extend(checkpoints::obstacle(&self.registry));
        } else if conductor.is_some_and(|observer| observer.own_validators == 0) {
            reasons.push(Reason::NothingObserved);
        }
        reasons.extend(self.signer_obstacle());
        reasons.extend(self.spare_clients.reasons(&registry));
        reasons.extend(self.checkpoints.reasons(&self.registry, &self.clock.rules().network));
        let known = *self.registry.completeness().borrow();
        reasons
            .extend(crate::audit::reason(&known, known.proven >= registry.block.map(|block| block.number)));
        let is_idle = !is_observer && !self.registry.set().has_own_share();
        reasons.extend(crate::audit::doubt(&known, is_idle));
        reasons.extend(reach::reasons(&self.network.reach().borrow()));
        reasons.extend(self.deafness.reasons());
        reasons.extend(self.out_of_date.reason());
        reasons
    }

    fn registration(&self) -> Registration {
        let set = self.registry.set();
        match set.own_operator {
            Some(_) => Registration::Registered,
            None if set.was_removed => Registration::Removed,
            None => Registration::Unseen,
        }
    }

    fn signer_obstacle(&self) -> Option<Reason> {
        let status = self.signer.as_ref()?.status();
        Some(Reason::SignerDown { problem: status.problem?.to_string(), address: status.address })
    }
}

impl RunningNode {
    /// The node's reasons for the standby election, which adds its own.
    pub(crate) fn own_reasons(&self) -> Vec<Reason> {
        self.reasons(self.known.load_full().as_deref(), self.conductor().as_ref())
    }

    /// The health report without notes on single validators, which need a pass over all of them, or on the
    /// network key.
    pub(crate) fn report(&self) -> Report {
        self.judge_reasons(self.own_reasons())
    }

    /// The reasons of every part but the election and single validators.
    pub(crate) fn reasons(&self, known: Option<&Known>, conductor: Option<&operator::Status>) -> Vec<Reason> {
        // Components stop one by one, which is not a fault.
        if self.stop.is_cancelled() {
            return vec![Reason::Stopping];
        }
        let beacon = self.beacon.status();
        let mut reasons = readiness::beacon_node_reasons(&beacon);
        if let Some(known) = known {
            let relays: Vec<_> = beacon.nodes.iter().map(|node| node.relay.clone()).collect();
            reasons.extend(self.unlisted_relays.reason(&relays, &known.clock.rules().beacon, unix_seconds()));
        }
        let forks = self.beacon.fork_notices();
        if let Some(known) = known.filter(|_| forks.is_empty()) {
            let unscheduled = UnscheduledFork::of(self.configured_fork, &known.clock.rules().beacon);
            reasons.extend(unscheduled.filter(|fork| fork.is_ahead()).map(UnscheduledFork::reason));
        }
        // Each outdated beacon node already has a note.
        reasons.extend(
            forks.iter().map(readiness::fork_reason).filter(|fork| fork.code() != Code::BeaconNodeOutdated),
        );
        reasons.extend(self.disks.latest().into_iter().filter_map(Disk::reason));
        reasons.extend(self.log.failure().map(|why| Reason::JournalFailed { why }));
        reasons.extend(certificates::reasons());
        let lacks_validators = || known.is_none_or(|known| !known.registry.set().has_own_share());
        if self.comes_from_retired_contract && self.fingerprint.is_some() && lacks_validators() {
            reasons.push(Reason::ContractReplaced);
        }
        reasons.extend(known.map_or_else(|| vec![Reason::Starting], |known| known.reasons(conductor)));
        reasons
    }

    /// Adds the election's reasons to `reasons`, and judges them all.
    pub(crate) fn judge_reasons(&self, mut reasons: Vec<Reason>) -> Report {
        reasons.extend(self.standby.iter().flat_map(|member| member.status().reasons));
        let role = if self.fingerprint.is_some() { Role::Operator } else { Role::Observer };
        let Some(known) = self.known.load_full().filter(|_| !self.stop.is_cancelled()) else {
            return judge(reasons, role);
        };
        let now = Moment {
            slot: known.clock.slot(),
            millis: u64::try_from(self.started.elapsed().as_millis()).unwrap_or(u64::MAX),
            slot_millis: known.clock.rules().network.slot_millis(),
        };
        self.timeline.lock().judge(reasons, role, now)
    }
}
