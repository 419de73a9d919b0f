//! Where records come from: a running node tells them over its interface, a stopped one has them in its journal.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context;
use clap::Args;
use journal::{DutyLog, DutyRecord, LogError};
use reqwest::{Client, Method, RequestBuilder, StatusCode, Url};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use store::{DatabaseFile, StoreError};
use types::Slot;

use crate::config::{Layers, NodeConfig, load};
use crate::databases::note_migration;
use crate::exit::{decide, usage};
use crate::output::Output;

/// How long a node may take to answer one question.
const PATIENCE: Duration = Duration::from_secs(10);
/// Where a node answers when nobody says anything.
const USUAL: &str = "http://127.0.0.1:16000";

/// Which node.
#[derive(Debug, Clone, Default, Args)]
pub struct PlaceArgs {
    /// Configuration of the node: its interface is asked, or its journal read if it does not run
    #[arg(long, value_name = "FILE", help_heading = "Which node")]
    pub config: Option<PathBuf>,
    /// Interface of a running node [default: http://127.0.0.1:16000]
    #[arg(long, value_name = "URL", help_heading = "Which node", conflicts_with = "data_dir")]
    pub api_url: Option<String>,
    /// Folder of the databases of a stopped node
    #[arg(long, value_name = "DIR", help_heading = "Which node")]
    pub data_dir: Option<PathBuf>,
}

impl PlaceArgs {
    /// The address of the node's API and its data folder, as far as they are known.
    fn resolve(&self) -> anyhow::Result<(Option<String>, Option<PathBuf>)> {
        let mut folder = self.data_dir.clone();
        let mut url = self.api_url.clone();
        if let Some(file) = &self.config {
            let config = load(&Layers::of_process(Some(file.clone()), Vec::new()))?.config;
            if folder.is_none() {
                url = url.or_else(|| Some(local_url(&config)));
            }
            folder = folder.or(Some(config.data_dir));
        } else if folder.is_none() {
            url = url.or_else(|| Some(USUAL.to_owned()));
        }
        Ok((url, folder))
    }
}

/// A node answered with an error.
#[derive(Debug, thiserror::Error)]
#[error("{node} answers {code}: {why}")]
pub(crate) struct Refused {
    node: String,
    pub code: StatusCode,
    why: String,
}

/// Where the records come from.
pub enum Source {
    /// A running node.
    Node {
        /// Its interface.
        url: Url,
        /// The way to it.
        client: Client,
    },
    /// The journal of a stopped node.
    Journal {
        /// The journal.
        log: DutyLog,
        /// Its folder.
        folder: PathBuf,
    },
}

impl Source {
    /// Finds the node.
    ///
    /// # Errors
    /// No node answers and there is no journal to read, or a node that does not answer holds it.
    pub async fn open(place: &PlaceArgs, out: Output) -> anyhow::Result<Self> {
        let (url, folder) = place.resolve()?;
        let told = place.api_url.is_some();
        match (url, folder) {
            (Some(url), Some(folder)) if !told => match Self::node(&url).await {
                Ok(node) => Ok(node),
                Err(error) => {
                    out.note(format_args!("{error:#}; reading the journal in {}", folder.display()));
                    Self::journal(&folder, out)
                }
            },
            (Some(url), _) => Self::node(&url).await.context(
                "name a running node with --api-url or --config, or the folder of a stopped one with --data-dir",
            ),
            (None, Some(folder)) => Self::journal(&folder, out),
            (None, None) => Err(usage("which node? --config, --api-url or --data-dir says")),
        }
    }

    /// The node's API, whether it answers at the moment or not.
    pub(crate) fn running(place: &PlaceArgs) -> anyhow::Result<Self> {
        let (url, _) = place.resolve()?;
        Self::at(&url.ok_or_else(|| usage("this needs a running node: name it with --api-url or --config"))?)
    }

    /// As [`Self::running`], for a configuration that is loaded already.
    pub(crate) fn configured(config: &NodeConfig) -> anyhow::Result<Self> {
        Self::at(&local_url(config))
    }

    async fn node(url: &str) -> anyhow::Result<Self> {
        let node = Self::at(url)?;
        node.status().await?;
        Ok(node)
    }

    fn at(url: &str) -> anyhow::Result<Self> {
        let parsed = Url::parse(url).ok().filter(|parsed| matches!(parsed.scheme(), "http" | "https"));
        let parsed = parsed.ok_or_else(|| usage("--api-url is not an address (http://HOST:PORT)"))?;
        let client = Client::builder().timeout(PATIENCE).no_proxy().build().context("no HTTP client")?;
        Ok(Self::Node { url: parsed, client })
    }

    fn journal(folder: &Path, out: Output) -> anyhow::Result<Self> {
        let shown = folder.display();
        match DutyLog::open_existing(folder) {
            Ok(log) => {
                note_migration(log.was_migrated(), DatabaseFile::Journal, folder, out);
                Ok(Self::Journal { log, folder: folder.to_owned() })
            }
            Err(LogError::Store(error @ StoreError::Missing { .. })) => {
                Err(usage(format!("there is no duty journal in {shown}: {error}")))
            }
            Err(LogError::Store(StoreError::InUse { .. })) => Err(decide(format!(
                "a node is running on {shown}: ask it (--api-url, or the api settings of --config), or stop it"
            ))),
            Err(error) => Err(error.into()),
        }
    }

