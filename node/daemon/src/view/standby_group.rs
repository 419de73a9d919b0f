//! What the node tells its standby group, and what it shows of it.

use std::sync::Arc;

use api::{Standby, StandbyMachine};
use health::Reason;
use journal::Outcome;
use operator::ShareArmer;
use standby::{Fitness, Machine, MachineReport, Member};
use types::Slot;

use super::View;

/// This node, as the election of its group sees it.
pub(crate) struct Candidate {
    pub view: Arc<View>,
    pub armer: Arc<ShareArmer>,
}

impl Machine for Candidate {
    fn reasons(&self) -> Option<Vec<Reason>> {
        self.view.overview.load().is_some().then(|| self.view.own_reasons())
    }

    fn raise_to_present(&self) -> Result<(), String> {
        self.armer.raise_to_present().map_err(|error| error.to_string())
    }

    fn is_busy(&self, slot: Slot) -> bool {
        let duties = self.view.overview.load_full().and_then(|overview| overview.duties(slot).ok());
        duties.iter().flatten().any(|duty| duty.outcome == Outcome::Running)
    }
}

pub(super) fn status(member: &Member) -> Standby {
    let status = member.status();
    let machine = |one: &MachineReport| StandbyMachine {
        name: one.name.clone(),
        version: one.version.clone(),
        is_active: status.group.is_active(one),
        not_eligible_because: one.obstacles.clone(),
        not_eligible_codes: one.codes.clone(),
    };
    let mut machines: Vec<_> = status.group.machines.iter().map(machine).collect();
    machines.sort_by(|one, other| one.name.cmp(&other.name));
    Standby {
        name: member.name.clone(),
        is_active: status.is_active,
        is_eligible: status.fitness == Fitness::Eligible,
        fencing_number: status.group.term(),
        machines,
        takeovers: status.takeovers,
        fenced: status.fenced,
    }
}
