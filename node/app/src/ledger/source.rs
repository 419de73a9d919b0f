//! Where records come from: a running node tells them over its interface, a stopped one has them in its journal.

use std::path::{Path, PathBuf};

use anyhow::Context;
use api_client::{Client, Method, RequestBuilder};
use clap::Args;
use daemon::config::{Layers, NodeConfig, load};
use daemon::databases::note_migration;
use journal::{DutyLog, DutyRecord, LogError};
use serde::de::DeserializeOwned;
use store::{DatabaseFile, JournalDb, StoreError};
use types::Slot;

use crate::exit::{decide, usage};
use crate::output::Output;

/// Far more than the records of the most slots that one answer has.
const MAX_ANSWER: usize = 1 << 30;
/// Where a node answers when nobody says anything.
const USUAL: &str = "http://127.0.0.1:16000";

/// Which node.
#[derive(Debug, Clone, Default, Args)]
pub struct PlaceArgs {
    /// Configuration of the node, for its API address and data directory
    #[arg(long, value_name = "FILE", help_heading = "Node selection")]
    pub config: Option<PathBuf>,
    /// API URL of a running node [default: http://127.0.0.1:16000]
    #[arg(long, value_name = "URL", help_heading = "Node selection", conflicts_with = "data_dir")]
    pub api_url: Option<String>,
    /// Data directory of a stopped node; only `duty`, `duties`, `events` and `rewards` can read it
    #[arg(long, value_name = "DIR", help_heading = "Node selection")]
    pub data_dir: Option<PathBuf>,
}

impl PlaceArgs {
    /// The address of the node's API and its data folder, as far as they are known.
    pub(crate) fn resolve(&self) -> anyhow::Result<(Option<String>, Option<PathBuf>)> {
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

    /// What to do if the node does not answer. It advises no flag that was given already.
    fn advice_on_silence(&self) -> String {
        match (&self.api_url, &self.config) {
            (Some(_), _) => "no node answers at this URL: start it, or check its address".to_owned(),
            (None, Some(file)) => {
                format!(
                    "the node of {} is not running: start it, or see why it ended in its log",
                    file.display()
                )
            }
            (None, None) => "start the node, or select it with --api-url or --config".to_owned(),
        }
    }
}

/// Where the records come from.
pub enum Source {
    /// A running node.
    Node {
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
            (Some(url), _) => Self::node(&url)
                .await
                .context("pass --api-url or --config for a running node, or --data-dir for a stopped node"),
            (None, Some(folder)) => Self::journal(&folder, out),
            (None, None) => Err(usage("no node specified: pass --config, --api-url or --data-dir")),
        }
    }

    /// Finds the node for a question that no journal answers.
    ///
    /// # Errors
    /// No node answers.
    pub(crate) async fn answering(place: &PlaceArgs) -> anyhow::Result<Self> {
        let (url, folder) = place.resolve()?;
        let node = match url {
            Some(url) => Self::node(&url).await.with_context(|| place.advice_on_silence()),
            None if place.config.is_some() => {
                Err(usage("this is only available from a running node: leave out --data-dir"))
            }
            None => Err(usage("this is only available from a running node: pass --api-url or --config")),
        };
        match folder.filter(|_| node.is_err() && place.api_url.is_none()) {
            Some(folder) if JournalDb::is_in_use(&folder) => Err(in_use(&folder)),
            _ => node,
        }
    }

    /// The node's API, whether it answers at the moment or not.
    pub(crate) fn running(place: &PlaceArgs) -> anyhow::Result<Self> {
        let (url, _) = place.resolve()?;
        Self::at(&url.ok_or_else(|| usage("this command needs a running node: pass --api-url or --config"))?)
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
        let url = api_client::parse_url(url)
            .map_err(|_| usage("--api-url is not a valid URL (http://HOST:PORT)"))?;
        Ok(Self::Node { client: Client::of_own_node(url, MAX_ANSWER)? })
    }

    fn journal(folder: &Path, out: Output) -> anyhow::Result<Self> {
        let shown = folder.display();
        match DutyLog::open_existing(folder) {
            Ok(log) => {
                note_migration(log.was_migrated(), DatabaseFile::Journal, folder, out);
                Ok(Self::Journal { log, folder: folder.to_owned() })
            }
            Err(LogError::Store(error @ StoreError::Missing { .. })) => {
                Err(usage(format!("no duty journal in {shown}: {error}")))
            }
            Err(LogError::Store(StoreError::InUse { .. })) => Err(in_use(folder)),
            Err(error) => Err(error.into()),
        }
    }

    /// What it is called.
    #[must_use]
    pub fn name(&self) -> String {
        match self {
            Self::Node { client } => format!("the node at {}", client.url),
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
        self.send(Method::GET, "/v1/validators", |request| request.query(query)).await
    }

    /// What a running node says of itself.
    ///
    /// # Errors
    /// It does not answer, or this is a journal.
    pub async fn status(&self) -> anyhow::Result<api::Status> {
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
        let Self::Node { client } = self else {
            anyhow::bail!("this request needs a running node: it cannot be answered from the duty journal")
        };
        Ok(client.send(method, path, complete).await?)
    }
}

fn in_use(folder: &Path) -> anyhow::Error {
    decide(format!(
        "a node is running on {}: query its API (--api-url, or the api settings in --config), or stop the node",
        folder.display()
    ))
}

fn local_url(config: &NodeConfig) -> String {
    format!("http://{}", std::net::SocketAddr::new(reachable(config.api.listen), config.api.port))
}

/// Where a node that listens on this address is reached from its own machine.
pub(crate) const fn reachable(listen: std::net::IpAddr) -> std::net::IpAddr {
    use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
    match listen {
        IpAddr::V4(address) if address.is_unspecified() => IpAddr::V4(Ipv4Addr::LOCALHOST),
        IpAddr::V6(address) if address.is_unspecified() => IpAddr::V6(Ipv6Addr::LOCALHOST),
        IpAddr::V4(_) | IpAddr::V6(_) => listen,
    }
}
