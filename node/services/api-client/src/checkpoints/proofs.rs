//! Fetches receipt proofs: one operator's from a node, or all of them from a checkpoint file.
//!
//! They are not verified here, and need no trusted source. One operator's are a few megabytes, but get a
//! file's size limit: anybody can register with it in transactions with huge receipts.

use std::path::Path;

use checkpoint::{Head, MAX_BYTES};
use reqwest::StatusCode;
use tokio::time::timeout;

use super::fetch::{MIN_SPEEDS, blocking, copy, open};
use super::http::{Failure, QUERY_TIMEOUT, Redirects, get, head_at, permanent, receive, route, timed_out};
use super::{Source, Sources};

/// The lowest speed limit: there is no retry.
const MIN_SPEED: u64 = MIN_SPEEDS[MIN_SPEEDS.len() - 1];
const NONE_IN_FILE: &str = "the checkpoint file has no proofs: use one that a current version has written";

impl Sources {
    /// Saves a source's proofs for this operator and checkpoint block to `to`. A file gives those of all
    /// operators. A partial download is kept.
    ///
    /// # Errors
    /// Why there are none, as text. `to` is then absent.
    pub async fn proofs(&self, source: &Source, block: u64, operator: u64, to: &Path) -> Result<(), String> {
        let _absent = tokio::fs::remove_file(to).await;
        let stored = Box::pin(store(source, block, operator, self.redirects(), to)).await;
        if tokio::fs::metadata(to).await.is_ok_and(|file| file.len() > 0) {
            return Ok(());
        }
        let _absent = tokio::fs::remove_file(to).await;
        Err(stored
            .map_or_else(Failure::into_message, |()| "it has no proofs for this operator yet".to_owned()))
    }
}

async fn store(
    source: &Source,
    block: u64,
    operator: u64,
    redirects: Redirects,
    to: &Path,
) -> Result<(), Failure> {
    let start =
        |(head, has_proofs): (Head, bool)| has_proofs.then_some(head.length).ok_or(permanent(NONE_IN_FILE));
    match source {
        Source::File(path) => {
            let file = path.clone();
            let first =
                start(blocking(move || Head::read_with_version(open(&file)?).map_err(permanent)).await?)?;
            copy(path, first..first.saturating_add(MAX_BYTES), to).await
        }
        Source::Download(url) => {
            let head = timeout(QUERY_TIMEOUT, head_at(url.expose(), redirects)).await;
            let first = start(head.map_err(|_| timed_out())??)?;
            let answer = get(url.expose(), redirects, first).await?;
            let rows = if answer.status() == StatusCode::PARTIAL_CONTENT { 0 } else { first };
            receive(answer, rows..rows.saturating_add(MAX_BYTES), MIN_SPEED, to).await
        }
        Source::Node(url) => {
            let mut url = route(url, "checkpoint");
            url.query_pairs_mut()
                .append_pair("block", &block.to_string())
                .append_pair("operator", &operator.to_string());
            let answer = get(&url, redirects, 0).await?;
            receive(answer, 0..MAX_BYTES, MIN_SPEED, to).await
        }
    }
}
