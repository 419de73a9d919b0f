//! Threads that belong to one server, so that no request occupies those of the duties.
//!
//! They have the usual priority: they share locks with the duties, and must not be kept waiting while they
//! hold one.

use std::io;
use std::time::Duration;

use tokio::runtime::{Builder, Handle, Runtime};

/// One thread for journal reads, which take turns, and one for event readers.
const BLOCKING_THREADS: usize = 2;
/// How long shutdown waits for blocking tasks.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_millis(500);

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

    /// Waits briefly for the threads to release the node, whose databases close with their last user.
    pub(super) async fn stop(mut self) {
        if let Some(runtime) = self.runtime.take() {
            // An error means that the caller's runtime ends.
            let _ = tokio::task::spawn_blocking(move || runtime.shutdown_timeout(SHUTDOWN_TIMEOUT)).await;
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
