//! The addresses of the clients, and the network that they are on.

use std::time::Duration;

use anyhow::{Result, anyhow};
use api_client::ErrorCode;
use beacon::{BeaconNodes, Expectations, Settings};
use common::{SafeUrl, networks};
use daemon::config::{Flag, Layers, NodeConfig, load_partial};
use daemon::setup::execution_urls;
use registry::{Probe, ProbeError};
use tokio::time::timeout;
use types::NetworkRules;

use super::InitArgs;
use crate::commands::CLIENT_TIMEOUT;
use crate::exit::{coded, usage};
use crate::output::Output;

/// Slot time for request timeouts until the network is known.
const DEFAULT_SLOT_TIME: Duration = Duration::from_secs(12);

/// Clients that answer, all on one network.
pub(super) struct Clients {
    /// Only the URLs are set.
    pub config: NodeConfig,
    pub rules: NetworkRules,
}

/// Parses URLs as `capstan run` does.
pub(super) fn parse_urls(beacon: &[String], execution: &[String], history: &[String]) -> Result<NodeConfig> {
    let flags = [("beacon.urls", beacon), ("execution.urls", execution), ("execution.history_urls", history)];
    let flags = flags.map(|(key, values)| Flag { key, values: values.to_vec() }).into();
    Ok(load_partial(&Layers { flags, ..Layers::default() })?.config)
}

impl Clients {
    pub(super) async fn find(args: &InitArgs, out: Output) -> Result<Self> {
        let given = |urls: &[String], what: &str, usual: &str| -> Result<Vec<String>> {
            match urls.is_empty() && out.is_for_a_person() {
                true => Ok(vec![out.ask(&format!("URL of the {what}"), usual)?]),
                false => Ok(urls.to_vec()),
            }
        };
        let beacon = given(&args.beacon_url, "beacon node", "http://127.0.0.1:5052")?;
        let execution = given(&args.execution_url, "execution client", "http://127.0.0.1:8545")?;
        let config = parse_urls(&beacon, &execution, &args.history_url)?;
        if config.beacon.urls.is_empty() || config.execution.urls.is_empty() {
            return Err(usage("URLs of the clients needed: pass --beacon-url and --execution-url"));
        }
        let named = args.network.as_deref().map(networks::by_name_or_file).transpose()?;

        let (urls, mut chains) = (execution_urls(&config)?, Vec::new());
        for url in &urls {
            let name = format!("execution client {}", SafeUrl::from(url.clone()));
            let id = Box::pin(Probe::chain_id(url, CLIENT_TIMEOUT)).await.map_err(|why| {
                anyhow!(coded(ErrorCode::ExecutionClientUnavailable, format!("{name} does not respond ({why}): give its JSON-RPC port, usually 8545, and not that of the engine API")))
            })?;
            chains.push((name, id));
        }
        for url in &config.beacon.urls {
            chains.extend(beacon_chain(url).await?);
        }
        chains.extend(named.iter().map(|rules| ("--network".to_owned(), rules.chain_id)));
        let rules = common_network(&chains, named)?;
        for url in &urls {
            match Box::pin(Probe::connect(url, &rules, CLIENT_TIMEOUT)).await {
                Ok(_) => {}
                Err(ProbeError::Unfit(error)) => return Err(usage(error.to_string())),
                Err(error @ ProbeError::Failed(_)) => return Err(error.into()),
            }
        }
        for url in &config.execution.history_urls {
            let tested = Box::pin(Probe::history(&url.parse()?, &rules, CLIENT_TIMEOUT)).await;
            tested.map_err(|error| {
                anyhow!(coded(
                    ErrorCode::ExecutionClientUnavailable,
                    format!("history client {error}: give another --history-url")
                ))
            })?;
        }
        Ok(Self { config, rules })
    }
}

/// Returns a beacon node's name and chain id, if it reports one.
async fn beacon_chain(url: &str) -> Result<Option<(String, u64)>> {
    let nodes =
        BeaconNodes::start(&Settings::new(vec![url.to_owned()], DEFAULT_SLOT_TIME), Expectations::default())?;
    let chain = timeout(CLIENT_TIMEOUT, nodes.chain()).await;
    let name = format!("beacon node {}", SafeUrl::from(url.parse::<url::Url>()?));
    let Ok(chain) = chain else {
        let why = nodes.status().nodes.pop().and_then(|node| node.not_ready_because).unwrap_or_default();
        return Err(anyhow!(coded(
            ErrorCode::BeaconNodeUnavailable,
            format!(
                "{name} does not respond ({why}): give the port of its REST API, usually 5052, or 3500 for Prysm"
            )
        )));
    };
    Ok(chain?.deposit_chain_id.map(|id| (name, id)))
}

/// The network that all (source, chain id) pairs share.
fn common_network(chains: &[(String, u64)], named: Option<NetworkRules>) -> Result<NetworkRules> {
    let built_in = |id: u64| {
        NetworkRules::builtin_names().flat_map(NetworkRules::builtin).find(|rules| rules.chain_id == id)
    };
    let told = |(who, id): &(String, u64)| match built_in(*id) {
        Some(rules) => format!("{who} is on {}", rules.name),
        None => format!("{who} is on chain {id}"),
    };
    let first = chains.first().ok_or_else(|| usage("no client names its network"))?;
    if let Some(other) = chains.iter().find(|(_, id)| *id != first.1) {
        return Err(usage(format!(
            "two networks: {}, but {}. Give clients of one network",
            told(first),
            told(other)
        )));
    }
    named.or_else(|| built_in(first.1)).ok_or_else(|| {
        let offered = NetworkRules::offered_names();
        usage(format!(
            "unknown network: {}. Give clients of {offered}, or a network file with --network",
            told(first)
        ))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_network_is_found_by_its_chain_id() {
        let on = |ids: [u64; 2]| common_network(&[("a".to_owned(), ids[0]), ("b".to_owned(), ids[1])], None);
        assert_eq!(on([560_048; 2]).unwrap().name, "hoodi");
        assert!(on([560_048, 1]).unwrap_err().to_string().contains("a is on hoodi, but b is on mainnet"));
        assert!(on([100; 2]).unwrap_err().to_string().starts_with("unknown network: a is on chain 100"));
    }
}
