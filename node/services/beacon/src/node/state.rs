//! Requests for a beacon node's own state: its version and sync status.

use crate::http::error::CallError;
use crate::http::json::{Data, read_json};
use crate::http::quoted::Quoted;
use crate::http::{Http, Reply, Request};
use crate::node::health::SyncState;
use serde::Deserialize;
use std::time::Duration;
use tokio::time::Instant;
use types::Slot;
use types::text::printable;
use url::Url;

pub(crate) fn version_request() -> Request {
    Request::get("/eth/v1/node/version".into())
}

#[derive(Deserialize)]
struct VersionJson {
    version: String,
}

/// The version that the node reports, at most 100 characters of it.
pub(crate) fn read_version(reply: &Reply) -> Result<String, CallError> {
    let answer: Data<VersionJson> = read_json(reply)?;
    Ok(printable(&answer.data.version, "", 100))
}

/// Fetches only the version of the beacon node at `url`, whichever chain it is on.
///
/// # Errors
/// The reason.
pub async fn version(url: &Url, timeout: Duration) -> Result<String, String> {
    let http = Http::new(url, timeout, timeout).map_err(|error| error.to_string())?;
    let reply = http.send(&version_request(), Instant::now() + timeout).await;
    let version = reply.and_then(|reply| read_version(&reply));
    version.map(|version| http.hide(&version)).map_err(|error| http.hide(&error.to_string()))
}

pub(crate) fn syncing_request() -> Request {
    Request::get("/eth/v1/node/syncing".into())
}

#[derive(Deserialize)]
struct SyncingJson {
    head_slot: Quoted,
    sync_distance: Quoted,
    is_syncing: bool,
    #[serde(default)]
    is_optimistic: bool,
    #[serde(default)]
    el_offline: bool,
}

pub(crate) fn read_syncing(reply: &Reply) -> Result<SyncState, CallError> {
    let Data { data } = read_json::<Data<SyncingJson>>(reply)?;
    Ok(SyncState {
        head_slot: Slot(data.head_slot.0),
        distance: data.sync_distance.0,
        syncing: data.is_syncing,
        optimistic: data.is_optimistic,
        execution_offline: data.el_offline,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::http::Encoding;
    use bytes::Bytes;

    fn json(body: &'static str) -> Reply {
        Reply { encoding: Encoding::Json, body: Bytes::from_static(body.as_bytes()), ..Reply::default() }
    }

    #[test]
    fn recorded_answers_are_read() {
        // Recorded from Lodestar 1.44.0.
        assert_eq!(read_version(&json(test_support::beacon_node::VERSION)).unwrap(), "Lodestar/1.44.0");
        let sync = read_syncing(&json(test_support::beacon_node::SYNCING)).unwrap();
        assert!(sync.is_synced() && !sync.optimistic && !sync.execution_offline);
    }

    #[test]
    fn ssz_where_json_was_asked_for_is_refused() {
        let reply = Reply { encoding: Encoding::Ssz, body: Bytes::new(), ..Reply::default() };
        assert!(matches!(read_version(&reply), Err(CallError::Malformed(_))));
    }
}