    /// What it is called.
    #[must_use]
    pub fn name(&self) -> String {
        match self {
            Self::Node { url, .. } => format!("the node at {}", url.origin().ascii_serialization()),
            Self::Journal { folder, .. } => format!("the journal in {}", folder.display()),
        }
    }

    /// The newest slot that there may be something to tell of; none if nothing was ever recorded.
    ///
    /// # Errors
    /// The node does not answer, or the journal cannot be read.
    pub async fn newest(&self) -> anyhow::Result<Option<Slot>> {
        match self {
            Self::Node { .. } => Ok(Some(Slot(self.status().await?.slot))),
            Self::Journal { log, .. } => Ok(log.newest()?),
        }
    }

    /// Every record of these slots, both ends included, in the order of slots.
    ///
    /// # Errors
    /// The node does not answer, or the journal cannot be read.
    pub async fn records(&self, from: Slot, to: Slot) -> anyhow::Result<Vec<DutyRecord>> {
        let mut records = Vec::new();
        let mut next = from.get();
        while next <= to.get() {
            let last = next.saturating_add(api::MAX_SLOTS.saturating_sub(1)).min(to.get());
            match self {
                Self::Node { .. } => {
                    let path = format!("/v1/duties?from_slot={next}&to_slot={last}");
                    records.extend(self.ask::<api::Duties>(&path).await?.duties);
                }
                Self::Journal { log, .. } => {
                    for slot in next..=last {
                        records.extend(log.of_slot(Slot(slot))?);
                    }
                }
            }
            let Some(following) = last.checked_add(1) else { break };
            next = following;
        }
        Ok(records)
    }

    /// The validators that fit these parameters of `/v1/validators`.
    ///
    /// # Errors
    /// The node does not answer, or does not run.
    pub async fn validators(&self, query: &[(&str, Option<String>)]) -> anyhow::Result<api::Validators> {
        let Self::Node { url, .. } = self else {
            return Err(usage(
                "only a running node knows how its validators stand: start it, or name it with --api-url",
            ));
        };
        let mut path = url.clone();
        path.set_path("/v1/validators");
        let given = query.iter().filter_map(|(name, value)| Some((name, value.as_ref()?)));
        path.query_pairs_mut().extend_pairs(given);
        self.ask(&format!("/v1/validators?{}", path.query().unwrap_or_default())).await
    }

    /// What a running node says of itself.
    ///
    /// # Errors
    /// It does not answer, or this is a journal.
    pub async fn status(&self) -> anyhow::Result<api::Status> {
        if matches!(self, Self::Journal { .. }) {
            return Err(usage("only a running node tells its status: start it, or name it with --api-url"));
        }
        self.ask("/v1/status").await
    }

    /// Any route of a running node.
    pub(crate) async fn ask<T: DeserializeOwned>(&self, path: &str) -> anyhow::Result<T> {
        self.send(Method::GET, path, |request| request).await
    }

    /// The same with any method, and with what `complete` adds to the request.
    pub(crate) async fn send<T: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        complete: impl FnOnce(RequestBuilder) -> RequestBuilder,
    ) -> anyhow::Result<T> {
        let Self::Node { url, client } = self else { anyhow::bail!("a journal answers no questions") };
        // The rest of the address may hold a password.
        let (base, shown) = (url.as_str().trim_end_matches('/'), url.origin().ascii_serialization());
        let answer = complete(client.request(method, format!("{base}{path}"))).send().await;
        let answer = answer
            .map_err(reqwest::Error::without_url)
            .with_context(|| format!("no node answers at {shown}"))?;
        let code = answer.status();
        let text = answer.text().await.with_context(|| format!("the answer of {shown} broke off"))?;
        if !code.is_success() {
            let told = serde_json::from_str::<Told>(&text).map_or(text, |told| told.error);
            return Err(Refused { node: shown, code, why: told }.into());
        }
        serde_json::from_str(&text).with_context(|| {
            format!("{shown} does not answer like a node of this version: is it another program?")
        })
    }
}

#[derive(Deserialize)]
struct Told {
    error: String,
}

fn local_url(config: &NodeConfig) -> String {
    format!("http://{}", std::net::SocketAddr::new(reachable(config.api.listen), config.api.port))
}

/// Where a node that listens on this address is reached from its own machine.
const fn reachable(listen: std::net::IpAddr) -> std::net::IpAddr {
    use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
    match listen {
        IpAddr::V4(address) if address.is_unspecified() => IpAddr::V4(Ipv4Addr::LOCALHOST),
        IpAddr::V6(address) if address.is_unspecified() => IpAddr::V6(Ipv6Addr::LOCALHOST),
        IpAddr::V4(_) | IpAddr::V6(_) => listen,
    }
}
