//! Streams a beacon node's slashing events. A separate connection ensures that no head is lost if the node
//! rejects these topics or sends megabytes. Failures here do not count against the node: no duty depends on
//! them.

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

/// Queue capacity for slashings found in blocks; when full, the oldest is dropped. A block has 18 at most.
pub(crate) const BLOCK_SLASHINGS: usize = 64;
/// Retry delay after a node rejects the topics, in health probe intervals.
const REFUSED_PROBES: u32 = 25;

/// An unverified slashing report.
#[derive(Debug, Clone)]
pub struct HeardSlashing {
    /// The node that sent the event; `None` if from a block.
    pub node: Option<(NodeId, NodeName)>,
    /// The slashing.
    pub slashing: Arc<Slashing>,
}

/// Output of [`crate::BeaconNodes::slashings`].
#[derive(Debug)]
pub struct Slashings {
    pub(crate) of_events: mpsc::Receiver<HeardSlashing>,
    pub(crate) of_blocks: broadcast::Receiver<Arc<Slashing>>,
}

impl Slashings {
    /// Waits for the next slashing; `None` once the beacon nodes are dropped. Cancel-safe.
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

/// Keeps the slashing stream open. A full queue blocks only this stream; the nodes take turns.
pub(crate) async fn keep_open(node: &Node, supervision: &Supervision, out: &mpsc::Sender<HeardSlashing>) {
    let (budgets, mut was_refused) = (&supervision.budgets, false);
    loop {
        node.until_usable().await;
        // Slashings are too rare for their absence to show a dead connection.
        let Err(ended) = tokio::select! {
            ended = read_stream(node, supervision, out) => ended,
            () = node.went_silent.notified() => continue,
            () = node.redialled.notified() => continue,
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
    while let Some(chunk) = response.chunk().await.map_err(|error| crate::http::transport_error(&error))? {
        parser.push(&chunk, 0, &mut frames).map_err(CallError::malformed)?;
        for frame in std::mem::take(&mut frames) {
            match spawn_blocking(move || Slashing::read(&frame)).await.map_err(CallError::malformed)? {
                Ok(Some(slashing)) => {
                    let node = Some((node.id, node.name.clone()));
                    // Dropping the receiver ends this task too.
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
