//! The way of a request from its connection to its route.
//!
//! `/livez` is answered on the thread of the connections. All others wait for a turn, and are worked on elsewhere.
//!
//! **Bound**: [`TURNS`] requests and [`BODY_TURNS`] with a body are answered at a time. Together they are fewer than the connections, and one that waits
//! for its turn gives way to a new connection: there is always room for `/livez`.

use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::{Body, HttpBody};
use axum::extract::Request;
use axum::http::StatusCode;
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

/// Twice the readers that may follow events.
pub(super) const TURNS: usize = 128;
/// Turns of their own: a body takes memory, and one that never comes must not keep other requests waiting.
pub(super) const BODY_TURNS: usize = 16;
/// How long a body may take. The routes bound its size.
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
        let (turns, body_turns) = (Arc::new(Semaphore::new(TURNS)), Arc::new(Semaphore::new(BODY_TURNS)));
        Self { routes, access, work, turns, body_turns }
    }

    pub(super) async fn answer(self: Arc<Self>, request: Request, place: Place, from: IpAddr) -> Response {
        let route = |request| self.try_answer(request, place).map(IntoResponse::into_response);
        self.access.guard(request, from, route).await
    }

    async fn try_answer(&self, request: Request, place: Place) -> Result<Response, Refusal> {
        let patience = starting::patience(request.uri().path());
        let routes = match self.routes.get() {
            Some(routes) => Ok(routes),
            None => timeout(patience, self.routes.wait()).await,
        };
        let Ok(routes) = routes else { return Ok(starting::answer(request.uri().path())) };
        if request.uri().path() == "/livez" {
            return Ok(routes.call(request).await.into_response());
        }
        // Anybody may ask a probe, which reads no body.
        let is_probe = is_probe(request.uri().path());
        let mut request = if is_probe { request.map(|_| Body::empty()) } else { request };
        let has_body = !request.body().is_end_stream();
        let stopping = || Refusal::new(StatusCode::SERVICE_UNAVAILABLE, "the node is stopping");
        let turns = Arc::clone(if has_body { &self.body_turns } else { &self.turns });
        let mut turn = turns.acquire_owned().await.map_err(|_| stopping())?;
        let answering = place.answering();
        if has_body {
            let (body, length) = received(std::mem::take(request.body_mut())).await;
            *request.body_mut() = body;
            // A small body takes no more memory than a head. Readers of events stay for long, and have their own bound.
            if length <= MAX_HEAD || request.uri().path().starts_with("/v1/events") {
                turn = Arc::clone(&self.turns).acquire_owned().await.map_err(|_| stopping())?;
            }
        }
        let work = routes.call(request);
        match AbortOnDropHandle::new(self.work.spawn(work)).await {
            Ok(answer) => Ok(holding(answer.into_response(), (turn, answering))),
            Err(error) if error.is_cancelled() => Err(stopping()),
            Err(_) => Err(Refusal::internal("the request failed: see the node's log")),
        }
    }
}

/// Waits for a body, and gives it back with its length. One that is too long or broken stays so, for its route to refuse.
async fn received(body: Body) -> (Body, usize) {
    let (mut pieces, mut bytes, mut failure) = (in_time(body).into_data_stream(), Vec::new(), None);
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

/// The body, which fails if it has not ended after [`BODY_TIMEOUT`].
fn in_time(body: Body) -> Body {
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
            in_time(Body::from_stream(stream::iter(0..seconds).then(|_| async {
                tokio::time::sleep(Duration::from_secs(1)).await;
                Ok::<_, Infallible>("x")
            })))
        };
        assert_eq!(to_bytes(body(29), 100).await.unwrap().len(), 29);
        assert!(to_bytes(body(31), 100).await.unwrap_err().to_string().contains("timed out"));
    }
}
