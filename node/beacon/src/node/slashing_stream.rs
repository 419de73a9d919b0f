//! The stream of a node's slashings. It has a connection of its own, so that a node which refuses these topics, or sends megabytes under them,
//! loses no head. Nothing that happens here counts against the node: no duty depends on it.

use crate::http::call::Call;
use crate::http::error::{CallError, NodeName};
use crate::http::event::NodeId;
use crate::http::slashing::{MAX_SLASHING_FRAME, SLASHING_TOPICS, Slashing};
use crate::http::sse::Parser;
use crate::node::Node;
use crate::node::supervise::Supervision;
use std::sync::Arc;
use tokio::sync::{broadcast, mpsc};
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep};

/// Slashings of blocks that wait for the listener; beyond that the oldest is dropped. A block has 18 at most.
pub(crate) const BLOCK_SLASHINGS: usize = 64;
/// Health probes after which a node that has refused the topics is asked again.
const REFUSED_PROBES: u32 = 25;

/// A slashing, on a beacon node's word.
#[derive(Debug, Clone)]
pub struct HeardSlashing {
    /// The node whose event it was; none if it was in a block.
    pub node: Option<(NodeId, NodeName)>,
    /// What is claimed.
    pub slashing: Arc<Slashing>,
}

/// What [`crate::BeaconNodes::slashings`] hears.
#[derive(Debug)]
pub struct Slashings {
    pub(crate) of_events: mpsc::Receiver<HeardSlashing>,
    pub(crate) of_blocks: broadcast::Receiver<Arc<Slashing>>,
}

impl Slashings {
    /// The next one; `None` when the beacon nodes are given up. Cancelling it loses nothing.
    pub async fn next(&mut self) -> Option<HeardSlashing> {
        loop {
            tokio::select! {
                heard = self.of_events.recv() => return heard,
                found = self.of_blocks.recv() => match found {
                    Ok(slashing) => return Some(HeardSlashing { node: None, slashing }),
                    Err(broadcast::error::RecvError::Lagged(count)) => {
                        tracing::warn!(count, "slashings in blocks dropped: queue full ({BLOCK_SLASHINGS} slashings)");
                    }
                    Err(broadcast::error::RecvError::Closed) => return None,
                },
            }
        }
    }
}

/// Runs for ever. A full queue holds up this node's stream alone, and the nodes take turns at it.
pub(crate) async fn keep_open(node: &Node, supervision: &Supervision, out: &mpsc::Sender<HeardSlashing>) {
    let (budgets, mut was_refused) = (&supervision.budgets, false);
    loop {
        node.until_usable().await;
        // Slashings are too rare for their absence to show a dead connection.
        let Err(ended) = tokio::select! {
            ended = read_stream(node, supervision, out) => ended,
            () = node.went_silent.notified() => continue,
        };
        let is_refused = ended.is_final() || matches!(ended, CallError::Status { status: 500, .. });
        if is_refused && !was_refused {
            tracing::info!(node = %node.name, reason = %ended, "the beacon node refuses slashing events: slashings are seen in its blocks only");
        }
        was_refused = is_refused;
        sleep(if is_refused { budgets.probe.saturating_mul(REFUSED_PROBES) } else { budgets.events_pause })
            .await;
    }
}

async fn read_stream(
    node: &Node,
    supervision: &Supervision,
    out: &mpsc::Sender<HeardSlashing>,
) -> Result<std::convert::Infallible, CallError> {
    let deadline = Instant::now() + supervision.budgets.of(Call::Events).total;
    let path = format!("/eth/v1/events?topics={SLASHING_TOPICS}");
    let mut response = node.http.open_stream(&path, deadline).await?;
    let (mut parser, mut frames) = (Parser::bounded(MAX_SLASHING_FRAME), Vec::new());
    while let Some(chunk) = response.chunk().await.map_err(|error| crate::http::transport(&error))? {
        parser.push(&chunk, 0, &mut frames).map_err(CallError::malformed)?;
        for frame in std::mem::take(&mut frames) {
            match spawn_blocking(move || Slashing::read(&frame)).await.map_err(CallError::malformed)? {
                Ok(Some(slashing)) => {
                    let node = Some((node.id, node.name.clone()));
                    // Whoever drops the receiver ends this task too.
                    let _ = out.send(HeardSlashing { node, slashing: Arc::new(slashing) }).await;
                }
                Ok(None) => {}
                Err(error) => {
                    tracing::warn!(node = %node.name, %error, "unreadable slashing event from the beacon node skipped");
                }
            }
        }
    }
    Err(CallError::Broken("the beacon node closed the stream".into()))
}
