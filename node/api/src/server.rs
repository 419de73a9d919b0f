//! The listening socket.

use std::net::SocketAddr;
use std::sync::Arc;

use crate::routes;
use crate::view::NodeView;

/// Why the server does not run.
#[derive(Debug, thiserror::Error)]
pub enum ServerError {
    /// The port is taken, or the address is not ours.
    #[error("cannot listen on {address}: {source}; change `{section}.listen` or `{section}.port`")]
    Listen {
        /// The address tried.
        address: SocketAddr,
        /// The section of the configuration that has it.
        section: &'static str,
        /// The system's answer.
        source: std::io::Error,
    },
    /// The server ended by itself.
    #[error("the HTTP server failed: {0}")]
    Serve(#[source] std::io::Error),
}

/// A server that listens.
#[derive(Debug)]
pub struct Server {
    listener: tokio::net::TcpListener,
    address: SocketAddr,
    is_for_metrics: bool,
}

impl Server {
    /// Listens; port 0 takes any free one.
    ///
    /// # Errors
    /// [`ServerError::Listen`].
    pub async fn bind(address: SocketAddr) -> Result<Self, ServerError> {
        Self::listen(address, false).await
    }

    /// The same for a server of `/metrics`, `/livez` and `/readyz` alone.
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
        Ok(Self { listener, address, is_for_metrics })
    }

    /// Where it listens.
    #[must_use]
    pub const fn address(&self) -> SocketAddr {
        self.address
    }

    /// Answers until `stop` is done; requests under way are answered first.
    ///
    /// # Errors
    /// [`ServerError::Serve`].
    pub async fn serve<V: NodeView>(
        self,
        view: Arc<V>,
        stop: impl Future<Output = ()> + Send + 'static,
    ) -> Result<(), ServerError> {
        let table = if self.is_for_metrics { routes::monitoring() } else { routes::all() };
        axum::serve(self.listener, table.into_router(view))
            .with_graceful_shutdown(stop)
            .await
            .map_err(ServerError::Serve)
    }
}
