//! The connections of `capstan signer`.
//!
//! **Bounds**: [`HANDSHAKES`] connections without a certificate yet, of which the oldest is evicted, so that
//! idle strangers cannot lock a node out; [`CONNECTIONS`] from nodes, beyond which a new one is closed; one
//! thread and one request at a time on each.

use std::collections::VecDeque;
use std::fs::{self, Permissions};
use std::io::{self, BufReader, Read, Write};
use std::net::{Shutdown, SocketAddr};
use std::os::unix::fs::{FileTypeExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use rustls::{ServerConfig, ServerConnection, StreamOwned};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, UnixListener, UnixSocket, UnixStream};
use tokio::sync::Semaphore;
use tokio::task::{JoinSet, spawn_blocking};
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;
use vault::HistoryError;

use crate::service::Service;
use crate::{recovery, wire};

pub(crate) const HANDSHAKES: usize = 128;
const CONNECTIONS: usize = 128;
const HANDSHAKE_TIME: Duration = Duration::from_secs(5);
/// Read and write timeout. A node uses each of its connections every few seconds.
const IDLE_TIME: Duration = Duration::from_secs(30);
/// Shortest time between logs of refusals.
const LOG_INTERVAL: Duration = Duration::from_secs(10);

/// A signer's listener.
pub struct Listener(Socket);

enum Socket {
    Tls(TcpListener, TlsAcceptor),
    Unix(UnixListener, PathBuf),
}

impl Listener {
    /// Listens for mutual TLS; port 0 picks a free port.
    ///
    /// # Errors
    /// The address cannot be bound.
    pub async fn tls(address: SocketAddr, config: Arc<ServerConfig>) -> io::Result<Self> {
        Ok(Self(Socket::Tls(TcpListener::bind(address).await?, config.into())))
    }

    /// Listens on a socket that only its owner and group can use. Replaces a dead process's stale socket.
    ///
    /// # Errors
    /// The path is taken or cannot be written.
    pub async fn unix(path: &Path) -> io::Result<Self> {
        if path.symlink_metadata().is_ok_and(|found| found.file_type().is_socket())
            && UnixStream::connect(path)
                .await
                .is_err_and(|error| error.kind() == io::ErrorKind::ConnectionRefused)
        {
            fs::remove_file(path)?;
        }
        let socket = UnixSocket::new_stream()?;
        socket.bind(path)?;
        // Nobody can connect before `listen`.
        fs::set_permissions(path, Permissions::from_mode(0o660))?;
        Ok(Self(Socket::Unix(socket.listen(128)?, path.to_owned())))
    }

    /// The address or path.
    #[must_use]
    pub fn address(&self) -> String {
        match &self.0 {
            Socket::Tls(listener, _) => {
                listener.local_addr().map(|address| address.to_string()).unwrap_or_default()
            }
            Socket::Unix(_, path) => path.display().to_string(),
        }
    }

    /// Serves until `stop`. Nodes retry unanswered requests. A failed slashing protection database is
    /// recovered once the disk works again.
    ///
    /// # Errors
    /// That database has failed permanently.
    pub async fn serve(self, service: Service, stop: CancellationToken) -> Result<(), HistoryError> {
        let service = Arc::new(service);
        tokio::select! {
            () = self.accept_all(Arc::clone(&service), stop) => Ok(()),
            error = recovery::run(service) => Err(error),
        }
    }

