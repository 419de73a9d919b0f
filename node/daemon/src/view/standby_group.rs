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
        let known = self.view.known.load_full()?;
        // Only the active machine can see that a committee has no quorum or is ahead of it, and another one may not change that. Nor may another
        // one vote in an epoch that this one sits out for safety.
        let status = operator::Status {
            shortages: Vec::new(),
            committee_ahead: None,
            sits_out: false,
            ..self.view.conductor()?
        };
        let obstacles = self.view.own_obstacles(Some(&known), Some(&status));
        let fitness = if obstacles.is_empty() {
            Fitness::Eligible
        } else {
            let lacks_a_service = !self.view.beacon.status().is_ready()
                || known.connected() == 0
                || known.signer_obstacle().is_some();
            fitness_with_obstacles(&status, lacks_a_service, known.clock.rules().network.slot_millis())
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

/// Duties that fail, and a starved process, only impair a machine: it hands over to one without obstacles, and takes over again whenever no
/// machine is better off. The results that a standby is judged by are of its last term, and expire after five slots.
fn fitness_with_obstacles(status: &operator::Status, lacks_a_service: bool, slot_millis: u64) -> Fitness {
    let ahead = status.clock.ahead_millis.and_then(|millis| u64::try_from(millis).ok());
    let silent_shares = status.waiting_shares.saturating_add(status.blocked_shares);
    if ahead > Some(slot_millis) {
        // A consensus that it began in a slot to come would silence the whole group until then.
        Fitness::Barred
    } else if lacks_a_service
        || status.registry_age.is_too_old()
        || status.stopped_shares > 0
        || status.history_failure.is_some()
        || silent_shares > status.own_validators / 2
        || status.searches_in_vain
        || !status.duties_known
        || status.clock.obstacle().is_some()
    {
        Fitness::Unable
    } else {
        Fitness::Impaired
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

#[cfg(test)]
mod tests {
    use operator::{Lag, RegistryAge, Results, Status};

    use super::*;

    fn well() -> Status {
        let registry_age = RegistryAge { seconds: Some(1), limit_seconds: 384, ..RegistryAge::default() };
        Status { duties_known: true, own_validators: 4, registry_age, ..Status::default() }
    }

    #[test]
    fn no_result_bars_a_machine_and_one_that_signs_nothing_is_unable() {
        let reason = Some(duty::FailureReason::OwnValueRefused);
        let results = Results { judged: 8, failed_here: 8, reason, ..Results::default() };
        for (status, expected) in [
            (Status { results, ..well() }, Fitness::Impaired),
            (Status { lag: Lag { is_starved: true, ..Lag::default() }, ..well() }, Fitness::Impaired),
            (Status { waiting_shares: 1, ..well() }, Fitness::Impaired),
            (Status { waiting_shares: 1, blocked_shares: 2, ..well() }, Fitness::Unable),
            (Status { history_failure: Some("full".into()), ..well() }, Fitness::Unable),
        ] {
            assert_eq!(fitness_with_obstacles(&status, false, 12_000), expected, "{status:?}");
        }
    }
}
