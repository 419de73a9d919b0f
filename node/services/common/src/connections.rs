//! Serves HTTP connections within [`Limits`], for all of the program's HTTP servers.
//!
//! **Bound**: a connection beyond the limit evicts one that is not being answered, so idle and unfinished
//! connections lock nobody out. A request's head may have [`MAX_HEAD`] bytes. Handlers must limit the bodies
//! that they read.

mod places;
mod stall;

use std::convert::Infallible;
use std::net::SocketAddr;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;

use axum::body::{Body, Bytes, HttpBody};
use axum::extract::Request;
use axum::http::header;
use axum::response::Response;
use hyper::body::{Frame, Incoming, SizeHint};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use rustls::ServerConfig;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;
use tokio_util::sync::CancellationToken;
use tracing::{debug, warn};

use self::places::Places;
pub use self::places::{Answering, Place, network_of};
use self::stall::StallLimit;

/// Max bytes of request line and headers; fits a few hundred validator keys.
pub const MAX_HEAD: usize = 64 * 1024;
/// How long a stopping server waits for responses in progress, and to flush finished ones.
const STOP_GRACE: Duration = Duration::from_secs(3);
const FLUSH_GRACE: Duration = Duration::from_millis(100);
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// Limits on connection count and connection lifetime.
#[derive(Debug, Clone, Copy)]
pub struct Limits {
    /// Max open connections per [network](network_of).
    pub per_address: usize,
    /// Max connections.
    pub total: usize,
    /// Timeout for receiving a request's whole head, and for a client that has stopped reading a response.
    pub idle: Duration,
    /// Age after which a connection is closed once its response is sent.
    pub lifetime: Duration,
    /// Time limit for the last response, except event streams.
    pub closing: Duration,
}

/// One accepted connection.
#[derive(Debug)]
pub struct Connection {
    /// The client.
    pub from: SocketAddr,
    place: Place,
    limits: Limits,
    stop: CancellationToken,
}

/// Runs a `session` per connection until `stop` completes, then briefly waits for unfinished responses.
pub async fn accept<F: Future<Output = ()> + Send + 'static>(
    listener: TcpListener,
    limits: Limits,
    stop: impl Future<Output = ()>,
    session: impl Fn(TcpStream, Connection) -> F,
) {
    let (mut places, mut stop, stopping) = (Places::new(limits), pin!(stop), CancellationToken::new());
    loop {
        let accepted = tokio::select! {
            () = &mut stop => break,
            accepted = listener.accept() => accepted,
        };
        match accepted {
            Ok((stream, from)) => {
                let stop = stopping.clone();
                places.admit(from.ip(), |place| session(stream, Connection { from, place, limits, stop }));
                // Or a burst could evict a connection before its request is read.
                tokio::task::yield_now().await;
            }
            Err(error) => {
                // Usually too many open files; that passes.
                warn!("cannot accept a connection: {error}");
                sleep(ACCEPT_PAUSE).await;
            }
        }
    }
    drop(listener);
    stopping.cancel();
    if timeout(STOP_GRACE, places.wait_until_empty()).await.is_err() {
        debug!("closing open connections: the server is stopping");
    }
}

impl Connection {
    /// Runs the server side of a TLS handshake; `None` if it fails or takes longer than `limit`. Meanwhile
    /// the connection counts as idle and can be evicted.
    pub async fn handshake(
        &self,
        tls: Arc<ServerConfig>,
        stream: TcpStream,
        limit: Duration,
    ) -> Option<TlsStream<TcpStream>> {
        // Otherwise the first response waits for the client's ACK of the session tickets.
        let _slower = stream.set_nodelay(true);
        let (from, handshake) = (self.from, Box::pin(TlsAcceptor::from(tls).accept(stream)));
        let ended = self.stop.run_until_cancelled(timeout(limit, handshake)).await?;
        let ended = ended.inspect_err(|_| debug!(%from, "TLS handshake timed out")).ok()?;
        ended.inspect_err(|error| debug!(%from, "TLS handshake failed: {error}")).ok()
    }

    /// Serves HTTP on `stream`. `answer` marks the [`Place`] as busy while it handles a request. Errors are
    /// only logged.
    pub async fn serve<F: Future<Output = Response>>(
        self,
        stream: impl AsyncRead + AsyncWrite + Unpin,
        answer: impl Fn(Request, Place) -> F,
    ) {
        let Self { from, place, limits, stop } = self;
        let is_stream = Arc::new(AtomicBool::new(false));
        let service = service_fn(|request: Request<Incoming>| {
            let (answer, is_stream) = (answer(request.map(Body::new), place.clone()), Arc::clone(&is_stream));
            async move {
                let answer = answer.await;
                let kind = answer.headers().get(header::CONTENT_TYPE);
                is_stream.store(kind.is_some_and(|kind| kind == "text/event-stream"), Ordering::Relaxed);
                Ok::<_, Infallible>(answer)
            }
        });
        let connection = http1::Builder::new()
            .timer(TokioTimer::new())
            .header_read_timeout(limits.idle)
            .max_buf_size(MAX_HEAD)
            .serve_connection(TokioIo::new(StallLimit::new(stream, limits.idle)), service);
        let mut connection = pin!(connection);
        let served = tokio::select! {
            served = &mut connection => Some(served),
            _ = timeout(limits.lifetime, stop.cancelled()) => {
                connection.as_mut().graceful_shutdown();
                let too_late = async {
                    sleep(limits.closing).await;
                    if is_stream.load(Ordering::Relaxed) && place.is_answering() {
                        std::future::pending::<()>().await;
                    }
                };
                let stopped = async {
                    stop.cancelled().await;
                    sleep(if place.is_answering() { STOP_GRACE } else { FLUSH_GRACE }).await;
                };
                tokio::select! {
                    served = &mut connection => Some(served),
                    () = too_late => None,
                    () = stopped => None,
                }
            }
        };
        match served {
            Some(Ok(())) => {}
            Some(Err(error)) => debug!(%from, "connection ended: {error}"),
            None => debug!(%from, "connection ended: time limit reached"),
        }
    }
}

/// Keeps `held` alive until the response body is fully sent or dropped.
pub fn holding(answer: Response, held: impl Send + Unpin + 'static) -> Response {
    answer.map(|body| Body::new(Holding { body, _held: held }))
}

struct Holding<T> {
    body: Body,
    _held: T,
}

impl<T: Unpin> HttpBody for Holding<T> {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        Pin::new(&mut self.body).poll_frame(context)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

#[cfg(test)]
mod tests;
