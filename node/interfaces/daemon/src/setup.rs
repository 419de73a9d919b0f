//! A node's startup inputs: the configuration and the files it names, read and opened once.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use common::Reporter;
use common::files;
use common::networks::{by_name_or_file, from_file};
use crypto::rsa::{OperatorPrivateKey, OperatorPublicKey};
use network::NetworkKey;
use tokio_util::sync::CancellationToken;
use types::rules::whole_millis;
use types::{BeaconFork, NetworkRules, Root, SsvFork};
use url::Url;

use crate::config::{MAX_GRAFFITI, NodeConfig, ProposalsSection, SafetySection};
use crate::errors::usage;
use crate::keys::network_key;
use crate::keys::operator_key;
use crate::trial::Trial;

/// File in the data directory with peers for the next start.
const PEERS_FILE: &str = "peers.txt";

/// Everything `crate::wire` needs.
pub struct Setup {
    /// The checked configuration.
    pub config: NodeConfig,
    /// The network.
    pub rules: Arc<NetworkRules>,
    /// The operator's identity; an observer has none.
    pub public_key: Option<OperatorPublicKey>,
    /// Private key, unless a remote signer has it.
    pub operator_key: Option<Arc<OperatorPrivateKey>>,
    /// The node's libp2p identity.
    pub network_key: NetworkKey,
    /// Cancelled when the node is to stop. That also ends every wait during startup.
    pub stop: CancellationToken,
    /// Set if this is a trial.
    pub(crate) trial: Option<Arc<Trial>>,
}

impl Setup {
    /// Reads the network and opens the keys; makes the network key at the first start.
    ///
    /// # Errors
    /// A file cannot be read, or a password is wrong.
    pub fn open(
        config: NodeConfig,
        stop: CancellationToken,
        out: impl Reporter + Copy,
    ) -> anyhow::Result<Self> {
        let rules = Arc::new(rules(&config)?);
        let operator_key = open_operator_key(&config, out)?.map(Arc::new);
        let public_key =
            operator_key.as_ref().map(|key| key.public_key().clone()).or(stated_public_key(&config)?);
        let network_key = open_network_key(&config.p2p.key_file, out)?;
        warnings(&config, &rules)?.iter().for_each(|warning| tracing::warn!("{warning}"));
        Ok(Self { config, rules, public_key, operator_key, network_key, stop, trial: None })
    }

    /// How to reach the beacon nodes.
    #[must_use]
    pub fn beacon(&self) -> beacon::Settings {
        let watches_relays = watches_relays(&self.config);
        let split_file = Some(self.config.data_dir.join("split.json"));
        beacon::Settings { watches_relays, split_file, ..beacon_settings(&self.config, &self.rules) }
    }

    /// The chain that beacon nodes must be on; `genesis` is from an earlier start.
    #[must_use]
    pub fn expectations(&self, genesis: Option<Root>) -> beacon::Expectations {
        beacon::Expectations::of(&self.rules, genesis)
    }

    /// Safety settings besides slashing protection.
    #[must_use]
    pub const fn safety(&self) -> operator::SafetyConfig {
        let SafetySection { doppelganger, detect_duplicate_instance, registry_max_age_s, .. } =
            self.config.safety;
        let registry_max_age = match registry_max_age_s {
            Some(seconds) => Some(Duration::from_secs(seconds)),
            None => None,
        };
        operator::SafetyConfig { doppelganger, detect_duplicate_instance, registry_max_age }
    }

    /// Block proposal settings.
    #[must_use]
    pub fn proposals(&self) -> operator::ProposalConfig {
        let section = &self.config.proposals;
        let mut graffiti = [0; MAX_GRAFFITI];
        graffiti.iter_mut().zip(section.graffiti.bytes()).for_each(|(place, byte)| *place = byte);
        operator::ProposalConfig {
            graffiti,
            gas_limit: section.gas_limit,
            gloas_gas_limit: section.gloas_gas_limit,
            builder: section.builder,
            builder_boost_factor: section.builder_boost_factor,
            delay_millis: section.delay_ms,
            gloas_delay_millis: section.gloas_delay_ms,
            min_bid: section.min_bid_gwei,
            builders: section.builders.iter().map(|entry| entry.builder.clone()).collect(),
            owners: section.by_owner().into(),
        }
    }

