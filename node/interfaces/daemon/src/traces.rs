//! Each duty that ends becomes an OpenTelemetry trace (`deploy/manual/MONITORING.md`).
//!
//! Traces are made from the journal's records once those are written, on a thread of their own. No duty knows
//! of them.
//!
//! **Bound**: [`QUEUE`] records wait, and [`BATCH`] are being sent. Further ones are dropped and counted.

mod headers;
mod receiver;
mod spans;
#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use common::Backoff;
use journal::{DutyLog, DutyRecord, Outcome};
use tokio::sync::mpsc;
use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

pub use self::headers::parse_headers;
use self::receiver::Failure;
pub use self::receiver::Receivers;
pub(crate) use self::spans::Origin;

/// Eight minutes at 3,000 validators.
const QUEUE: usize = 4_096;
/// Duties in one request: about 1 MB with committees of 13. Receivers take 4 MB.
const BATCH: usize = 256;
const RETRY: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(30));
/// Retries (about ten minutes) before a batch is dropped: some receivers answer 429 to data they will never
/// accept.
const MAX_RETRIES: u32 = 24;
/// Time allowed at shutdown to send remaining traces.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(1);

/// How many traces were dropped: the queue was full, or a receiver refused them.
#[derive(Debug, Clone, Default)]
pub struct Dropped(Arc<AtomicU64>);

impl Dropped {
    /// Since startup.
    #[must_use]
    pub fn count(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }

    fn add(&self, count: usize) {
        self.0.fetch_add(u64::try_from(count).unwrap_or(u64::MAX), Ordering::Relaxed);
    }
}

/// Sends the traces of one node.
pub(crate) struct Exporter {
    receivers: Receivers,
    ended: mpsc::Receiver<DutyRecord>,
    /// The batch being sent. It stays here until a receiver responds, so that a stop does not lose it.
    batch: Vec<DutyRecord>,
    dropped: Dropped,
}

impl Exporter {
    /// Returns an exporter, and `log` set up to send it finished duties.
    pub(crate) fn of(log: DutyLog, receivers: Receivers, dropped: &Dropped) -> (DutyLog, Self) {
        let ((queue, ended), overflow) = (mpsc::channel(QUEUE), dropped.clone());
        let has_warned = AtomicBool::new(false);
        let log = log.telling_ends(Arc::new(move |record: &DutyRecord| {
            if record.outcome == Outcome::NotSelected {
                return;
            }
            // Warn once each time the queue fills.
            has_warned.fetch_and(queue.capacity() < QUEUE, Ordering::Relaxed);
            if let Ok(place) = queue.try_reserve() {
                return place.send(record.clone());
            }
            overflow.add(1);
            if !has_warned.swap(true, Ordering::Relaxed) {
                tracing::warn!(
                    "traces not delivered: queue full (receiver down or too slow); duties are not affected"
                );
            }
        }));
        (log, Self { receivers, ended, batch: Vec::new(), dropped: dropped.clone() })
    }

    /// Exports until `stop`, in a runtime of its own: name lookups, TLS and encoding never queue with duties.
    pub(crate) async fn run(mut self, origin: Origin, stop: CancellationToken) -> anyhow::Result<()> {
        let thread = spawn_blocking(move || {
            let runtime =
                tokio::runtime::Builder::new_current_thread().enable_all().thread_name("traces").build()?;
            runtime.block_on(async {
                Box::pin(stop.run_until_cancelled(self.export(&origin))).await;
                self.ended.close();
                let _too_slow = Box::pin(timeout(SHUTDOWN_TIMEOUT, self.export(&origin))).await;
            });
            // A name lookup may hang.
            runtime.shutdown_background();
            Ok(())
        });
        thread.await?
    }

    /// Ends when the queue is closed and empty.
    async fn export(&mut self, origin: &Origin) {
        let (mut retry, mut is_failing) = (RETRY, false);
        while !self.batch.is_empty() || self.ended.recv_many(&mut self.batch, BATCH).await > 0 {
            let outcome = self.receivers.send(&spans::request(origin, &self.batch)).await;
            match (&outcome, is_failing) {
                (Err(failure), false) => {
                    tracing::warn!(%failure, "traces not delivered: check traces.urls and the receiver; duties are not affected");
                }
                (Ok(()), true) => tracing::info!("trace delivery resumed"),
                (Err(_), true) | (Ok(()), false) => {}
            }
            is_failing = outcome.is_err();
            match outcome {
                Err(Failure::Unavailable(_)) if retry.failures() < MAX_RETRIES => {
                    sleep(retry.failed()).await;
                    continue;
                }
                Err(Failure::Unavailable(_) | Failure::Refused(_)) => self.dropped.add(self.batch.len()),
                Err(Failure::Partly { spans, .. }) => self.dropped.add(spans.min(self.batch.len())),
                Ok(()) => {}
            }
            retry.reset();
            self.batch.clear();
        }
    }
}
