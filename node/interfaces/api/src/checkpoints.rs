//! `GET /v1/checkpoints` and `GET /v1/checkpoint`: the registry at a block, with receipt proofs, for nodes
//! without history.
//!
//! **Bounds**: one listing and [`MAX_DOWNLOADS`] downloads at a time. A permit is then held for
//! [`COOLDOWN_FACTOR`] times the work's duration, so that all clients together get under half a core.
//! Downloads share one rate limit; each holds two chunks in memory.

use std::io::{self, BufWriter, Write};
use std::num::NonZeroU64;
use std::sync::Arc;
use std::time::Duration;

use api_client::ErrorCode;
use api_client::checkpoints::Offers;
use axum::Json;
use axum::body::{Body, Bytes};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use futures::stream;
use parking_lot::Mutex;
use schemars::{JsonSchema, SchemaGenerator};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::runtime::Handle;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use crate::http::answer::{Answer, Refusal, Result};
use crate::http::node::Node;
use crate::http::params::{NoParams, Params};
use crate::view::NodeView;

const MAX_DOWNLOADS: usize = 2;
const COOLDOWN_FACTOR: u32 = 5;
const PIECE_BYTES: usize = 256 * 1024;
/// Max wait for a permit: below our own client's timeout.
const MAX_WAIT: Duration = Duration::from_secs(15);
/// A client slower than this for one chunk is cut off.
const PIECE_TIMEOUT: Duration = Duration::from_secs(5);
const CONTENT_TYPE: &str = "application/octet-stream";

/// Source of the checkpoints to serve. Its methods block.
pub trait Checkpoints: Send + Sync + 'static {
    /// Lists the checkpoints on offer. Only the first call after a new one may be slow.
    ///
    /// # Errors
    /// Why there is none, with advice.
    fn offers(&self) -> Result<Offers, String>;

    /// Writes a checkpoint.
    ///
    /// # Errors
    /// It was pruned, or `to` fails.
    fn write(&self, block: u64, to: &mut dyn Write) -> io::Result<()>;

    /// Writes the available receipt proofs that an operator needs for this block's checkpoint.
    ///
    /// # Errors
    /// The stored proofs cannot be read, or `to` fails.
    fn write_proofs(&self, block: u64, operator: u64, to: &mut dyn Write) -> io::Result<()>;

    /// Total download rate limit.
    fn bytes_per_second(&self) -> NonZeroU64;
}

/// Shared download limits.
pub(crate) struct CheckpointLimits {
    list_turn: Arc<Semaphore>,
    turns: Arc<Semaphore>,
    /// The next chunk's send time.
    next_piece: Mutex<Instant>,
}

impl Default for CheckpointLimits {
    fn default() -> Self {
        let (list_turn, turns) = (Arc::new(Semaphore::new(1)), Arc::new(Semaphore::new(MAX_DOWNLOADS)));
        Self { list_turn, turns, next_piece: Mutex::new(Instant::now()) }
    }
}

impl CheckpointLimits {
    /// Reserves a send time for a chunk.
    fn reserve_send_time(&self, bytes: usize, pace: NonZeroU64) -> Instant {
        let mut next = self.next_piece.lock();
        let place = (*next).max(Instant::now());
        let bytes = u64::try_from(bytes).unwrap_or(u64::MAX);
        *next = place + Duration::from_micros(bytes.saturating_mul(1_000_000) / pace);
        place
    }
}

fn unavailable(why: impl Into<String>) -> Refusal {
    Refusal::unavailable(ErrorCode::CheckpointUnavailable, why)
}

async fn acquire_permit(turns: &Arc<Semaphore>) -> Result<OwnedSemaphorePermit> {
    let turn = timeout(MAX_WAIT, Arc::clone(turns).acquire_owned()).await.ok().and_then(Result::ok);
    turn.ok_or_else(|| Refusal::unavailable(ErrorCode::Busy, "too many checkpoint requests: try again"))
}

fn release_after_cooldown(turn: OwnedSemaphorePermit, work: Duration) {
    Handle::current().spawn(async move {
        sleep(work.saturating_mul(COOLDOWN_FACTOR)).await;
        drop(turn);
    });
}

fn checkpoint_source<V: NodeView>(node: &Node<V>) -> Result<Arc<dyn Checkpoints>> {
    let off = "checkpoint serving is disabled: set checkpoint.serve and restart the node";
    node.view
        .checkpoints()
        .map_err(unavailable)?
        .ok_or_else(|| Refusal::new(StatusCode::NOT_FOUND, ErrorCode::RouteDisabled, off))
}

