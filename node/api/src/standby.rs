//! How a node stands in its standby group, in the status and as metrics.

use prometheus_client::registry::Registry;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::series::{count, counter, gauge};

/// This machine in its standby group.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Standby {
    /// This machine's name.
    pub name: String,
    /// Whether it is the one that signs.
    pub is_active: bool,
    /// Whether it is fit to be active. `not_ready_because` says why not.
    pub is_eligible: bool,
    /// Raised by each takeover; none while the group cannot be read.
    pub fencing_number: Option<u64>,
    /// The running machines, this one included; empty while etcd does not answer.
    pub machines: Vec<StandbyMachine>,
    /// How often this machine has become active since its start.
    pub takeovers: u64,
    /// Records and slots that the fence has refused to this machine since its start.
    pub fenced: u64,
}

/// A running machine of a standby group, as it reports to etcd.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct StandbyMachine {
    /// Its name.
    pub name: String,
    /// Its version of Capstan.
    pub version: String,
    /// Whether it holds the lease.
    pub is_active: bool,
    /// Empty if it is fit to be active.
    pub not_eligible_because: Vec<String>,
}

impl Standby {
    /// Machines that could take over from the active one.
    #[must_use]
    pub fn spare(&self) -> usize {
        self.machines.iter().filter(|one| !one.is_active && one.not_eligible_because.is_empty()).count()
    }
}

/// A node outside a group has none of these metrics.
pub(crate) fn register(registry: &mut Registry, standby: Option<&Standby>) {
    let Some(standby) = standby else { return };
    let has_active = standby.machines.iter().any(|one| one.is_active);
    for (name, help, value) in [
        (
            "standby_active",
            "Whether this machine is the one of its group that signs",
            u64::from(standby.is_active),
        ),
        ("standby_eligible", "Whether this machine is fit to be active", u64::from(standby.is_eligible)),
        ("standby_lease_held", "Whether this machine sees a holder of the lease", u64::from(has_active)),
        (
            "standby_spare_machines",
            "Machines that could take over from the active one",
            count(standby.spare()),
        ),
    ] {
        gauge(registry, name, help, value);
    }
    if let Some(number) = standby.fencing_number {
        gauge(registry, "standby_fencing_number", "Raised by each takeover in the group", number);
    }
    counter(registry, "standby_takeovers", "Times that this machine has become active", standby.takeovers);
    counter(
        registry,
        "standby_fenced",
        "Records and slots that the fence has refused to this machine",
        standby.fenced,
    );
}
