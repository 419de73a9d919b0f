//! The HTTP server. Each has two small runtimes of its own: one for its connections and `/livez`, and one for
//! all other requests.

mod access;
mod hosts;
mod requests;
mod session;
mod starting;
mod threads;

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use common::connections::{self, Limits};
use rustls::ServerConfig;
use tokio::sync::SetOnce;

use self::access::Access;
pub use self::access::TokenFor;
pub use self::hosts::OwnHosts;
use self::requests::{MAX_BODY_REQUESTS, MAX_REQUESTS, Requests, Routes};
use self::threads::Threads;
use crate::routes;
use crate::token::SharedToken;
use crate::view::NodeView;

const LIMITS: Limits = Limits {
    // Behind a proxy or a tunnel all clients have one address.
    per_address: 256,
    total: 256,
    // Not a usual scrape interval, or a request could race the close.
    idle: Duration::from_secs(40),
    lifetime: Duration::from_secs(600),
    closing: Duration::from_secs(600),
};
const _: () = assert!(MAX_REQUESTS + MAX_BODY_REQUESTS < LIMITS.per_address, "there is room for /livez");

/// Why the server does not run.
#[derive(Debug, thiserror::Error)]
pub enum ServerError {
    /// The port is taken, or the address is not ours.
    #[error("cannot listen on {address}: {source}; change `{section}.listen` or `{section}.port`")]
    Listen {
        /// The address tried.
        address: SocketAddr,
        /// The config section that sets the address.
        section: &'static str,
        /// The OS error.
        source: std::io::Error,
    },
    /// The server ended by itself.
    #[error("the HTTP server failed: {0}")]
    Serve(#[source] std::io::Error),
}

/// A bound HTTP server.
#[derive(Debug)]
pub struct Server {
    listener: tokio::net::TcpListener,
    address: SocketAddr,
    access: Access,
    tls: Option<Arc<ServerConfig>>,
    routes: Arc<SetOnce<Routes>>,
}

/// Attaches the node to a running server.
pub struct Opener {
    routes: Arc<SetOnce<Routes>>,
    is_for_metrics: bool,
}

impl Opener {
    /// Starts serving requests from `view`.
    pub fn open<V: NodeView>(self, view: Arc<V>) {
        let table = if self.is_for_metrics { routes::monitoring() } else { routes::all() };
        // First call wins.
        let _ = self.routes.set(Routes::new(table.into_router(view)));
    }
}

impl Server {
    /// Listens; port 0 takes any free one.
    ///
    /// # Errors
    /// [`ServerError::Listen`].
    pub async fn bind(address: SocketAddr) -> Result<Self, ServerError> {
        Self::listen(address, false).await
    }

    /// Listens, serving only `/metrics`, `/livez` and `/readyz`.
    ///
    /// # Errors
    /// [`ServerError::Listen`].
    pub async fn bind_for_metrics(address: SocketAddr) -> Result<Self, ServerError> {
        Self::listen(address, true).await
    }

    async fn listen(address: SocketAddr, is_for_metrics: bool) -> Result<Self, ServerError> {
        let section = if is_for_metrics { "metrics" } else { "api" };
        let fail = |source| ServerError::Listen { address, section, source };
        let listener = tokio::net::TcpListener::bind(address).await.map_err(fail)?;
        let address = listener.local_addr().map_err(fail)?;
        let access = Access { is_for_metrics, ..Access::default() };
        Ok(Self { listener, address, access, tls: None, routes: Arc::default() })
    }

    /// Answers under these names, besides `localhost` and IP addresses.
    #[must_use]
    pub fn with_hosts(self, hosts: OwnHosts) -> Self {
        Self { access: Access { hosts, ..self.access }, ..self }
    }

    /// Sets the token. Callers that need it and lack it get only the probes, without reasons.
    #[must_use]
    pub fn with_token(self, token: SharedToken, token_for: TokenFor) -> Self {
        Self { access: Access { token, token_for, ..self.access }, ..self }
    }

    /// Serves HTTPS only, if `tls` is given.
    #[must_use]
    pub fn with_tls(self, tls: Option<Arc<ServerConfig>>) -> Self {
        Self { tls, ..self }
    }

    /// Bound address.
    #[must_use]
    pub const fn address(&self) -> SocketAddr {
        self.address
    }

    /// For [`Server::run`].
    #[must_use]
    pub fn opener(&self) -> Opener {
        Opener { routes: Arc::clone(&self.routes), is_for_metrics: self.access.is_for_metrics }
    }

    /// Serves until `stop` completes; open requests then get a moment to finish.
    ///
    /// # Errors
    /// [`ServerError::Serve`].
    pub async fn serve<V: NodeView>(
        self,
        view: Arc<V>,
        stop: impl Future<Output = ()> + Send + 'static,
    ) -> Result<(), ServerError> {
        self.opener().open(view);
        self.run(stop).await
    }

    /// Like [`Server::serve`], during startup: until [`Opener::open`], `/livez` works and other routes say
    /// the node is starting.
    ///
    /// # Errors
    /// [`ServerError::Serve`].
    pub async fn run(self, stop: impl Future<Output = ()> + Send + 'static) -> Result<(), ServerError> {
        let name = if self.access.is_for_metrics { "metrics" } else { "api" };
        let sockets = Threads::start(name).map_err(ServerError::Serve)?;
        let work = Threads::start(&format!("{name}-work")).map_err(ServerError::Serve)?;
        let requests = Arc::new(Requests::new(self.routes, self.access, work.handle.clone()));
        // A socket belongs to the runtime that it was made in.
        let listener = self.listener.into_std().map_err(ServerError::Serve)?;
        let tls = self.tls;
        let served = sockets.handle.spawn(async move {
            let listener = tokio::net::TcpListener::from_std(listener)?;
            let session = move |stream, connection| {
                session::run(stream, connection, tls.clone(), Arc::clone(&requests))
            };
            connections::accept(listener, LIMITS, stop, session).await;
            Ok(())
        });
        let served = served.await.unwrap_or_else(|error| Err(std::io::Error::other(error)));
        tokio::join!(sockets.stop(), work.stop());
        served.map_err(ServerError::Serve)
    }
}
