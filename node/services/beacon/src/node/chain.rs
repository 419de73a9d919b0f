//! Reads the genesis and configuration that a beacon node reports.
//!
//! Sources: beacon-APIs `getGenesis`, `getSpec`. [`BeaconSpec`] interprets the keys and says which are
//! required.

use crate::http::error::CallError;
use crate::http::json::{Data, read_json};
use crate::http::{Reply, Request};
use crate::node::forks::{self, Schedule};
use common::time::unix_micros;
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use types::rules::{BeaconGenesis, BeaconSpec, GasLimitSchedule};
use types::{BeaconFork, Epoch, Slot};

/// The chain that a beacon node reports.
#[derive(Debug, Clone)]
pub(crate) struct ReportedChain {
    /// The parsed spec.
    pub spec: Arc<BeaconSpec>,
    /// Every scheduled fork, including those that this program does not know.
    pub forks: Arc<Schedule>,
}

impl ReportedChain {
    /// # Errors
    /// [`CallError::Malformed`] when the configuration is incomplete or contradicts itself.
    pub fn new(config: &BTreeMap<String, String>, genesis: BeaconGenesis) -> Result<Self, CallError> {
        let spec =
            BeaconSpec::new(config, genesis).map_err(|error| CallError::Malformed(error.to_string()))?;
        Ok(Self { spec: Arc::new(spec), forks: Arc::new(forks::schedule(config)) })
    }
}

/// The current slot by our clock.
pub(crate) fn slot_now(spec: &BeaconSpec) -> Slot {
    slot_ago(spec, Duration::ZERO)
}

/// The slot that it was so long ago, by our clock as it is set now.
pub(crate) fn slot_ago(spec: &BeaconSpec, age: Duration) -> Slot {
    let then = Duration::from_micros(unix_micros()).saturating_sub(age);
    let seconds = then.as_secs().saturating_sub(spec.genesis.genesis_time);
    Slot(seconds.checked_div(spec.seconds_per_slot).unwrap_or_default())
}

/// The current epoch by our clock.
pub(crate) fn epoch_now(spec: &BeaconSpec) -> Epoch {
    epoch_of(spec, slot_now(spec))
}

pub(crate) fn epoch_of(spec: &BeaconSpec, slot: Slot) -> Epoch {
    Epoch(slot.0.checked_div(spec.preset.slots_per_epoch()).unwrap_or_default())
}

/// Time since `slot` began.
pub(crate) fn time_into_slot(spec: &BeaconSpec, slot: Slot) -> Duration {
    let start = spec.genesis.genesis_time.saturating_add(slot.get().saturating_mul(spec.seconds_per_slot));
    Duration::from_micros(unix_micros()).saturating_sub(Duration::from_secs(start))
}

/// The fork that a slot is in.
pub(crate) fn fork_at(spec: &BeaconSpec, slot: Slot) -> BeaconFork {
    spec.forks.at(epoch_of(spec, slot))
}

/// Whether a slot is in Gloas or a later fork.
pub(crate) fn is_gloas_at(spec: &BeaconSpec, slot: Slot) -> bool {
    fork_at(spec, slot).is_gloas()
}

pub(crate) fn genesis_request() -> Request {
    Request::get("/eth/v1/beacon/genesis".into())
}

pub(crate) fn spec_request() -> Request {
    Request::get("/eth/v1/config/spec".into())
}

pub(crate) fn read_genesis(reply: &Reply) -> Result<BeaconGenesis, CallError> {
    Ok(read_json::<Data<BeaconGenesis>>(reply)?.data)
}

