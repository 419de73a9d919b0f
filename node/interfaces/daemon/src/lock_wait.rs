//! A starting node waits for a command that has one of its databases open.
//!
//! A health check or nightly backup reads the files of a node that does not answer yet. Without the wait, the
//! node would mistake it for another node, and exit with the code that stops restarts.

use std::path::Path;
use std::time::{Duration, Instant};

use store::StoreError;

use crate::control::client::Control;

const MAX_WAIT: Duration = Duration::from_secs(30);
const PAUSE: Duration = Duration::from_millis(500);

/// Opens a database in `dir` once its lock is free. Blocks; fails at once if another node answers there.
pub(crate) fn when_free<T>(
    dir: &Path,
    open: impl Fn(&Path) -> Result<T, StoreError>,
) -> Result<T, StoreError> {
    let began = Instant::now();
    loop {
        match open(dir) {
            Err(StoreError::InUse { file, .. })
                if began.elapsed() < MAX_WAIT && Control::connect(dir).is_err() =>
            {
                tracing::info!(%file, "waiting for another process to close the database");
                std::thread::sleep(PAUSE);
            }
            opened => return opened,
        }
    }
}
