//! How a node stands in its standby group, in the status and as metrics.

use api_client::Standby;
use prometheus_client::registry::Registry;

use crate::series::{count, counter, gauge};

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