    /// The P2P settings; `fork` is the current fork.
    ///
    /// # Errors
    /// Never with a key that was opened.
    pub fn network(&self, fork: SsvFork) -> anyhow::Result<network::NetworkConfig> {
        let p2p = &self.config.p2p;
        Ok(network::NetworkConfig {
            key: NetworkKey::from_bytes(*self.network_key.to_bytes())?,
            listen: p2p.listen,
            listen_ipv6: p2p.listen_ipv6,
            tcp_port: p2p.tcp_port,
            udp_port: p2p.udp_port,
            external_address: p2p.external_address.clone(),
            external_address_ipv6: p2p.external_address_ipv6.clone(),
            external_tcp_port: p2p.external_tcp_port,
            external_udp_port: p2p.external_udp_port,
            upnp: p2p.upnp.then_some(network::Upnp::LOCAL_NETWORK),
            trusted_peers: p2p.trusted_peers.clone(),
            resolver: network::Resolver::system(),
            bootnodes: p2p.bootnodes.clone(),
            peers_file: Some(self.config.data_dir.join(PEERS_FILE)),
            is_temporary: false,
            max_peers: p2p.max_peers,
            fork,
            version: concat!("capstan/v", env!("CARGO_PKG_VERSION")).into(),
            barred_for: network::BARRED,
            stream_wait: network::STREAM_WAIT,
        })
    }

    /// Network settings for the duplicate instance search. `None` if that is off or there is no bootnode: a
    /// node that is only dialled is reached under its own peer id alone. Trusted peers do not help: searches
    /// meet only through discovery, so a committee that starts all at once would search forever.
    #[must_use]
    pub fn stranger(&self, network: &network::NetworkConfig) -> Option<network::NetworkConfig> {
        let knows_somebody = !self.config.p2p.bootnodes.is_empty() || !self.rules.bootnodes.is_empty();
        (self.config.safety.detect_duplicate_instance && knows_somebody)
            .then(|| network.under_another_name(network.fork))
    }
}

/// The rules of the configured network.
///
/// # Errors
/// The network is unknown, or its file cannot be used.
pub fn rules(config: &NodeConfig) -> anyhow::Result<NetworkRules> {
    Ok(match (&config.network.file, &config.network.name) {
        (Some(file), _) => from_file(file),
        (None, name) => by_name_or_file(name.as_deref().unwrap_or_default()),
    }?)
}

/// Warnings about settings that are risky on this network.
///
/// # Errors
/// As [`check_registry_max_age`].
pub(crate) fn warnings(config: &NodeConfig, rules: &NetworkRules) -> anyhow::Result<Vec<String>> {
    let age = check_registry_max_age(config.safety.registry_max_age_s, rules)?;
    Ok(age.into_iter().chain(delay_warnings(&config.proposals, rules)).collect())
}

/// Warns of each delay that does not fit into its own side of Gloas.
#[must_use]
pub fn delay_warnings(proposals: &ProposalsSection, rules: &NetworkRules) -> Vec<String> {
    let before = delay_warning("proposals.delay_ms", proposals.delay_ms, BeaconFork::Fulu, rules);
    let after = delay_warning("proposals.gloas_delay_ms", proposals.gloas_delay_ms, BeaconFork::Gloas, rules);
    before.into_iter().chain(after).collect()
}

fn delay_warning(key: &str, delay: u64, fork: BeaconFork, rules: &NetworkRules) -> Option<String> {
    let safe = whole_millis(rules.times().safe_block_delay(fork));
    let longest = whole_millis(rules.times().max_block_delay(fork));
    let cut =
        if delay > longest { format!(", and is cut to {longest} on this network") } else { String::new() };
    (delay > safe).then(|| {
        format!(
            "{key} leaves no time for a second consensus round{cut}: lower it to {safe}, unless the extra MEV is worth the risk of a missed block (MEV.md#timing)"
        )
    })
}

/// Checks `safety.registry_max_age_s` against the network. Returns a warning if the value is dangerous.
///
/// # Errors
/// The registry would always be too old.
pub fn check_registry_max_age(limit: Option<u64>, rules: &NetworkRules) -> anyhow::Result<Option<String>> {
    let Some(limit) = limit else { return Ok(None) };
    let seconds = |slots: u64| slots.saturating_mul(rules.slot_millis()).div_ceil(1_000);
    // The newest synced block, the next one in progress, and one empty slot.
    let least = seconds(rules.follow_distance.saturating_add(3));
    if limit < least {
        return Err(usage(format!(
            "safety.registry_max_age_s is {limit}, which is too low: on this network the last synced block can be {least} s old, so nothing would be signed"
        )));
    }
    let epoch = seconds(rules.slots_per_epoch());
    Ok((limit > epoch).then(|| {
        format!(
            "safety.registry_max_age_s is {limit}, more than the {epoch} s that a moved validator's new operators wait: if a validator \
             moves while this node's registry is stalled, both committees sign for it and it can be slashed"
        )
    }))
}

