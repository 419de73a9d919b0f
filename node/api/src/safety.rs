//! The safety guards (clock, registry age, doppelganger, builder registrations), in the status and as metrics.

use api_client::Safety;
use prometheus_client::registry::Registry;

use crate::series::{count, gauge, gauges, signed_gauge};

/// The same as metrics. What is not known, or off, is left out.
pub(crate) fn register(registry: &mut Registry, safety: &Safety) {
    if let Some(ahead) = safety.clock.ahead_millis {
        let help = "How far our clock is ahead of the beacon nodes', in milliseconds";
        signed_gauge(registry, "clock_ahead_milliseconds", help, ahead);
    }
    let help = "Whether our clock is so far off that duties suffer";
    gauge(registry, "clock_off", help, safety.clock.is_off.into());
    if let Some(seconds) = safety.registry.seconds {
        let help = "Seconds since the last block read of the contract's chain";
        gauge(registry, "registry_age_seconds", help, seconds);
    }
    let help = "Whether no vote and no block is signed, because the registry is too old";
    gauge(registry, "registry_too_old", help, safety.registry.is_too_old.into());
    if let Some(doppelganger) = &safety.doppelganger {
        let help = "Validators that sign nothing slashable yet, because they may be running elsewhere";
        gauge(registry, "validators_under_observation", help, count(doppelganger.under_observation));
    }
    let help = "Blocks of our beacon node whose fees go to another address than the owner's";
    gauge(registry, "blocks_with_other_fee_recipient", help, safety.blocks_with_other_fee_recipient);
    let rows = safety.registrations_differ.iter().map(|one| {
        (vec![("operator", one.operator.to_string()), ("differs", one.differs.clone())], one.count)
    });
    let help = "Builder registrations of an operator that differ from ours, by what differs";
    gauges(registry, "registrations_differ", help, rows);
}
