//! The safety guards (clock, registry age, doppelganger, builder registrations), in the status and as metrics.

use prometheus_client::registry::Registry;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::series::{count, gauge, gauges, signed_gauge};

/// What the guards have found.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Safety {
    /// Our clock against that of the beacon nodes.
    pub clock: Clock,
    /// The registry's age.
    #[serde(default)]
    pub registry: RegistryAge,
    /// Doppelganger protection; none when it is off.
    pub doppelganger: Option<Doppelganger>,
    /// Operators that register our validators with builders in another way than we do.
    pub registrations_differ: Vec<RegistrationDifference>,
    /// Blocks that our beacon node made and whose fees go to another address than the owner's.
    #[serde(default)]
    pub blocks_with_other_fee_recipient: u64,
}

/// Our clock.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Clock {
    /// How far it is ahead of the beacon nodes' clocks, in milliseconds; negative when it is behind. None while too little is known.
    pub ahead_millis: Option<i64>,
    /// How far off that may be.
    pub error_millis: u64,
    /// Whether it is so far off that duties suffer.
    pub is_off: bool,
}

/// How old the registry is: a validator may have moved to other operators since.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RegistryAge {
    /// Seconds since the last block that was read; none until the contract was read to its head.
    pub seconds: Option<u64>,
    /// Beyond this no vote and no block is signed.
    pub limit_seconds: u64,
    /// Whether that is so.
    pub is_too_old: bool,
}

/// Doppelganger protection.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Doppelganger {
    /// Validators that sign nothing slashable yet.
    pub under_observation: usize,
    /// Of those, seen alive in the last epoch that was asked about.
    pub alive: usize,
}

/// An operator whose registrations have another root than ours.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RegistrationDifference {
    /// Who.
    pub operator: u64,
    /// `fee_recipient`, `gas_limit`, `timestamp`, `several` or `unknown`.
    pub differs: String,
    /// Theirs, in words, the last time.
    pub theirs: String,
    /// The validator's key the last time, 0x-hex.
    pub validator: String,
    /// The slot the last time.
    pub slot: u64,
    /// How often since the node started.
    pub count: u64,
}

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
