//! A node's settings and client versions, for a report. A running node builds it, since only it knows its
//! flags and variables.

mod settings;

use std::net::SocketAddr;
use std::time::Duration;

use common::{SafeUrl, Secrets};
use futures::future::join_all;
use registry::Probe;
use serde::{Deserialize, Serialize};
use url::Url;

pub use self::settings::{Setting, is_withheld};
use crate::config::{Loaded, NodeConfig};
use crate::setup::rules;
use crate::tasks::remote_signer::ConfiguredSigner;

/// Cap on a client's timeout.
const MAX_TIMEOUT: Duration = Duration::from_secs(30);

/// A node's settings, and the programs that it works with. It holds no secret.
#[derive(Debug, Serialize, Deserialize)]
pub struct Description {
    /// Capstan's version.
    pub version: String,
    /// Where the API listens.
    pub api: SocketAddr,
    /// Every setting that has a value.
    pub settings: Vec<Setting>,
    /// Beacon nodes, execution clients and the remote signer.
    pub clients: Vec<ClientVersion>,
}

/// One client's version.
#[derive(Debug, Serialize, Deserialize)]
pub struct ClientVersion {
    /// `beacon node`, `execution client`, `history client` or `signer`.
    pub kind: String,
    /// Scheme, host and port; none for the signer, whose version names it.
    pub address: Option<String>,
    /// Its reply.
    pub version: Option<String>,
    /// The error, if any.
    pub problem: Option<String>,
}

impl Description {
    /// Asks every client for its version, all at once and each for at most `timeout`.
    pub async fn of(loaded: &Loaded, timeout: Duration) -> Self {
        let (config, timeout) = (&loaded.config, timeout.min(MAX_TIMEOUT));
        let secrets = &secrets(config);
        let beacon_nodes = parse_urls(&config.beacon.urls).map(|url| async move {
            query_version("beacon node", Some(&url), beacon::version(&url, timeout), timeout, secrets).await
        });
        let current = parse_urls(&config.execution.urls).map(|url| ("execution client", url));
        let old = parse_urls(&config.execution.history_urls).map(|url| ("history client", url));
        let execution = current.chain(old).map(|(kind, url)| async move {
            query_version(kind, Some(&url), Box::pin(Probe::version(&url, timeout)), timeout, secrets).await
        });
        let (beacon_nodes, execution) = (join_all(beacon_nodes), join_all(execution));
        let (beacon_nodes, execution, signer) =
            tokio::join!(beacon_nodes, execution, Box::pin(signer_version(config, timeout, secrets)));
        Self {
            version: env!("CARGO_PKG_VERSION").to_owned(),
            api: SocketAddr::new(config.api.listen, config.api.port),
            settings: settings::of(&loaded.rows),
            clients: beacon_nodes.into_iter().chain(execution).chain(signer).collect(),
        }
    }
}

fn parse_urls(texts: &[String]) -> std::vec::IntoIter<Url> {
    texts.iter().filter_map(|text| text.parse().ok()).collect::<Vec<_>>().into_iter()
}

async fn signer_version(config: &NodeConfig, timeout: Duration, secrets: &Secrets) -> Option<ClientVersion> {
    let section = &config.signer;
    if section.address.is_none() && section.socket.is_none() && section.web3signer_url.is_none() {
        return None;
    }
    let probe = async {
        // The error may quote a setting that the report withholds.
        let signer = rules(config).and_then(|rules| ConfiguredSigner::read(config, &rules)).ok().flatten();
        let signer = signer.ok_or("its settings cannot be used: run `capstan doctor`")?;
        signer.probe().await.map(|(what, _)| what).map_err(|error| format!("{error:#}"))
    };
    Some(query_version("signer", None, probe, timeout, secrets).await)
}

async fn query_version(
    kind: &str,
    url: Option<&Url>,
    question: impl Future<Output = Result<String, String>>,
    timeout: Duration,
    secrets: &Secrets,
) -> ClientVersion {
    let answer = tokio::time::timeout(timeout, question).await;
    let answer = answer.unwrap_or_else(|_| Err(format!("no response within {} ms", timeout.as_millis())));
    ClientVersion {
        kind: kind.to_owned(),
        address: url.map(|url| SafeUrl::from(url.clone()).to_string()),
        version: answer.as_ref().ok().map(|version| secrets.hide(version)),
        problem: answer.err().map(|why| secrets.hide(&why)),
    }
}

/// Collects the secrets in the configured URLs.
#[must_use]
pub fn secrets(config: &NodeConfig) -> Secrets {
    let mut secrets = Secrets::default();
    let lists = [
        &config.beacon.urls,
        &config.execution.urls,
        &config.execution.history_urls,
        &config.standby.etcd_urls,
        &config.traces.urls,
    ];
    let sources = config.checkpoint.sources.iter().filter(|source| source.contains("://"));
    let urls = lists.into_iter().flatten().chain(sources).chain(&config.signer.web3signer_url);
    urls.for_each(|url| secrets.add_url(url));
    config.proposals.all_builders().for_each(|builder| secrets.add_url(&builder.url));
    secrets
}