pub(crate) async fn list<V: NodeView>(node: Node<V>, _: NoParams) -> Result<Json<Offers>> {
    let (checkpoints, turn) = (checkpoint_source(&node)?, acquire_permit(&node.serving.list_turn).await?);
    let offers = spawn_blocking(move || {
        let (began, offers) = (Instant::now(), checkpoints.offers());
        // Only a failure needs a cooldown: a successful result is cached.
        if offers.is_err() {
            release_after_cooldown(turn, began.elapsed());
        }
        offers
    });
    offers.await.map_err(Refusal::internal)?.map(Json).map_err(unavailable)
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct CheckpointQuery {
    /// One of the blocks listed by `/v1/checkpoints`; defaults to the latest.
    block: Option<u64>,
    /// Gives, instead of the registry checkpoint, the receipt proofs of this operator's registrations and of
    /// all fee recipients. `block` may then be any block.
    operator: Option<u64>,
}

impl Params for CheckpointQuery {
    const HINT: &'static str =
        "parameters: block, one of the blocks listed by /v1/checkpoints; operator, an id";
}

pub(crate) struct Download {
    /// `None` for proofs, where a partial download is usable too.
    bytes: Option<u64>,
    body: Body,
}

impl IntoResponse for Download {
    /// Sends the length, so that clients detect a truncated download.
    fn into_response(self) -> Response {
        let length = self.bytes.map(|bytes| [(header::CONTENT_LENGTH, bytes.to_string())]);
        ([(header::CONTENT_TYPE, CONTENT_TYPE)], length, self.body).into_response()
    }
}

impl Answer for Download {
    fn responses(_: &mut SchemaGenerator) -> Vec<(&'static str, Value)> {
        let content = json!({ CONTENT_TYPE: { "schema": { "type": "string", "format": "binary" } } });
        let description = "The registry checkpoint file, or an operator's proofs";
        vec![("200", json!({ "description": description, "content": content }))]
    }
}

pub(crate) async fn download<V: NodeView>(node: Node<V>, query: CheckpointQuery) -> Result<Download> {
    let Json(offers) = list(node.clone(), NoParams {}).await?;
    let absent = || {
        Refusal::new(
            StatusCode::NOT_FOUND,
            ErrorCode::NotFound,
            "checkpoint not found: see /v1/checkpoints for the list",
        )
    };
    let mut offers = offers.checkpoints.into_iter();
    let offer = offers.find(|offer| query.block.is_none_or(|block| block == offer.block));
    let (block, bytes) = match query.operator {
        None => offer.map(|offer| (offer.block, Some(offer.bytes))).ok_or_else(absent)?,
        Some(_) => (query.block.or(offer.map(|offer| offer.block)).ok_or_else(absent)?, None),
    };
    let (checkpoints, turn) = (checkpoint_source(&node)?, acquire_permit(&node.serving.turns).await?);
    let (pace, (pieces, taken)) = (checkpoints.bytes_per_second(), mpsc::channel(1));
    spawn_blocking(move || {
        let (began, mut pieces) = (Instant::now(), ChunkWriter { pieces, waited: Duration::ZERO });
        let mut to = BufWriter::with_capacity(PIECE_BYTES, &mut pieces);
        let written = match query.operator {
            None => checkpoints.write(block, &mut to),
            Some(operator) => checkpoints.write_proofs(block, operator, &mut to),
        };
        // After a failure a checkpoint ends before its length, which breaks the connection.
        let _cut_short = written.and_then(|()| to.flush());
        drop(to.into_parts());
        release_after_cooldown(turn, began.elapsed().saturating_sub(pieces.waited));
    });
    let body = stream::unfold((taken, node.serving), move |(mut taken, serving)| async move {
        let piece: Bytes = taken.recv().await?;
        sleep_until(serving.reserve_send_time(piece.len(), pace)).await;
        Some((Ok::<_, io::Error>(piece), (taken, serving)))
    });
    Ok(Download { bytes, body: Body::from_stream(body) })
}

/// Passes written bytes to the connection.
struct ChunkWriter {
    pieces: mpsc::Sender<Bytes>,
    waited: Duration,
}

impl Write for ChunkWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let (began, piece) = (Instant::now(), bytes.get(..PIECE_BYTES).unwrap_or(bytes));
        // Poll, because a timer would panic in a runtime that is shutting down.
        let mut unsent = Bytes::copy_from_slice(piece);
        let sent = loop {
            match self.pieces.try_send(unsent) {
                Ok(()) => break Ok(piece.len()),
                Err(mpsc::error::TrySendError::Full(back)) if began.elapsed() < PIECE_TIMEOUT => {
                    unsent = back;
                }
                Err(_) => break Err(io::ErrorKind::BrokenPipe.into()),
            }
            std::thread::sleep(Duration::from_millis(2));
        };
        self.waited = self.waited.saturating_add(began.elapsed());
        sent
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use api_client::checkpoints::Offer;
    use api_client::{Status, Validator};
    use axum::body::to_bytes;

    use super::*;
    use crate::view::ViewError;

    const PIECES: usize = 40;

    /// One checkpoint, of block 7. It counts the pieces that it has made.
    #[derive(Default)]
    struct Counting(AtomicUsize);

    impl Checkpoints for Counting {
        fn offers(&self) -> Result<Offers, String> {
            let offer = Offer { block: 7, bytes: (PIECES * PIECE_BYTES) as u64, ..Offer::default() };
            Ok(Offers { checkpoints: vec![offer], ..Offers::default() })
        }

        fn write(&self, _: u64, to: &mut dyn Write) -> io::Result<()> {
            (0..PIECES).try_for_each(|_| {
                self.0.fetch_add(1, Ordering::SeqCst);
                to.write_all(&vec![7; PIECE_BYTES])
            })
        }

        fn write_proofs(&self, block: u64, operator: u64, to: &mut dyn Write) -> io::Result<()> {
            write!(to, "of {operator} up to {block}")
        }

        fn bytes_per_second(&self) -> NonZeroU64 {
            NonZeroU64::MAX
        }
    }

    struct View(Option<Arc<Counting>>);

    impl NodeView for View {
        async fn status(&self) -> Status {
            Status::default()
        }

        fn validators(&self) -> Vec<Validator> {
            Vec::new()
        }

        fn duties(&self, _: types::Slot) -> Result<Vec<journal::DutyRecord>, ViewError> {
            Ok(Vec::new())
        }

        fn checkpoints(&self) -> Result<Option<Arc<dyn Checkpoints>>, String> {
            Ok(self.0.clone().map(|counting| counting as _))
        }
    }

    #[tokio::test]
    async fn only_what_is_offered_is_served() {
        let ask = async |view, block| {
            download(Node::new(Arc::new(View(view))), CheckpointQuery { block, operator: None }).await
        };
        assert!(ask(None, None).await.err().unwrap().to_string().contains("checkpoint.serve"));
        assert!(
            ask(Some(Arc::default()), Some(8))
                .await
                .err()
                .unwrap()
                .to_string()
                .contains("checkpoint not found")
        );
        let Download { bytes, body } = ask(Some(Arc::default()), Some(7)).await.unwrap();
        assert_eq!(Some(to_bytes(body, usize::MAX).await.unwrap().len() as u64), bytes);
    }

    #[tokio::test]
    async fn an_operators_proofs_are_served_for_any_block_and_wait_for_a_turn() {
        let node = Node::new(Arc::new(View(Some(Arc::default()))));
        let ask = |block| download(node.clone(), CheckpointQuery { block, operator: Some(3) });
        for (block, expected) in [(None, "of 3 up to 7"), (Some(5), "of 3 up to 5")] {
            assert_eq!(to_bytes(ask(block).await.unwrap().body, usize::MAX).await.unwrap(), expected);
        }
        let _taken = node.serving.turns.acquire_many(u32::try_from(MAX_DOWNLOADS).unwrap()).await.unwrap();
        tokio::time::pause();
        assert!(ask(None).await.err().unwrap().to_string().contains("too many checkpoint requests"));
    }

    #[tokio::test]
    async fn clients_that_do_not_read_cost_few_pieces_and_lose_their_turns() {
        let counting = Arc::new(Counting::default());
        let node = Node::new(Arc::new(View(Some(Arc::clone(&counting)))));
        let mut unread = Vec::new();
        for _ in 0..MAX_DOWNLOADS {
            unread
                .push(download(node.clone(), CheckpointQuery { block: None, operator: None }).await.unwrap());
        }
        assert_eq!(node.serving.turns.available_permits(), 0);
        assert_eq!(list(node.clone(), NoParams {}).await.unwrap().checkpoints.len(), 1);
        drop(node.serving.turns.acquire_many(u32::try_from(MAX_DOWNLOADS).unwrap()).await.unwrap());
        assert!(counting.0.load(Ordering::SeqCst) <= 3 * MAX_DOWNLOADS);
    }

    #[tokio::test(start_paused = true)]
    async fn downloads_share_one_pace_and_a_turn_rests_after_its_work() {
        let (serving, now, pace) =
            (CheckpointLimits::default(), Instant::now(), NonZeroU64::new(1_000).unwrap());
        let places = [500, 2_000, 1].map(|bytes| (serving.reserve_send_time(bytes, pace) - now).as_millis());
        assert_eq!(places, [0, 500, 2_500]);
        release_after_cooldown(acquire_permit(&serving.list_turn).await.unwrap(), MAX_WAIT / 2);
        assert!(
            acquire_permit(&serving.list_turn).await.is_err()
                && acquire_permit(&serving.list_turn).await.is_err()
        );
        assert!(acquire_permit(&serving.list_turn).await.is_ok());
    }
}
