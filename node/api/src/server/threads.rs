//! Threads that belong to one server, so that no request occupies those of the duties.
//!
//! They have the usual priority: they share locks with the duties, and must not be kept waiting while they hold one.

use std::io;
use std::time::Duration;

use tokio::runtime::{Builder, Handle, Runtime};

/// Reads of the journal take turns, and one more thread serves the readers of events.
const BLOCKING_THREADS: usize = 2;
/// How long a stopping server waits for work that blocks.
const LAST_WORK: Duration = Duration::from_millis(500);

/// A runtime with one worker. Unlike a bare one it may be dropped inside another.
pub(super) struct Threads {
    pub handle: Handle,
    runtime: Option<Runtime>,
}

impl Threads {
    pub(super) fn start(name: &str) -> io::Result<Self> {
        let mut builder = Builder::new_multi_thread();
        builder.worker_threads(1).max_blocking_threads(BLOCKING_THREADS).thread_name(name);
        let runtime = builder.enable_all().build()?;
        Ok(Self { handle: runtime.handle().clone(), runtime: Some(runtime) })
    }

    /// Waits a moment for the threads to let go of the node, whose databases are closed by their last user.
    pub(super) async fn stop(mut self) {
        if let Some(runtime) = self.runtime.take() {
            // An error means that the caller's runtime ends.
            let _ = tokio::task::spawn_blocking(move || runtime.shutdown_timeout(LAST_WORK)).await;
        }
    }
}

impl Drop for Threads {
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}
