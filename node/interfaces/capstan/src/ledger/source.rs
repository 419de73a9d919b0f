//! Reads duty records from a running node's API, or from a stopped node's journal.

use std::path::{Path, PathBuf};

use api::DutiesQuery;
use api_client::ErrorCode;
use api_client::{Client, Method, RequestBuilder};
use clap::Args;
use daemon::config::NodeConfig;
use daemon::databases::note_migration;
use journal::{DutyLog, DutyRecord, LogError, Selection};
use serde::de::DeserializeOwned;
use store::{DatabaseFile, JournalDb, StoreError};
use types::Slot;

use super::endpoint::{Endpoint, is_about_access, parse_url, read_token_file};
use crate::commands::node_args::{default_config, locate, none_with};
use crate::exit::{coded, decide_as, usage};
use crate::output::Output;

/// Max response bytes; far above the largest page of duty records.
const MAX_ANSWER: usize = 1 << 30;
/// Duty records in one page of a range: about 5 MB.
const RECORDS_AT_ONCE: usize = 5_000;
/// Most validators that a request names; the node takes 64 KiB of request line and headers.
pub(crate) const MAX_NAMED: usize = 500;

/// Which node.
#[derive(Debug, Clone, Default, Args)]
pub struct PlaceArgs {
    /// Configuration of the node [default: the file that `init` wrote]
    #[arg(long, value_name = "FILE", help_heading = "Node selection", hide_default_value = true)]
    #[arg(default_value = default_config(), default_value_ifs = none_with(["api_url", "data_dir"]))]
    pub config: Option<PathBuf>,
    /// API URL of a running node [default: http://127.0.0.1:16000]
    #[arg(long, value_name = "URL", help_heading = "Node selection", conflicts_with = "data_dir")]
    pub api_url: Option<String>,
    /// File with the node's API token [default: api.token_file of --config]
    #[arg(long, value_name = "FILE", help_heading = "Node selection")]
    pub token_file: Option<PathBuf>,
    /// Data directory of a stopped node; only `duty`, `duties`, `events` and `rewards` can read it
    #[arg(long, value_name = "DIR", help_heading = "Node selection")]
    pub data_dir: Option<PathBuf>,
}

impl PlaceArgs {
    /// The node's API and its data directory, as far as they are known.
    pub(crate) fn resolve(&self) -> anyhow::Result<(Option<Source>, Option<PathBuf>)> {
        let config = self.config.as_deref().map(locate).transpose()?;
        let endpoint = match (&self.api_url, &config) {
            (Some(url), _) => Endpoint::Url(parse_url(url)?),
            _ if self.data_dir.is_some() => return Ok((None, self.data_dir.clone())),
            (None, Some(config)) => Endpoint::configured(&config.api)?,
            (None, None) => Endpoint::unnamed()?,
        };
        let token = self.token_file.as_deref().map(read_token_file).transpose()?;
        let client = endpoint.client(token.as_deref().map(String::as_str), MAX_ANSWER)?;
        Ok((Some(Source::Node { client }), config.map(|config| config.data_dir)))
    }

