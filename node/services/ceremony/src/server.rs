//! The HTTPS server of ceremonies: certificates, and limits on the number and lifetime of connections.

use std::future::Future;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use common::connections::{self, Connection, Limits, Place};
use rustls::ServerConfig;
use tokio::net::{TcpListener, TcpStream};

use super::handler::Handler;

/// Connection limits; `idle` also bounds the TLS handshake.
const LIMITS: Limits = Limits {
    per_address: 128,
    total: 256,
    idle: Duration::from_secs(30),
    lifetime: Duration::from_secs(600),
    closing: Duration::from_secs(120),
};

/// How often abandoned ceremonies are removed.
const CLEANUP_INTERVAL: Duration = Duration::from_secs(60);

/// The ceremony server.
pub struct Server {
    listener: TcpListener,
    address: SocketAddr,
    tls: Arc<ServerConfig>,
}

/// Loads the server's certificates and key, which are reloaded when they change.
///
/// # Errors
/// A file is unreadable, or the key does not match.
pub fn tls(certificates: &Path, key: &Path) -> anyhow::Result<Arc<ServerConfig>> {
    Ok(common::tls::server::config(certificates, key, "key ceremonies")?)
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
        Ok(Self { listener, address, tls })
    }

    /// Listen address.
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
                    tracing::error!(
                        "{error:#}: key ceremonies are unavailable until the port is free; the node keeps running"
                    );
                }
            }
            tokio::time::sleep(pause).await;
        }
    }

    /// Serves until `stop` completes; open requests are finished first.
    pub async fn serve(self, handler: Arc<Handler>, stop: impl Future<Output = ()> + Send) {
        let session = |stream, connection| {
            serve_connection(Arc::clone(&self.tls), stream, connection, Arc::clone(&handler))
        };
        let cleanup = async {
            loop {
                handler.forget_old();
                tokio::time::sleep(CLEANUP_INTERVAL).await;
            }
        };
        tokio::select! {
            () = connections::accept(self.listener, LIMITS, stop, session) => {}
            () = cleanup => {}
        }
    }
}

/// Serves one connection. Errors are left for the client to notice.
async fn serve_connection(
    tls: Arc<ServerConfig>,
    stream: TcpStream,
    connection: Connection,
    handler: Arc<Handler>,
) {
    let from = connection.from;
    let Some(stream) = connection.handshake(tls, stream, LIMITS.idle).await else { return };
    let answer = move |request, place: Place| {
        let answer = Arc::clone(&handler).answer(from.ip(), request);
        async move {
            let _answering = place.answering();
            answer.await
        }
    };
    connection.serve(stream, answer).await;
}
