//! The event log in a running node: its settings, and the thread that feeds it and delivers from it.

mod finality;
pub mod subscribers;
mod watcher;

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use api::{SharedToken, Token};
use common::files;
use duty::FailureReason;
use events::delivery::{Deliveries, Subscriber};
use events::sources::{DutyEvents, ReadinessEvents};
use events::{EventLog, Retention};
use journal::DutyLog;
use registry::Registry;
use store::JournalDb;
use tokio::task::spawn_blocking;
use tokio_util::sync::CancellationToken;
use types::NetworkRules;
use zeroize::Zeroizing;

use crate::config::NodeConfig;
use crate::errors::usage;
use crate::node::RunningNode;

const MIN_TOKEN: usize = 16;
/// How long delivery goes on after the node announces that it stops.
const LAST_DELIVERY: Duration = Duration::from_secs(1);

/// The event settings, with the files that they name read.
pub struct EventSettings {
    retention: Retention,
    subscribers: Vec<Subscriber>,
    pub(crate) token: Option<Token>,
}

impl EventSettings {
    /// Reads the files that the configuration names.
    pub fn read(config: &NodeConfig) -> anyhow::Result<Self> {
        let section = &config.events;
        Ok(Self {
            retention: Retention {
                age: Duration::from_secs(section.keep_days.saturating_mul(24 * 3600)),
                bytes: section.keep_mb.saturating_mul(1024 * 1024),
            },
            subscribers: section
                .subscribers_file
                .as_deref()
                .map(subscribers::read)
                .transpose()?
                .unwrap_or_default(),
            token: config.api.token_file.as_deref().map(token).transpose()?.map(|text| Token::new(&text)),
        })
    }

    /// For `run --check`.
    pub fn summary(&self) -> String {
        let token = if self.token.is_some() { "set" } else { "none" };
        format!("subscribers: {}, API token: {token}", self.subscribers.len())
    }

    /// Serves these subscribers in place of the running ones, and returns their number.
    pub(crate) async fn replace_subscribers(self, node: &RunningNode) -> anyhow::Result<usize> {
        let (deliveries, count) = (node.events.clone(), self.subscribers.len());
        spawn_blocking(move || deliveries.replace(self.subscribers)).await??;
        Ok(count)
    }

    /// Opens the log, and puts the token in force. Open streams end when `stop` is cancelled.
    pub async fn open(
        self,
        journal: &Arc<JournalDb>,
        rules: &NetworkRules,
        token: &SharedToken,
        stop: &CancellationToken,
    ) -> anyhow::Result<api::Events> {
        let log = EventLog::open(Arc::clone(journal), rules, self.retention)?;
        let deliveries = log.blocking(|log| Deliveries::open(log.clone(), self.subscribers)).await;
        token.replace(self.token);
        Ok(api::Events::new(
            deliveries.context("cannot set up event subscribers")?,
            token.clone(),
            stop.clone(),
        ))
    }
}

pub(crate) fn secret(path: &Path) -> anyhow::Result<Zeroizing<String>> {
    let file =
        files::read_secret(path).map_err(|error| usage(format!("{:#}", anyhow::Error::from(error))))?;
    file.check_mode(path, files::Secret::Password)?.inspect(|warning| tracing::warn!("{warning}"));
    Ok(Zeroizing::new(file.text.trim().to_owned()))
}

/// The warning for a secret that others can read. A pipe is not looked at, since it can be read only once.
pub(crate) fn mode_warning(path: &Path) -> Option<String> {
    let file = path.is_file().then(|| files::read_secret(path))?.ok()?;
    file.check_mode(path, files::Secret::Password).ok()?
}

/// The bearer token in a file.
pub fn token(path: &Path) -> anyhow::Result<Zeroizing<String>> {
    let text = secret(path)?;
    if text.len() < MIN_TOKEN || !text.bytes().all(|byte| byte.is_ascii_graphic()) {
        let file = path.display();
        return Err(usage(format!(
            "the token in {file} must be one word of at least {MIN_TOKEN} ASCII characters: generate one with `openssl rand -hex 32`"
        )));
    }
    Ok(text)
}

/// Returns a duty log whose commits also write the duties' events.
pub(crate) fn duty_log(node: &RunningNode, registry: &Registry) -> DutyLog {
    let harmless = node.fingerprint.is_none().then_some(FailureReason::NodeStopped);
    let events = DutyEvents { log: node.events.log().clone(), sets: registry.sets(), harmless };
    node.log.clone().committed_by(Arc::new(events))
}

/// Watches and delivers until `stop`, in a runtime of its own: name lookups, TLS and retries never queue with
/// duties.
pub async fn run(node: Arc<RunningNode>, stop: CancellationToken) -> anyhow::Result<()> {
    let thread = spawn_blocking(move || {
        let runtime =
            tokio::runtime::Builder::new_current_thread().enable_all().thread_name("events").build()?;
        let deliveries = node.events.clone();
        runtime.spawn(async move { deliveries.run().await });
        runtime.block_on(async {
            let readiness = ReadinessEvents::default();
            Box::pin(stop.run_until_cancelled(watcher::run(&node, &readiness))).await;
            let _too_slow = tokio::time::timeout(LAST_DELIVERY, report_shutdown(&node, &readiness)).await;
        });
        // A name lookup may hang.
        runtime.shutdown_timeout(LAST_DELIVERY);
        Ok(())
    });
    thread.await?
}

/// Reports the shutdown, and waits until healthy subscribers have received it.
async fn report_shutdown(node: &RunningNode, readiness: &ReadinessEvents) {
    let is_due =
        || node.events.status().subscribers.iter().any(|one| one.backlog > 0 && one.problem.is_none());
    if watcher::report_readiness(node, readiness).await.is_ok() {
        while is_due() {
            tokio::time::sleep(LAST_DELIVERY / 50).await;
        }
    }
}
