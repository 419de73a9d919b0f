//! Fetches receipt proofs: one operator's from a node, all that follow the rows from a file.
//!
//! Nothing of them is checked here, and no source needs to be believed for them. One operator's are a few megabytes, but have the bound of a file:
//! anybody can register with it in transactions whose receipts are huge.

use std::path::Path;

use checkpoint::{Head, MAX_BYTES};
use reqwest::StatusCode;
use tokio::time::timeout;

use super::fetch::{PACES, blocking, copy, open};
use super::http::{ASK_TIMEOUT, Failure, Redirects, get, head_at, lasting, receive, route, silent};
use super::{Source, Sources};

/// There is one attempt, so the most patient.
const PACE: u64 = PACES[PACES.len() - 1];
const NONE_IN_FILE: &str = "the checkpoint file has no proofs: use one that a current version has written";

impl Sources {
    /// Stores at `to` the stream of proofs that a source has for this operator and a checkpoint of this block. A file gives those of all
    /// operators. If a download breaks off, what came is kept.
    ///
    /// # Errors
    /// Why it gave none, in words. `to` is then absent.
    pub async fn proofs(&self, source: &Source, block: u64, operator: u64, to: &Path) -> Result<(), String> {
        let _absent = tokio::fs::remove_file(to).await;
        let stored = Box::pin(store(source, block, operator, self.redirects(), to)).await;
        if tokio::fs::metadata(to).await.is_ok_and(|file| file.len() > 0) {
            return Ok(());
        }
        let _absent = tokio::fs::remove_file(to).await;
        Err(stored.map_or_else(Failure::words, |()| "it has no proofs for this operator yet".to_owned()))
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
        |(head, has_proofs): (Head, bool)| has_proofs.then_some(head.length).ok_or(lasting(NONE_IN_FILE));
    match source {
        Source::File(path) => {
            let file = path.clone();
            let first =
                start(blocking(move || Head::read_with_version(open(&file)?).map_err(lasting)).await?)?;
            copy(path, first..first.saturating_add(MAX_BYTES), to).await
        }
        Source::Download(url) => {
            let head = timeout(ASK_TIMEOUT, head_at(url.expose(), redirects)).await;
            let first = start(head.map_err(|_| silent())??)?;
            let answer = get(url.expose(), redirects, first).await?;
            let rows = if answer.status() == StatusCode::PARTIAL_CONTENT { 0 } else { first };
            receive(answer, rows..rows.saturating_add(MAX_BYTES), PACE, to).await
        }
        Source::Node(url) => {
            let mut url = route(url, "checkpoint");
            url.query_pairs_mut()
                .append_pair("block", &block.to_string())
                .append_pair("operator", &operator.to_string());
            let answer = get(&url, redirects, 0).await.map_err(|failure| match failure {
                // It does not know the parameter.
                Failure::Lasting(why) if why.starts_with("HTTP 400") => {
                    lasting("the node serves no proofs: it needs an upgrade")
                }
                other @ (Failure::Passing(_)
                | Failure::Postponed(..)
                | Failure::Lasting(_)
                | Failure::Store(_)) => other,
            })?;
            receive(answer, 0..MAX_BYTES, PACE, to).await
        }
    }
}