/// Parses the configuration into strings by key. Of the tables, only the gas limit schedule is kept, as JSON.
pub(crate) fn read_config(reply: &Reply) -> Result<BTreeMap<String, String>, CallError> {
    let Data { data } = read_json::<Data<BTreeMap<String, Value>>>(reply)?;
    let mut config: BTreeMap<String, String> = data
        .into_iter()
        .filter_map(|(key, value)| match value {
            Value::String(text) => Some((key, text)),
            Value::Number(number) => Some((key, number.to_string())),
            table @ Value::Array(_) if key == GasLimitSchedule::KEY => Some((key, table.to_string())),
            Value::Null | Value::Bool(_) | Value::Array(_) | Value::Object(_) => None,
        })
        .collect();
    // Fall back to its successor (consensus-specs, 2025), for nodes that dropped this key.
    if !config.contains_key("SECONDS_PER_SLOT") {
        let millis = config.get("SLOT_DURATION_MS").and_then(|text| text.parse::<u64>().ok());
        if let Some(seconds) = millis.filter(|millis| millis % 1_000 == 0).map(|millis| millis / 1_000) {
            config.insert("SECONDS_PER_SLOT".into(), seconds.to_string());
        }
    }
    Ok(config)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::http::Encoding;
    use bytes::Bytes;
    use test_support::beacon_node::{GENESIS, SPEC};
    use types::{BeaconFork, Epoch, ForkVersion, PresetName};

    fn json(body: impl Into<Bytes>) -> Reply {
        Reply { encoding: Encoding::Json, body: body.into(), ..Reply::default() }
    }

    fn reported(config: &BTreeMap<String, String>) -> Result<ReportedChain, CallError> {
        ReportedChain::new(config, read_genesis(&json(GENESIS)).unwrap())
    }

    #[test]
    fn recorded_genesis_and_configuration_are_read() {
        let reported = reported(&read_config(&json(SPEC)).unwrap()).unwrap();
        let spec = &reported.spec;
        assert_eq!((spec.preset, spec.seconds_per_slot), (PresetName::Minimal, 3));
        assert_eq!(
            spec.genesis.genesis_validators_root.to_string(),
            "0x3e8bd71d9925794b4f5e8623e15094ea6edc0fd206e3551e13dd2d10e08fbaba"
        );
        assert_eq!(spec.fork_at(Epoch(0)), BeaconFork::Fulu);
        assert_eq!(spec.version_at(Epoch(0)), ForkVersion([6, 0, 0, 1]));
        assert_eq!(reported.forks["fulu"].to_string(), "epoch 0 with version 0x06000001");
        assert!(!reported.forks.contains_key("gloas"), "a fork without a date is not scheduled");
    }

    /// Nodes of the next fork answer with arrays of objects (lodestar#10004).
    #[test]
    fn tables_in_the_configuration_do_no_harm() {
        let tables = r#"{"data":{"GAS_LIMIT_SCHEDULE":[{"EPOCH":"7","GAS_LIMIT":"60000000"}],"BLOB_SCHEDULE":[],"NESTED":{"A":[1]},"NOTHING":null,"#;
        let body = SPEC.replacen(r#"{"data":{"#, tables, 1);
        assert_ne!(body, SPEC);
        let spec = reported(&read_config(&json(body)).unwrap()).unwrap().spec;
        assert_eq!((spec.gas_limits.at(Epoch(6)), spec.gas_limits.at(Epoch(7))), (None, Some(60_000_000)));
        let without = reported(&read_config(&json(SPEC)).unwrap()).unwrap().spec;
        assert_eq!(without.gas_limits.at(Epoch(7)), None);
        assert_eq!(spec.forks, without.forks);
    }

    #[test]
    fn slot_length_may_come_from_the_new_key() {
        let body = SPEC.replace(
            "\"SECONDS_PER_SLOT\":\"3\",\"SLOT_DURATION_MS\":\"3000\"",
            "\"SLOT_DURATION_MS\":\"6000\"",
        );
        assert_ne!(body, SPEC);
        assert_eq!(reported(&read_config(&json(body)).unwrap()).unwrap().spec.seconds_per_slot, 6);
    }

    #[test]
    fn an_incomplete_configuration_names_the_key() {
        let mut config = read_config(&json(SPEC)).unwrap();
        config.remove("ELECTRA_FORK_VERSION");
        let error = reported(&config).unwrap_err().to_string();
        assert!(error.contains("ELECTRA_FORK_VERSION"), "{error}");
    }
}