    /// Advice for when the node does not respond; never suggests a flag already given.
    fn advice_on_silence(&self) -> String {
        match (&self.api_url, &self.config) {
            (Some(_), _) => "no node responds at this URL: start it, or check the URL".to_owned(),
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

/// The source of duty records.
pub enum Source {
    /// A running node.
    Node {
        /// API client.
        client: Client,
    },
    /// The journal of a stopped node.
    Journal {
        /// The journal.
        log: DutyLog,
        /// Directory.
        folder: PathBuf,
    },
}

impl Source {
    /// Finds the node.
    ///
    /// # Errors
    /// No node responds and there is no journal, or an unresponsive node has locked it.
    pub async fn open(place: &PlaceArgs, out: Output) -> anyhow::Result<Self> {
        let told = place.api_url.is_some();
        match place.resolve()? {
            (Some(node), Some(dir)) if !told => match node.status().await {
                Ok(_) => Ok(node),
                Err(error) if is_about_access(&error) && JournalDb::is_in_use(&dir) => Err(error),
                Err(error) => {
                    out.note(format_args!("{error:#}; reading the journal in {}", dir.display()));
                    Self::journal(&dir, out)
                }
            },
            (Some(node), _) => match node.status().await {
                Ok(_) => Ok(node),
                Err(error) if is_about_access(&error) => Err(error),
                Err(error) => Err(error.context(
                    "pass --api-url or --config for a running node, or --data-dir for a stopped node",
                )),
            },
            (None, Some(dir)) => Self::journal(&dir, out),
            (None, None) => Err(usage("no node specified: pass --config, --api-url or --data-dir")),
        }
    }

    /// Connects to a running node, with no journal fallback.
    ///
    /// # Errors
    /// No node answers.
    pub(crate) async fn answering(place: &PlaceArgs) -> anyhow::Result<Self> {
        let (node, dir) = place.resolve()?;
        let node = match node {
            Some(node) => match node.status().await {
                Ok(_) => Ok(node),
                Err(error) if is_about_access(&error) => return Err(error),
                Err(error) => Err(error.context(place.advice_on_silence())),
            },
            None if place.config.is_some() => {
                Err(usage("this is only available from a running node: leave out --data-dir"))
            }
            None => Err(usage("this is only available from a running node: pass --api-url or --config")),
        };
        match dir.filter(|_| node.is_err() && place.api_url.is_none()) {
            Some(dir) if JournalDb::is_in_use(&dir) => Err(in_use_error(&dir)),
            _ => node,
        }
    }

    /// The node's API, without checking that it responds.
    pub(crate) fn running(place: &PlaceArgs) -> anyhow::Result<Self> {
        place
            .resolve()?
            .0
            .ok_or_else(|| usage("this command needs a running node: pass --api-url or --config"))
    }

    /// As [`Self::running`], for a configuration that is loaded already.
    pub(crate) fn configured(config: &NodeConfig) -> anyhow::Result<Self> {
        Ok(Self::Node { client: Endpoint::configured(&config.api)?.client(None, MAX_ANSWER)? })
    }

    fn journal(dir: &Path, out: Output) -> anyhow::Result<Self> {
        let shown = dir.display();
        match DutyLog::open_existing(dir) {
            Ok(log) => {
                note_migration(log.was_migrated(), DatabaseFile::Journal, dir, out);
                Ok(Self::Journal { log, folder: dir.to_owned() })
            }
            Err(LogError::Store(error @ StoreError::Missing { .. })) => {
                Err(usage(format!("no duty journal in {shown}: {error}")))
            }
            Err(LogError::Store(StoreError::InUse { .. })) => Err(in_use_error(dir)),
            Err(error) => Err(error.into()),
        }
    }

    /// Name for messages.
    #[must_use]
    pub fn name(&self) -> String {
        match self {
            Self::Node { client } => format!("the node at {}", client.url),
            Self::Journal { folder: dir, .. } => format!("the journal in {}", dir.display()),
        }
    }

    /// Returns the newest slot that may have records; `None` if nothing was ever recorded.
    ///
    /// # Errors
    /// The node does not answer, or the journal cannot be read.
    pub async fn newest(&self) -> anyhow::Result<Option<Slot>> {
        match self {
            Self::Node { .. } => Ok(Some(Slot(self.status().await?.slot))),
            Self::Journal { log, .. } => Ok(log.newest()?),
        }
    }

    /// The selected records of one slot.
    ///
    /// # Errors
    /// The node does not answer, or the journal cannot be read.
    pub async fn of_slot(&self, slot: Slot, selection: &Selection) -> anyhow::Result<Vec<DutyRecord>> {
        match self {
            Self::Node { .. } => Ok(self.page(&duties_query(slot, slot, selection), selection).await?.duties),
            Self::Journal { log, .. } => Ok(log.select(slot, selection)?),
        }
    }

    /// Passes the selected records of these slots, both ends included, to `take`: a page at a time, in the
    /// order of slots, and with the slot that has been reached.
    ///
    /// # Errors
    /// The node does not answer, or the journal cannot be read.
    pub async fn visit(
        &self,
        (from, to): (Slot, Slot),
        selection: &Selection,
        mut take: impl FnMut(Vec<DutyRecord>, Slot),
    ) -> anyhow::Result<()> {
        if let Self::Journal { log, .. } = self {
            for slot in (from.get()..=to.get()).map(Slot) {
                take(log.select(slot, selection)?, slot);
            }
            return Ok(());
        }
        for first in (from.get()..=to.get()).step_by(usize::try_from(api::MAX_SLOTS)?).map(Slot) {
            let last = first.saturating_add(api::MAX_SLOTS - 1).min(to);
            let mut query =
                DutiesQuery { limit: Some(RECORDS_AT_ONCE), ..duties_query(first, last, selection) };
            loop {
                let api::Duties { duties, next, .. } = self.page(&query, selection).await?;
                take(duties, if next.is_some() { first } else { last });
                if next.is_none() {
                    break;
                }
                anyhow::ensure!(
                    next != query.after,
                    coded(ErrorCode::UnexpectedAnswer, "the node repeats a page of duties: check --api-url")
                );
                query.after = next;
            }
        }
        Ok(())
    }

    async fn page(&self, query: &DutiesQuery, selection: &Selection) -> anyhow::Result<api::Duties> {
        let mut page: api::Duties =
            self.send(Method::GET, "/v1/duties", |request| request.query(query)).await?;
        // The query cannot state every selection.
        page.duties.retain(|record| selection.admits(record));
        Ok(page)
    }

    /// The validators that fit these parameters of `/v1/validators`.
    ///
    /// # Errors
    /// The node does not answer, or does not run.
    pub async fn validators(&self, query: &[(&str, Option<String>)]) -> anyhow::Result<api::Validators> {
        self.send(Method::GET, "/v1/validators", |request| request.query(query)).await
    }

    /// Fetches a running node's status.
    ///
    /// # Errors
    /// It does not answer, or this is a journal.
    pub async fn status(&self) -> anyhow::Result<api::Status> {
        self.ask("/v1/status").await
    }

    /// Sends a GET to the node.
    pub(crate) async fn ask<T: DeserializeOwned>(&self, path: &str) -> anyhow::Result<T> {
        self.send(Method::GET, path, |request| request).await
    }

    /// As [`Self::ask`] with any method; `complete` extends the request.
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

/// A request for at least the selected records of these slots.
fn duties_query(from: Slot, to: Slot, selection: &Selection) -> DutiesQuery {
    let indices = selection.indices.iter().map(ToString::to_string);
    let names: Vec<_> = indices.chain(selection.keys.iter().map(ToString::to_string)).collect();
    let role = selection.roles.first().filter(|_| selection.roles.len() == 1);
    DutiesQuery {
        from_slot: Some(from.get()),
        to_slot: Some(to.get()),
        validators: (1..=MAX_NAMED).contains(&names.len()).then(|| names.join(",")),
        role: role.map(|role| role.name().to_owned()),
        ..DutiesQuery::default()
    }
}

fn in_use_error(dir: &Path) -> anyhow::Error {
    decide_as(
        ErrorCode::NodeRunning,
        format!(
            "a node is running on {}: query its API (--api-url, or the api settings in --config), or stop the node",
            dir.display()
        ),
    )
}
