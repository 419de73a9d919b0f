//! Recovers the slashing protection database after a disk failure.

use std::sync::Arc;
use std::time::Duration;

use tokio::task::spawn_blocking;
use tokio::time::sleep;
use vault::HistoryError;

use crate::service::Service;

/// Database check interval.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Recovers the slashing protection database after each failure; returns on a fatal error.
pub(crate) async fn run(service: Arc<Service>) -> HistoryError {
    let mut is_reported = false;
    loop {
        sleep(CHECK_INTERVAL).await;
        if !service.has_failed_history() {
            continue;
        }
        if !std::mem::replace(&mut is_reported, true) {
            let error = service.vault().database_failure();
            tracing::error!(
                error,
                "the slashing protection database is not writable: nothing is signed until the disk works"
            );
        }
        let service = Arc::clone(&service);
        match spawn_blocking(move || service.vault().recover()).await {
            Ok(Ok(())) => {
                tracing::info!("the slashing protection database is writable again");
                is_reported = false;
            }
            Ok(Err(error)) if !error.is_transient() => return error,
            Ok(Err(_)) | Err(_) => {}
        }
    }
}
