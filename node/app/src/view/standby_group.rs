//! What the node tells its standby group, and what it shows of it.

use std::sync::Arc;

use api::{Standby, StandbyMachine};
use journal::Outcome;
use operator::Armory;
use standby::{Fitness, Health, Machine, MachineReport, Member};
use types::Slot;

use super::View;

/// This node, as the election of its group sees it.
pub(crate) struct Candidate {
    pub view: Arc<View>,
    pub armory: Arc<Armory>,
}

impl Machine for Candidate {
    fn health(&self) -> Option<Health> {
        let (known, overview) = (self.view.known.load_full()?, self.view.overview.load_full()?);
        // Only the active machine can see that a committee has no quorum, and another one would not bring it back.
        let status = operator::Status { shortages: Vec::new(), ..overview.status() };
        let obstacles = self.view.own_obstacles(Some(&known), Some(&status));
        let ahead = status.clock.ahead_millis.and_then(|millis| u64::try_from(millis).ok());
        let fitness = if obstacles.is_empty() {
            Fitness::Eligible
        } else if ahead > Some(known.clock.rules().network.slot_millis()) {
            // A consensus that it began in a slot to come would silence the whole group until then.
            Fitness::Barred
        } else if !self.view.beacon.status().is_ready()
            || known.connected() == 0
            || status.registry_age.is_too_old()
            || status.stopped_shares > 0
            || known.signer_obstacle().is_some()
            || status.searches_in_vain
            || !status.duties_known
            || status.clock.obstacle().is_some()
        {
            Fitness::Unable
        } else {
            Fitness::Impaired
        };
        Some(Health {
            obstacles,
            fitness,
            is_searching: status.searching.is_some() && !status.searches_in_vain,
        })
    }

    fn raise_to_present(&self) -> Result<(), String> {
        self.armory.raise_to_present().map_err(|error| error.to_string())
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
    };
    let mut machines: Vec<_> = status.group.machines.iter().map(machine).collect();
    machines.sort_by(|one, other| one.name.cmp(&other.name));
    Standby {
        name: member.name.clone(),
        is_active: status.is_active,
        is_eligible: status.obstacles.is_empty(),
        fencing_number: status.group.term(),
        machines,
        takeovers: status.takeovers,
        fenced: status.fenced,
    }
}
