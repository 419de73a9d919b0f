//! The writes of one term: strictly sequential, and none after the first unconfirmed write.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Mutex;
use tokio_util::sync::CancellationToken;
use vault::group::{Position, ReplicatedRow};

use crate::group::{Group, Head, ROWS_PER_WRITE};

/// Retry delay while etcd elects a leader.
const RETRY_PAUSE: Duration = Duration::from_millis(50);

/// The right to write to the shared history.
pub(crate) struct Term {
    group: Arc<Group>,
    /// Start position.
    pub first: Position,
    last: Mutex<Head>,
    ended: CancellationToken,
    /// Retry timeout for one write.
    write_timeout: Duration,
}

impl Term {
    /// The term that this process began with `head`.
    pub(crate) fn new(group: Arc<Group>, head: Head, write_timeout: Duration) -> Self {
        Self {
            group,
            first: head.position,
            last: Mutex::new(head),
            ended: CancellationToken::new(),
            write_timeout,
        }
    }

    pub(crate) fn end(&self, why: &str) {
        if !self.has_ended() {
            tracing::warn!(term = self.first.term, "this machine is no longer active: {why}");
        }
        self.ended.cancel();
    }

    pub(crate) fn has_ended(&self) -> bool {
        self.ended.is_cancelled()
    }

    /// Writes any number of rows.
    pub(crate) async fn record(&self, rows: Vec<ReplicatedRow>) -> Option<Position> {
        // etcd refuses a transaction that names a key twice.
        let unique: BTreeMap<_, _> = rows.into_iter().map(|row| (row.key.clone(), row)).collect();
        let mut position = None;
        for chunk in unique.into_values().collect::<Vec<_>>().chunks(ROWS_PER_WRITE) {
            position = Some(self.write(chunk, |head| head).await?.position);
        }
        position
    }

    /// Writes rows and a change of the head. Returns the new head once etcd has confirmed it.
    pub(crate) async fn write(
        &self,
        rows: &[ReplicatedRow],
        change: impl FnOnce(Head) -> Head,
    ) -> Option<Head> {
        let mut last = self.last.lock().await;
        if self.has_ended() {
            return None;
        }
        // End the term if this future is dropped: another write with its sequence number could pass for this
        // one.
        let unconfirmed = self.ended.clone().drop_guard();
        let next = change(last.next());
        let mut why = "etcd did not confirm a write in time".to_owned();
        let tries = async {
            loop {
                match self.group.write(&last, &next, rows).await {
                    Ok(is_written) => return is_written,
                    Err(error) => why = error.to_string(),
                }
                tokio::time::sleep(RETRY_PAUSE).await;
            }
        };
        match tokio::time::timeout(self.write_timeout, tries).await {
            Ok(true) => {
                unconfirmed.disarm();
                *last = next;
                return Some(next);
            }
            Ok(false) => self.end("etcd rejected a write with this machine's fencing token"),
            Err(_) => self.end(&why),
        }
        None
    }
}
