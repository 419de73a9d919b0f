//! A file that mirrors in-memory state. The node works without it, so errors only cause a warning. Writes run
//! off the network task, one at a time.

use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use common::Backoff;
use tokio::task::{JoinSet, spawn_blocking};
use tracing::warn;

/// How long a stopping node waits for the disk.
const LAST_WRITE: Duration = Duration::from_secs(2);

/// Saveable state
pub(crate) trait Content {
    /// A change counter, which is 0 before the first change.
    fn version(&self) -> u64;
    fn text(&self) -> String;
}

/// Reads up to `most` bytes of text; empty if the file is missing.
pub(crate) async fn read(path: &Path, most: u64) -> io::Result<String> {
    let path = path.to_owned();
    let read = move || {
        // Opening a pipe would block forever.
        if !fs::metadata(&path)?.is_file() {
            return Err(io::Error::other("not a regular file"));
        }
        let mut bytes = Vec::new();
        File::open(&path)?.take(most).read_to_end(&mut bytes)?;
        Ok(String::from_utf8_lossy(&bytes).into_owned())
    };
    match spawn_blocking(read).await? {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(String::new()),
        outcome => outcome,
    }
}

/// A file and its pending write.
pub(crate) struct SavedFile {
    path: PathBuf,
    /// Yields the version that it wrote.
    write: JoinSet<io::Result<u64>>,
    written: u64,
    is_failing: bool,
    not_before: Instant,
    pauses: Backoff,
}

impl SavedFile {
    /// `pauses`: between writes.
    pub(crate) fn new(path: PathBuf, pauses: Backoff) -> Self {
        let (write, not_before) = (JoinSet::new(), Instant::now());
        Self { path, write, written: 0, is_failing: false, not_before, pauses }
    }

    /// Begins a write if one is due. Never waits.
    pub(crate) fn save_if_due(&mut self, content: &impl Content, now: Instant) {
        if let Some(Ok(outcome)) = self.write.try_join_next() {
            self.note(outcome);
        }
        if self.write.is_empty() && self.not_before <= now && self.start_write(content) {
            self.not_before = now + self.pauses.failed();
        }
    }

    /// Writes any unsaved changes.
    pub(crate) async fn close(mut self, content: &impl Content) {
        let last = async {
            self.finish().await;
            self.start_write(content);
            self.finish().await;
        };
        if tokio::time::timeout(LAST_WRITE, last).await.is_err() {
            warn!(file = %self.path.display(), "known peers were not saved in time: the disk is slow");
        }
    }

    /// Starts an atomic write, which keeps the old file until it is done; `false` if unchanged.
    fn start_write(&mut self, content: &impl Content) -> bool {
        let version = content.version();
        if version == self.written {
            return false;
        }
        let (path, text) = (self.path.clone(), content.text());
        self.write.spawn_blocking(move || common::files::replace(&path, text.as_bytes()).map(|()| version));
        true
    }

    /// Waits for the write that is under way.
    pub(super) async fn finish(&mut self) {
        if let Some(Ok(outcome)) = self.write.join_next().await {
            self.note(outcome);
        }
    }

    fn note(&mut self, outcome: io::Result<u64>) {
        let was_failing = std::mem::replace(&mut self.is_failing, outcome.is_err());
        match outcome {
            Ok(version) => self.written = version,
            Err(_) if was_failing => {}
            Err(error) => {
                warn!(file = %self.path.display(), %error, "cannot save known peers; check disk space and permissions");
            }
        }
    }
}
