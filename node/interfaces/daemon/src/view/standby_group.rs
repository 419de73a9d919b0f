//! Standby group status, in the API's form.

use api::{Standby, StandbyMachine};
use standby::{Fitness, MachineReport, Member};

pub(super) fn status(member: &Member) -> Standby {
    let status = member.status();
    let machine = |one: &MachineReport| StandbyMachine {
        name: one.name.clone(),
        version: one.version.clone(),
        is_active: status.group.is_active(one),
        not_eligible_because: one.obstacles.clone(),
        not_eligible_codes: one.codes.iter().map(|code| code.as_str().into()).collect(),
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
