//! Log lines: on standard error, as text or JSON, filtered as configured.
//!
//! A separate thread writes them, so that a stalled reader stops no duty.
//!
//! **Bound**: [`QUEUED_LINES`] wait. Further ones are dropped and counted.

mod escaping;
mod repeats;

use std::io::IsTerminal;
use std::sync::LazyLock;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tracing_appender::non_blocking::{ErrorCounter, NonBlockingBuilder, WorkerGuard};
use tracing_subscriber::prelude::*;
use tracing_subscriber::{EnvFilter, Registry, reload};

use self::escaping::{EscapedFields, EscapedLines};
use self::repeats::Repeats;
use crate::config::{LogFormat, LogSection};
use crate::errors::usage;

/// Mutes libraries. Lines that strangers can trigger are counted instead (`dropped` in the status), and the
/// store logs engine failures once. The configured filter may override this. At debug level, the WebSocket
/// client prints its URL with key and login.
const QUIET: &str = "discv5=error,async_nats=off,sled=off,jsonrpsee-client=warn";

/// Some 5 MB.
const QUEUED_LINES: usize = 16_384;

/// The writer's count of dropped lines, and its thread.
static WRITER: std::sync::OnceLock<(ErrorCounter, Mutex<Option<WorkerGuard>>)> = std::sync::OnceLock::new();

static REPEATS: LazyLock<Repeats> = LazyLock::new(Repeats::default);
/// Interval for checking the counts of repeated warnings.
const COUNT_INTERVAL: Duration = Duration::from_secs(5);

/// How many lines were dropped because the log was not read.
pub(crate) fn dropped_lines() -> u64 {
    WRITER.get().map_or(0, |(dropped, _)| dropped.dropped_lines() as u64)
}

/// Ends logging, and waits up to a second for the lines that are not written yet. Call before the process
/// exits.
pub fn finish() {
    REPEATS.log_counts(None);
    drop(WRITER.get().and_then(|(_, thread)| thread.lock().take()));
}

/// Changes the log filter.
pub struct LogFilter(reload::Handle<EnvFilter, Registry>);

impl LogFilter {
    pub(crate) fn set(&self, level: &str) -> anyhow::Result<()> {
        Ok(self.0.reload(filter(level)?)?)
    }
}

/// Crates that `level` does not name still warn, so a mistyped name does not silence the node.
fn filter(level: &str) -> anyhow::Result<EnvFilter> {
    EnvFilter::try_new(format!("warn,{QUIET},{level}"))
        .map_err(|error| usage(format!("log.level is not a valid log filter: {error}")))
}

/// Starts logging for the whole process.
///
/// # Errors
/// The filter cannot be read, or logging was started before.
pub fn start(section: &LogSection) -> anyhow::Result<LogFilter> {
    let (filter, handle) = reload::Layer::new(filter(&section.level)?);
    let filtered = tracing_subscriber::registry().with(filter).with(REPEATS.clone());
    std::thread::Builder::new().name("log counts".to_owned()).spawn(|| {
        loop {
            std::thread::sleep(COUNT_INTERVAL);
            REPEATS.log_counts(Some(Instant::now()));
        }
    })?;
    let (writer, thread) = NonBlockingBuilder::default()
        .buffered_lines_limit(QUEUED_LINES)
        .thread_name("log")
        .finish(EscapedLines(std::io::stderr()));
    WRITER.get_or_init(|| (writer.error_counter(), Mutex::new(Some(thread))));
    // The node outlives its terminal, and reporting a failed write there would panic.
    let lines = tracing_subscriber::fmt::layer().with_writer(writer).log_internal_errors(false);
    let started = match section.format {
        LogFormat::Text => filtered
            .with(lines.fmt_fields(EscapedFields).with_ansi(std::io::stderr().is_terminal()))
            .try_init(),
        LogFormat::Json => filtered.with(lines.json().flatten_event(true)).try_init(),
    };
    started.map(|()| LogFilter(handle)).map_err(|error| anyhow::anyhow!("logging cannot be started: {error}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn debug_level_does_not_print_a_websockets_address() {
        let subscriber = tracing_subscriber::registry().with(filter("debug").unwrap());
        tracing::subscriber::with_default(subscriber, || {
            assert!(tracing::enabled!(target: "execution", tracing::Level::DEBUG));
            assert!(!tracing::enabled!(target: "jsonrpsee-client", tracing::Level::DEBUG));
        });
    }

    #[test]
    fn only_a_level_silences_warnings() {
        for (level, warns) in
            [("capstan=debug", true), ("inf0", true), ("error", false), ("off,api=info", false)]
        {
            let subscriber = tracing_subscriber::registry().with(filter(level).unwrap());
            tracing::subscriber::with_default(subscriber, || {
                assert_eq!(tracing::enabled!(target: "beacon", tracing::Level::WARN), warns, "{level}");
            });
        }
    }
}
