//! The HTTPS server of ceremonies: certificates, and limits on the number and lifetime of connections.

use std::convert::Infallible;
use std::future::Future;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use axum::body::Body;
use hyper::Request;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use rustls::ServerConfig;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use tokio_util::task::TaskTracker;

use super::concurrency::ConcurrencyLimit;
use super::handler::Handler;
use crate::exit::usage;
use crate::text;

/// Connections at once, of one address and of all; a further one is closed.
const CONNECTIONS_PER_ADDRESS: usize = 128;
const CONNECTIONS_TOTAL: usize = 256;
/// How long a connection lasts before it must end with its next answer, and how long that may take. Nobody holds one for ever by not reading answers.
const CONNECTION_LIFETIME: Duration = Duration::from_secs(600);
const CLOSE_TIMEOUT: Duration = Duration::from_secs(120);
/// How long a handshake, and the beginning of a request, may take. Connections that are quiet for as long are closed.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);

/// How often abandoned ceremonies are removed.
const CLEANUP_INTERVAL: Duration = Duration::from_secs(60);

/// A server that listens.
pub struct Server {
    listener: TcpListener,
    address: SocketAddr,
    tls: TlsAcceptor,
}

/// Reads certificates and key for a server.
///
/// # Errors
/// A file cannot be read, or they do not belong together.
pub fn tls(certificates: &Path, key: &Path) -> anyhow::Result<Arc<ServerConfig>> {
    let unusable = |path: &Path, why: &dyn std::fmt::Display| {
        usage(format!("{} cannot be used for HTTPS: {why}", path.display()))
    };
    let read = |path| text::read_pem(path).map_err(|error| unusable(path, &error));
    let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(read(certificates)?.as_bytes()).collect();
    let chain = chain.map_err(|error| unusable(certificates, &error))?;
    if chain.is_empty() {
        return Err(unusable(certificates, &"there is no certificate in it"));
    }
    let secret =
        PrivateKeyDer::from_pem_slice(read(key)?.as_bytes()).map_err(|error| unusable(key, &error))?;
    let config = ServerConfig::builder().with_no_client_auth().with_single_cert(chain, secret);
    Ok(Arc::new(config.map_err(|error| unusable(certificates, &error))?))
}

impl Server {
    /// Listens; port 0 takes any free one.
    ///
    /// # Errors
    /// The address cannot be listened on.
    pub async fn bind(address: SocketAddr, tls: Arc<ServerConfig>) -> anyhow::Result<Self> {
        let listener = TcpListener::bind(address).await;
        let listener = listener.with_context(|| format!("cannot listen on {address} for key ceremonies"))?;
        let address = listener.local_addr()?;
        Ok(Self { listener, address, tls: TlsAcceptor::from(tls) })
    }

    /// Where it listens.
    #[must_use]
    pub const fn address(&self) -> SocketAddr {
        self.address
    }

    /// As [`Self::bind`], but waits for an address that is not free.
    pub async fn bind_when_free(address: SocketAddr, tls: Arc<ServerConfig>, pause: Duration) -> Self {
        loop {
            match Self::bind(address, Arc::clone(&tls)).await {
                Ok(server) => return server,
                Err(error) => {
                    tracing::error!("{error:#}: no ceremonies until it is free, and everything else goes on");
                }
            }
            tokio::time::sleep(pause).await;
        }
    }

    /// Answers until `stop` is done; requests under way are answered first.
    pub async fn serve(self, handler: Arc<Handler>, stop: impl Future<Output = ()> + Send) {
        let limit = ConcurrencyLimit::new(CONNECTIONS_PER_ADDRESS, CONNECTIONS_TOTAL);
        let (connections, mut stop) = (TaskTracker::new(), std::pin::pin!(stop));
        let mut cleanup = tokio::time::interval(CLEANUP_INTERVAL);
        loop {
            let accepted = tokio::select! {
                () = &mut stop => break,
                _ = cleanup.tick() => {
                    handler.forget_old();
                    continue;
                }
                accepted = self.listener.accept() => accepted,
            };
            let (stream, from) = match accepted {
                Ok(accepted) => accepted,
                Err(error) => {
                    // Out of files, as a rule: some will be closed.
                    tracing::warn!("cannot accept a connection: {error}");
                    tokio::time::sleep(Duration::from_millis(100)).await;
                    continue;
                }
            };
            let Some(permit) = limit.take(from.ip()) else { continue };
            let (tls, handler) = (self.tls.clone(), Arc::clone(&handler));
            connections.spawn(async move {
                serve_connection(tls, stream, from, handler).await;
                drop(permit);
            });
        }
        connections.close();
        let _ = timeout(Duration::from_secs(3), connections.wait()).await;
    }
}

/// One connection. Whatever goes wrong with it is the other side's to notice.
async fn serve_connection(tls: TlsAcceptor, stream: TcpStream, from: SocketAddr, handler: Arc<Handler>) {
    let stream = match timeout(IDLE_TIMEOUT, tls.accept(stream)).await {
        Ok(Ok(stream)) => stream,
        Ok(Err(error)) => return tracing::debug!(%from, "no handshake: {error}"),
        Err(_) => return tracing::debug!(%from, "no handshake in time"),
    };
    let service = service_fn(move |request: Request<Incoming>| {
        let answer = Arc::clone(&handler).answer(from.ip(), request.map(Body::new));
        async move { Ok::<_, Infallible>(answer.await) }
    });
    let connection = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(IDLE_TIMEOUT)
        .max_buf_size(64 * 1024)
        .serve_connection(TokioIo::new(stream), service);
    let mut connection = std::pin::pin!(connection);
    let mut served = timeout(CONNECTION_LIFETIME, connection.as_mut()).await;
    if served.is_err() {
        connection.as_mut().graceful_shutdown();
        served = timeout(CLOSE_TIMEOUT, connection).await;
    }
    match served {
        Ok(Ok(())) => {}
        Ok(Err(error)) => tracing::debug!(%from, "connection ended: {error}"),
        Err(_) => tracing::debug!(%from, "connection ended: it takes no answers"),
    }
}
