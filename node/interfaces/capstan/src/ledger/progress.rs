//! Progress of work that is quick on most nodes, and takes long on a large one.

use std::time::{Duration, Instant};

use crate::output::{Output, Progress};

const QUIET: Duration = Duration::from_secs(2);

/// A [`Progress`] that shows nothing during its first seconds.
pub(crate) struct LateProgress {
    out: Output,
    what: &'static str,
    total: u64,
    began: Instant,
    shown: Option<Progress>,
}

impl LateProgress {
    pub(crate) fn new(out: Output, what: &'static str, total: u64) -> Self {
        Self { out, what, total, began: Instant::now(), shown: None }
    }

    pub(crate) fn reach(&mut self, done: u64) {
        if self.began.elapsed() >= QUIET {
            self.shown.get_or_insert_with(|| self.out.progress(self.what, self.total)).reach(done);
        }
    }
}
