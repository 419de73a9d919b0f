//! Collects the reasons of all parts. Which of them are obstacles, and which comes first, is for [`health`] to say.

use health::{Cause, Code, Disk, Reason, Report, Role, judge};
use types::OperatorId;

use super::{Known, View, beacon_nodes, hex};
use crate::{checkpoints, reach, readiness};

impl Known {
    fn reasons(&self, conductor: Option<&operator::Status>) -> Vec<Reason> {
        let (registry, is_observer) = (self.registry.status(), self.selection.is_observer());
        let registration =
            if is_observer { readiness::Registration::Registered } else { self.registration() };
        let mut reasons =
            readiness::of_duties(registry.problem.as_ref(), registration, conductor, self.connected());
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
        reasons.extend(reach::reasons(&self.network.reach().borrow()));
        reasons.extend(self.deafness.reasons());
        reasons
    }
}

impl View {
    /// The node's operator, once it is known.
    pub(crate) fn operator(&self) -> Option<OperatorId> {
        self.known.load().as_deref().and_then(Known::operator)
    }

    /// What a standby group's election judges this machine by, beside its own reasons.
    pub(crate) fn own_reasons(&self) -> Vec<Reason> {
        self.reasons(self.known.load_full().as_deref(), self.conductor().as_ref())
    }

    /// The health of the status but for the notes on single validators, which take a pass over all of them, and that on the network key.
    pub(crate) fn report(&self) -> Report {
        self.judged(self.own_reasons())
    }

    /// Of every part but the election and single validators.
    pub(super) fn reasons(&self, known: Option<&Known>, conductor: Option<&operator::Status>) -> Vec<Reason> {
        // The parts stop one after the other, which is no trouble of theirs.
        if self.stop.is_cancelled() {
            return vec![Reason::Stopping];
        }
        let mut reasons = beacon_nodes::reasons(&self.beacon.status());
        let forks = self.beacon.fork_notices();
        // Each node that is left out has its note already.
        reasons.extend(
            forks.iter().map(readiness::fork_reason).filter(|fork| fork.code() != Code::BeaconNodeOutdated),
        );
        reasons.extend(self.disks.latest().into_iter().filter_map(Disk::reason));
        reasons.extend(self.log.failure().map(|why| Reason::JournalFailed { why }));
        reasons.extend(known.map_or_else(|| vec![Reason::Starting], |known| known.reasons(conductor)));
        reasons
    }

    /// These with the election's.
    pub(super) fn judged(&self, mut reasons: Vec<Reason>) -> Report {
        reasons.extend(self.standby.iter().flat_map(|member| member.status().reasons));
        if let Some(known) = self.known.load_full() {
            let mut aftermath = self.aftermath.lock();
            let recovering = aftermath.look(&reasons, known.clock.slot());
            reasons.extend(recovering);
        }
        judge(reasons, if self.fingerprint.is_some() { Role::Operator } else { Role::Observer })
    }
}

/// A report as the API shows it.
#[must_use]
pub fn causes(report: &Report) -> Vec<api::Cause> {
    let shown =
        |Cause { code, sentence, is_obstacle, explained_by, operators, committee, .. }: &Cause| api::Cause {
            code: code.to_string(),
            sentence: sentence.clone(),
            remedy: code.remedy().to_owned(),
            fault: code.fault().name().to_owned(),
            stops: code.stops().name().to_owned(),
            urgency: code.urgency().name().to_owned(),
            is_obstacle: *is_obstacle,
            explained_by: explained_by.map(|root| root.to_string()),
            operators: operators.iter().copied().map(OperatorId::get).collect(),
            committee: committee.map(|committee| hex(&committee.0)),
        };
    report.causes.iter().map(shown).collect()
}
