//! The node's standby group state, in the status and as metrics.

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
            "Whether this machine is the active signer of its standby group",
            u64::from(standby.is_active),
        ),
        (
            "standby_eligible",
            "Whether this machine is eligible to become active",
            u64::from(standby.is_eligible),
        ),
        (
            "standby_lease_held",
            "Whether this machine sees a lease holder in its standby group",
            u64::from(has_active),
        ),
        ("standby_spare_machines", "Standby machines available for failover", count(standby.spare())),
    ] {
        gauge(registry, name, help, value);
    }
    if let Some(number) = standby.fencing_number {
        gauge(
            registry,
            "standby_fencing_number",
            "Fencing number of the standby group, incremented by each failover",
            number,
        );
    }
    counter(registry, "standby_takeovers", "Times that this machine has become active", standby.takeovers);
    counter(
        registry,
        "standby_fenced",
        "Slashing protection records and slots that fencing has denied to this machine",
        standby.fenced,
    );
}