    async fn accept_all(self, service: Arc<Service>, stop: CancellationToken) {
        let server = Arc::new(Server {
            service,
            connections: Semaphore::new(CONNECTIONS),
            refusals: Mutex::default(),
        });
        let (mut tasks, mut handshakes) = (JoinSet::new(), VecDeque::new());
        while let Some(accepted) =
            stop.run_until_cancelled(self.accept(Arc::clone(&server), &mut tasks, &mut handshakes)).await
        {
            while tasks.try_join_next().is_some() {}
            if let Err(error) = accepted {
                // Usually out of file descriptors, so wait.
                server.log_refusal(&error.to_string());
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
        }
        tasks.shutdown().await;
    }

    async fn accept(
        &self,
        server: Arc<Server>,
        tasks: &mut JoinSet<()>,
        handshakes: &mut VecDeque<CancellationToken>,
    ) -> io::Result<()> {
        match &self.0 {
            Socket::Unix(listener, _) => {
                tasks.spawn(server.serve(listener.accept().await?.0.into_std()?.into(), None));
            }
            Socket::Tls(listener, tls) => {
                let (stream, from) = listener.accept().await?;
                stream.set_nodelay(true)?;
                if handshakes.len() >= HANDSHAKES
                    && let Some(oldest) = handshakes.pop_front()
                {
                    oldest.cancel();
                }
                let evicted = CancellationToken::new();
                handshakes.push_back(evicted.clone());
                let handshake = timeout(HANDSHAKE_TIME, tls.accept(stream).into_fallible());
                tasks.spawn(async move {
                    match evicted.run_until_cancelled(handshake).await {
                        Some(Ok(Ok(stream))) => {
                            let (stream, tls) = stream.into_inner();
                            match stream.into_std() {
                                Ok(stream) => server.serve(stream.into(), Some(Box::new(tls))).await,
                                Err(error) => server.log_refusal(&format!("{from}: {error}")),
                            }
                        }
                        Some(Ok(Err((error, mut stream)))) => {
                            server.log_refusal(&format!("{from}: {error}"));
                            // Closing with unread data resets the connection, and the node would never read
                            // why it was refused.
                            let _ = stream.shutdown().await;
                            let mut unread = Vec::new();
                            evicted
                                .run_until_cancelled(timeout(
                                    HANDSHAKE_TIME,
                                    stream.take(4096).read_to_end(&mut unread),
                                ))
                                .await;
                        }
                        Some(Err(_)) | None => server.log_refusal(&format!("{from}: no handshake in time")),
                    }
                });
            }
        }
        Ok(())
    }
}

struct Server {
    service: Arc<Service>,
    connections: Semaphore,
    /// How many connections were refused, and when that was last logged.
    refusals: Mutex<(u64, Option<Instant>)>,
}

impl Server {
    /// Serves the connection on its own thread. Requests block, and a thread handoff for each took as long as
    /// most requests do.
    async fn serve(self: Arc<Self>, socket: socket2::Socket, tls: Option<Box<ServerConnection>>) {
        let Ok(_counted) = self.connections.try_acquire() else {
            return self.log_refusal("too many connections");
        };
        let (server, open) = (Arc::clone(&self), ShutdownOnDrop(Arc::new(socket)));
        let socket = Arc::clone(&open.0);
        let answer = move || {
            socket.set_nonblocking(false)?;
            socket.set_read_timeout(Some(IDLE_TIME))?;
            socket.set_write_timeout(Some(IDLE_TIME))?;
            match tls {
                Some(tls) => server.respond_all(StreamOwned::new(*tls, &*socket)),
                None => server.respond_all(&*socket),
            }
        };
        if let Ok(Err(error)) = spawn_blocking(answer).await {
            tracing::debug!(%error, "connection ended");
        }
    }

    fn respond_all(&self, stream: impl Read + Write) -> io::Result<()> {
        let (mut stream, mut session) = (BufReader::new(stream), None);
        while let Some(request) = wire::read_frame(&mut stream)? {
            let answer = self.service.respond(&mut session, &request);
            stream.get_mut().write_all(&wire::frame(&answer))?;
            stream.get_mut().flush()?;
        }
        Err(io::Error::other("the frame is too long"))
    }

    fn log_refusal(&self, why: &str) {
        let (total, logged) = &mut *self.refusals.lock();
        *total = total.saturating_add(1);
        if logged.is_none_or(|at| at.elapsed() >= LOG_INTERVAL) {
            *logged = Some(Instant::now());
            tracing::warn!(total = *total, "connection refused: {why}");
        }
    }
}

/// Shuts the socket down when dropped, which also wakes its thread.
struct ShutdownOnDrop(Arc<socket2::Socket>);

impl Drop for ShutdownOnDrop {
    fn drop(&mut self) {
        // Fails if the node has already closed it.
        let _ = self.0.shutdown(Shutdown::Both);
    }
}