/// The configured beacon nodes on this network.
#[must_use]
pub fn beacon_settings(config: &NodeConfig, rules: &NetworkRules) -> beacon::Settings {
    let settings =
        beacon::Settings::new(config.beacon.urls.clone(), Duration::from_millis(rules.slot_millis()));
    beacon::Settings { agreement: usize::from(config.beacon.agreement), ..settings }
}

/// Whether a running node asks for the state of relays. An observer, and so a trial, sends no registration,
/// not even an empty one.
pub(crate) fn watches_relays(config: &NodeConfig) -> bool {
    config.proposals.builder && !config.observer.selection().is_observer()
}

/// The configured execution clients.
pub fn execution_urls(config: &NodeConfig) -> anyhow::Result<Vec<Url>> {
    // The text is not repeated, as it may hold a password.
    let parse = |(position, text): (usize, &String)| {
        Url::parse(text)
            .map_err(|error| usage(format!("execution.urls[{position}] is not a valid URL: {error}")))
    };
    config.execution.urls.iter().enumerate().map(parse).collect()
}

/// The text that binds a data directory to its node: the operator's public key as registered, or `observer`.
#[must_use]
pub fn key_text(key: Option<&OperatorPublicKey>) -> String {
    key.map_or_else(|| "observer".to_owned(), OperatorPublicKey::to_base64)
}

/// Opens the operator key, if the node has one; asks for the password when the file is encrypted and no
/// password file is configured.
///
/// # Errors
/// The file cannot be read or opened.
pub(crate) fn open_operator_key(
    config: &NodeConfig,
    out: impl Reporter + Copy,
) -> anyhow::Result<Option<OperatorPrivateKey>> {
    let Some(path) = &config.operator.key_file else { return Ok(None) };
    let setting = "operator.password_file or --operator-password-file";
    operator_key::open_or_ask(path, config.operator.password_file.as_deref(), setting, out).map(Some)
}

/// Parses `operator.public_key`, set if a signer has the private key.
pub(crate) fn stated_public_key(config: &NodeConfig) -> anyhow::Result<Option<OperatorPublicKey>> {
    let unreadable = |error| {
        usage(format!(
            "operator.public_key: {error}; copy the public key that `capstan operator key show` prints"
        ))
    };
    config.operator.public_key.as_deref().map(|text| text.parse().map_err(unreadable)).transpose()
}

/// The operator's public key, wherever its secret is; an observer has none.
pub fn operator_public_key(
    config: &NodeConfig,
    out: impl Reporter + Copy,
) -> anyhow::Result<Option<OperatorPublicKey>> {
    Ok(open_operator_key(config, out)?.map(|key| key.public_key().clone()).or(stated_public_key(config)?))
}

fn open_network_key(path: &Path, out: impl Reporter + Copy) -> anyhow::Result<NetworkKey> {
    if common::credentials::holds(path) {
        return network_key::read(path, out);
    }
    if path.symlink_metadata().is_ok() {
        network_key::close_to_others(path);
        return network_key::read(path, out);
    }
    // It is often in the data directory, not yet created.
    let key = files::create_folder(&files::folder_of(path))
        .map_err(anyhow::Error::from)
        .and_then(|()| network_key::create(path))
        .map_err(|error| {
            error.context(format!("cannot create the network key; {}", network_key::ELSEWHERE))
        })?;
    tracing::info!(file = %path.display(), "network key created");
    Ok(key)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_registry_age_that_is_never_reached_is_refused_and_a_dangerous_one_is_told() {
        let rules = NetworkRules::builtin("mainnet").unwrap();
        let check = |limit| check_registry_max_age(limit, &rules);
        for safe in [None, Some(132), Some(384)] {
            assert_eq!(check(safe).unwrap(), None, "{safe:?}");
        }
        let refused = check(Some(131)).unwrap_err().to_string();
        assert!(refused.contains("can be 132 s old"), "{refused}");
        let warning = check(Some(385)).unwrap().unwrap();
        assert!(warning.contains("more than the 384 s") && warning.contains("slashed"), "{warning}");
    }
}
