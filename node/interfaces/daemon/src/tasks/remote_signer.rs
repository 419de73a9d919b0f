//! Starts the remote signer of `[signer]`.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result};
use common::text;
use crypto::rsa::OperatorPrivateKey;
use operator::OperatorKey;
use signer::{Client, Endpoint, RemoteSigner, SignerError, Target, Tls, TlsError, Web3Api, Web3Signer};
use tokio::runtime::Handle;
use tokio::task::spawn_blocking;
use tokio_util::sync::CancellationToken;
use types::{ChainRules, NetworkRules};

use crate::config::NodeConfig;
use crate::errors::{decide, usage};
use crate::setup::stated_public_key;

/// Signer check interval; an outage lasts this much longer for the node.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// Reads the CA, certificate and key, each given with the setting that names it.
pub fn tls<T>(files: [(&str, &Path); 3], build: impl Fn(&Tls<'_>) -> Result<T, TlsError>) -> Result<T> {
    let unusable = |(name, path): (&str, &Path), why: &dyn std::fmt::Display| {
        usage(format!("{name} {}: {why}", path.display()))
    };
    let [authorities, certificate, key] =
        files.map(|file| text::read_pem(file.1).map_err(|error| unusable(file, &error)));
    certificate.iter().for_each(|pem| common::tls::expiry::record(files[1].1, pem));
    build(&Tls { authorities: &authorities?, certificate: &certificate?, key: &key? }).map_err(|error| {
        let file = match error {
            TlsError::Authorities => files[0],
            TlsError::Certificate | TlsError::Pair(_) => files[1],
            TlsError::Key => files[2],
        };
        unusable(file, &error)
    })
}

/// The signer of a configuration, with its files read.
pub enum ConfiguredSigner {
    /// A `capstan signer`.
    Capstan(Target),
    /// A web3signer.
    Web3(Web3Api),
}

impl ConfiguredSigner {
    /// `None` if the node signs by itself. Nothing is sent yet.
    pub fn read(config: &NodeConfig, rules: &NetworkRules) -> Result<Option<Self>> {
        let section = &config.signer;
        let timeout = Duration::from_millis(section.timeout_ms);
        let tls = match (&section.ca_file, &section.cert_file, &section.key_file) {
            (Some(authority), Some(certificate), Some(key)) => Some(tls(
                [("signer.ca_file", authority), ("signer.cert_file", certificate), ("signer.key_file", key)],
                |tls| tls.client(),
            )?),
            _ => None,
        };
        if let Some(url) = &section.web3signer_url {
            return Ok(Some(Self::Web3(Web3Api::new(&url.parse()?, tls.as_deref(), timeout)?)));
        }
        let Some(operator) = stated_public_key(config)? else { return Ok(None) };
        let endpoint = match section.address.as_ref().zip(tls) {
            Some((address, tls)) => Endpoint::tls(address, tls),
            None => section.socket.clone().map(Endpoint::Unix),
        };
        let endpoint = endpoint.ok_or_else(|| {
            usage("signer.address must be HOST:PORT without a scheme, such as 10.0.0.5:16100")
        })?;
        Ok(Some(Self::Capstan(Target { endpoint, operator, network: Arc::new(rules.clone()), timeout })))
    }

    /// Probes the signer read-only; returns a description and round-trip time.
    pub async fn probe(self) -> Result<(String, Duration)> {
        let address = self.address();
        let found = match self {
            Self::Capstan(target) => {
                let found = spawn_blocking(move || target.probe()).await?;
                found.map(|(version, time)| (format!("capstan {version} with this operator's key"), time))
            }
            Self::Web3(api) => {
                api.probe().await.map(|(keys, time)| (format!("web3signer with {keys} keys"), time))
            }
        };
        let (what, round_trip) = found.map_err(with_exit_code).context(address.clone())?;
        Ok((format!("{address}: {what}"), round_trip))
    }

    /// Its address, without credentials.
    #[must_use]
    pub fn address(&self) -> String {
        match self {
            Self::Capstan(target) => target.endpoint.to_string(),
            Self::Web3(api) => api.url().to_owned(),
        }
    }

    /// Connects to the signer. If it is down, the node waits for it later, while running; a mismatched signer
    /// is rejected now.
    pub async fn start(
        self,
        key: Option<Arc<OperatorPrivateKey>>,
        chain: Arc<ChainRules>,
    ) -> Result<(Arc<dyn RemoteSigner>, OperatorKey)> {
        let (signer, key): (Arc<dyn RemoteSigner>, _) = match self {
            Self::Capstan(target) => {
                let client = Arc::new(Client::new(target, chain));
                (Arc::clone(&client) as _, OperatorKey::Remote(client))
            }
            Self::Web3(api) => {
                let key = key.context("web3signer needs operator.key_file")?;
                let signer = Web3Signer::new(api, Arc::clone(&key), chain, Handle::current());
                (Arc::new(signer), key.into())
            }
        };
        maintain_once(&signer).await?;
        let status = signer.status();
        if let Some(warning) = status.warning {
            tracing::warn!("{warning}");
        }
        if let Some(error @ SignerError::Mismatch(_)) = status.problem {
            return Err(with_exit_code(error));
        }
        Ok((signer, key))
    }
}

/// Watches the signer and keeps its shares up to date, until `stop`.
pub(crate) async fn maintain(signer: Arc<dyn RemoteSigner>, stop: CancellationToken) -> Result<()> {
    while let Some(has_more) = stop.run_until_cancelled(maintain_once(&signer)).await {
        if !has_more? {
            stop.run_until_cancelled(tokio::time::sleep(CHECK_INTERVAL)).await;
        }
    }
    signer.close();
    Ok(())
}

async fn maintain_once(signer: &Arc<dyn RemoteSigner>) -> Result<bool> {
    let signer = Arc::clone(signer);
    Ok(spawn_blocking(move || signer.maintain()).await?)
}

fn with_exit_code(error: SignerError) -> anyhow::Error {
    if matches!(error, SignerError::Mismatch(_)) { decide(error.to_string()) } else { error.into() }
}
