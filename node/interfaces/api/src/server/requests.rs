//! Passes a request from its connection to its route.
//!
//! `/livez` is served on the connection thread. Other requests wait for a permit and run on the work runtime.
//!
//! **Bound**: [`MAX_REQUESTS`] requests, and [`MAX_BODY_REQUESTS`] with a body, at a time. The sum is below
//! the connection limit, and a waiting request yields to a new connection, so `/livez` always has room.

use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::{Body, HttpBody};
use axum::extract::Request;
use axum::response::{IntoResponse, Response};
use common::connections::{MAX_HEAD, Place, holding};
use futures::{FutureExt, StreamExt, stream};
use hyper::service::Service;
use hyper_util::service::TowerToHyperService;
use tokio::runtime::Handle;
use tokio::sync::{Semaphore, SetOnce};
use tokio::time::{Instant, timeout, timeout_at};
use tokio_util::task::AbortOnDropHandle;

use super::access::Access;
use super::starting;
use crate::http::answer::Refusal;
use crate::http::table::MAX_BODY;
use crate::probes::is_probe;

/// Twice the limit of event stream readers.
pub(super) const MAX_REQUESTS: usize = 128;
/// Separate permits for bodies, which take memory and, if stalled, must not block other requests.
pub(super) const MAX_BODY_REQUESTS: usize = 16;
/// Time limit to read a body. Routes limit its size.
const BODY_TIMEOUT: Duration = Duration::from_secs(30);

pub(super) type Routes = TowerToHyperService<Router>;

pub(super) struct Requests {
    /// Empty while the node starts.
    routes: Arc<SetOnce<Routes>>,
    access: Access,
    work: Handle,
    turns: Arc<Semaphore>,
    body_turns: Arc<Semaphore>,
}

impl Requests {
    pub(super) fn new(routes: Arc<SetOnce<Routes>>, access: Access, work: Handle) -> Self {
        let (turns, body_turns) =
            (Arc::new(Semaphore::new(MAX_REQUESTS)), Arc::new(Semaphore::new(MAX_BODY_REQUESTS)));
        Self { routes, access, work, turns, body_turns }
    }

    pub(super) async fn answer(self: Arc<Self>, request: Request, place: Place, from: IpAddr) -> Response {
        let route = |request| self.try_answer(request, place).map(IntoResponse::into_response);
        self.access.guard(request, from, route).await
    }

    async fn try_answer(&self, request: Request, place: Place) -> Result<Response, Refusal> {
        let max_wait = starting::max_wait(request.uri().path());
        let routes = match self.routes.get() {
            Some(routes) => Ok(routes),
            None => timeout(max_wait, self.routes.wait()).await,
        };
        let Ok(routes) = routes else { return Ok(starting::answer(request.uri().path())) };
        if request.uri().path() == "/livez" {
            return Ok(routes.call(request).await.into_response());
        }
        // Probes need no token, so drop their body.
        let is_probe = is_probe(request.uri().path());
        let mut request = if is_probe { request.map(|_| Body::empty()) } else { request };
        let has_body = !request.body().is_end_stream();
        let turns = Arc::clone(if has_body { &self.body_turns } else { &self.turns });
        let mut turn = turns.acquire_owned().await.map_err(|_| Refusal::stopping())?;
        let answering = place.answering();
        if has_body {
            let (body, length) = read_body(std::mem::take(request.body_mut())).await;
            *request.body_mut() = body;
            // A small body takes no more memory than headers. Event readers are long-lived and have their own
            // limit.
            if length <= MAX_HEAD || request.uri().path().starts_with("/v1/events") {
                turn = Arc::clone(&self.turns).acquire_owned().await.map_err(|_| Refusal::stopping())?;
            }
        }
        let work = routes.call(request);
        match AbortOnDropHandle::new(self.work.spawn(work)).await {
            Ok(answer) => Ok(holding(answer.into_response(), (turn, answering))),
            Err(error) if error.is_cancelled() => Err(Refusal::stopping()),
            Err(_) => Err(Refusal::internal("the request failed: see the node's log")),
        }
    }
}

/// Buffers a body and returns it with its length. An oversized or broken one stays so, for its route to
/// reject.
async fn read_body(body: Body) -> (Body, usize) {
    let (mut pieces, mut bytes, mut failure) = (with_body_timeout(body).into_data_stream(), Vec::new(), None);
    while bytes.len() <= MAX_BODY && failure.is_none() {
        match pieces.next().await {
            Some(Ok(piece)) => bytes.extend_from_slice(&piece),
            Some(Err(error)) => failure = Some(Err(error)),
            None => break,
        }
    }
    let length = bytes.len();
    (Body::from_stream(stream::iter(std::iter::once(Ok(bytes)).chain(failure))), length)
}

/// Wraps a body to fail unless it ends within [`BODY_TIMEOUT`].
fn with_body_timeout(body: Body) -> Body {
    let deadline = Instant::now() + BODY_TIMEOUT;
    Body::from_stream(stream::try_unfold(body.into_data_stream(), move |mut pieces| async move {
        let late = |_| {
            axum::Error::new(io::Error::new(io::ErrorKind::TimedOut, "timed out reading the request body"))
        };
        let piece = timeout_at(deadline, pieces.next()).await.map_err(late)?.transpose()?;
        Ok::<_, axum::Error>(piece.map(|piece| (piece, pieces)))
    }))
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;

    use axum::body::to_bytes;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_body_that_trickles_fails_at_its_deadline() {
        let body = |seconds| {
            with_body_timeout(Body::from_stream(stream::iter(0..seconds).then(|_| async {
                tokio::time::sleep(Duration::from_secs(1)).await;
                Ok::<_, Infallible>("x")
            })))
        };
        assert_eq!(to_bytes(body(29), 100).await.unwrap().len(), 29);
        assert!(to_bytes(body(31), 100).await.unwrap_err().to_string().contains("timed out"));
    }
}
