//! Genesis and fork schedule, which a signer learns from its node: it has no beacon node.

use std::collections::BTreeMap;
use std::sync::Arc;

use ssz_derive::{Decode, Encode};
use types::rules::{BeaconGenesis, BeaconSpec};
use types::{ChainRules, ForkVersion, List, NetworkRules, Root, RulesError};

use super::Text;

#[derive(Encode, Decode)]
pub(crate) struct Chain {
    genesis_time: u64,
    genesis_validators_root: Root,
    genesis_fork_version: ForkVersion,
    /// As in `/eth/v1/config/spec`.
    config: List<(Text, Text), 64>,
}

impl Chain {
    pub(crate) fn of(spec: &BeaconSpec) -> Self {
        let BeaconGenesis { genesis_time, genesis_validators_root, genesis_fork_version } = spec.genesis;
        let mut config = vec![
            (Text::new("PRESET_BASE"), Text::new(spec.preset)),
            (Text::new("SECONDS_PER_SLOT"), Text::new(spec.seconds_per_slot)),
        ];
        for row in spec.forks.rows() {
            let fork = row.fork.name().to_ascii_uppercase();
            config.push((Text::new(format_args!("{fork}_FORK_EPOCH")), Text::new(row.epoch.get())));
            config.push((Text::new(format_args!("{fork}_FORK_VERSION")), Text::new(row.version)));
        }
        Self {
            genesis_time,
            genesis_validators_root,
            genesis_fork_version,
            config: List::new(config).unwrap_or_default(),
        }
    }

    pub(crate) fn rules(self, network: &Arc<NetworkRules>) -> Result<ChainRules, RulesError> {
        let Self { genesis_time, genesis_validators_root, genesis_fork_version, config } = self;
        let config: BTreeMap<_, _> = config.iter().map(|(key, value)| (key.read(), value.read())).collect();
        let genesis = BeaconGenesis { genesis_time, genesis_validators_root, genesis_fork_version };
        ChainRules::new(Arc::clone(network), Arc::new(BeaconSpec::new(&config, genesis)?))
    }
}
