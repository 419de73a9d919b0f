//! The safety guards (clock, registry age, doppelganger, slashing brake, builder registrations, wrong
//! blocks), in the status and as metrics.

use api_client::Safety;
use prometheus_client::registry::Registry;

use crate::series::{by, count, counters, gauge, gauges, signed_gauge};

/// Registers metrics; unknown or disabled ones are omitted.
pub(crate) fn register(registry: &mut Registry, safety: &Safety) {
    if let Some(ahead) = safety.clock.ahead_millis {
        let help = "Offset of the local clock ahead of the beacon nodes' clocks, in milliseconds";
        signed_gauge(registry, "clock_ahead_milliseconds", help, ahead);
    }
    let help = "Whether the local clock offset is large enough to affect duties";
    gauge(registry, "clock_off", help, safety.clock.is_off.into());
    if let Some(seconds) = safety.registry.seconds {
        let help = "Age of the last execution block processed by the registry sync, in seconds";
        gauge(registry, "registry_age_seconds", help, seconds);
    }
    let help = "Whether attestations and proposals are paused because the registry is stale";
    gauge(registry, "registry_too_old", help, safety.registry.is_too_old.into());
    if let Some(doppelganger) = &safety.doppelganger {
        let help = "Validators in the doppelganger check, which sign nothing slashable yet";
        gauge(registry, "validators_under_observation", help, count(doppelganger.under_observation));
    }
    let help = "Owners whose attestations and blocks are stopped after a slashing or a double vote";
    gauges(
        registry,
        "slashing_brake_engaged",
        help,
        by("owner", safety.brake.stopped.iter().map(|one| (&one.owner, 1))),
    );
    let help = "Validators whose slashing or double vote a beacon node reports, without proof";
    gauge(registry, "slashings_unconfirmed", help, count(safety.brake.unconfirmed.len()));
    let help = "Blocks from this node's beacon node whose fee recipient is not the owner's";
    gauge(registry, "blocks_with_other_fee_recipient", help, safety.blocks_with_other_fee_recipient);
    let rows = safety
        .wrong_blocks
        .iter()
        .map(|one| (vec![("leader", one.leader.to_string()), ("flaw", one.flaw.clone())], one.count));
    counters(registry, "wrong_blocks", "Wrong blocks that leaders proposed, by leader and flaw", rows);
    let rows = safety.registrations_differ.iter().map(|one| {
        (vec![("operator", one.operator.to_string()), ("differs", one.differs.clone())], one.count)
    });
    let help = "Builder registrations of an operator that differ from this node's, by field";
    gauges(registry, "registrations_differ", help, rows);
}
