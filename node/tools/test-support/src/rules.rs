//! Networks, and beacon chains that fit them.

use std::collections::BTreeMap;
use std::sync::Arc;

use types::rules::{BeaconGenesis, BeaconSpec, ChainRules};
use types::{ForkVersion, NetworkRules, Root};

/// The main network.
pub fn mainnet() -> NetworkRules {
    NetworkRules::builtin("mainnet").unwrap()
}

/// A network on a chain with this genesis. The forks from Altair on begin in these epochs, and `more` is added to the configuration.
pub fn chain_rules(
    network: NetworkRules,
    genesis_time: u64,
    root: Root,
    epochs: &[u64],
    more: &[(&str, &str)],
) -> ChainRules {
    let mut config = BTreeMap::from([("PRESET_BASE".to_owned(), network.preset.to_string())]);
    config.insert("SECONDS_PER_SLOT".to_owned(), network.seconds_per_slot.to_string());
    let forks = ["ALTAIR", "BELLATRIX", "CAPELLA", "DENEB", "ELECTRA", "FULU", "GLOAS"];
    for (index, fork) in forks.iter().enumerate().take(epochs.len().max(5)) {
        config.insert(format!("{fork}_FORK_VERSION"), format!("0x0{}000000", index + 1));
        config.extend(epochs.get(index).map(|epoch| (format!("{fork}_FORK_EPOCH"), epoch.to_string())));
    }
    config.extend(more.iter().map(|&(key, value)| (key.to_owned(), value.to_owned())));
    let genesis_fork_version = ForkVersion::default();
    let genesis = BeaconGenesis { genesis_time, genesis_validators_root: root, genesis_fork_version };
    ChainRules::new(Arc::new(network), Arc::new(BeaconSpec::new(&config, genesis).unwrap())).unwrap()
}
