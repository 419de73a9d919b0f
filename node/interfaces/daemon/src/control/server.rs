//! The node's end of the control socket, and the signals that do the same as its commands.

use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use std::{fs, io};

use anyhow::Context;
use api_client::ErrorCode;
use serde_json::{Value, to_value};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{UnixListener, UnixStream};
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::Mutex;
use tokio::task::{JoinSet, spawn_blocking};
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;
use vault::{HistoryBackup, Vault};

use super::reload::Reloader;
use super::{Answer, Process, Request, SOCKET, drain, stop_warnings, with_socket_path};
use crate::describe::Description;
use crate::node::RunningNode;

/// Further connections wait in the system's backlog.
const MAX_CONNECTIONS: usize = 8;
const MAX_REQUEST: u64 = 1024;
/// Timeout for reading a request or writing a response.
const IO_TIMEOUT: Duration = Duration::from_secs(10);

/// A drain by signal is that of the systemd unit.
const DRAIN_SLOTS: u64 = 4;
const DRAIN_TIMEOUT: Duration = Duration::from_secs(120);

/// SIGHUP, which reloads, and SIGUSR1, which drains: a container engine stops a node only by a signal.
pub struct ControlSignals {
    reloads: Signal,
    drains: Signal,
}

impl ControlSignals {
    /// Catches them from now on. They wait until the control server runs.
    ///
    /// # Errors
    /// Signal handlers cannot be installed.
    pub fn catch() -> anyhow::Result<Self> {
        let catch = |kind| signal(kind).context("cannot install signal handlers");
        Ok(Self { reloads: catch(SignalKind::hangup())?, drains: catch(SignalKind::user_defined1())? })
    }
}

/// Maps a failed request's error to the command's exit code, and to its code for programs.
pub type ExitCodeOf = fn(&anyhow::Error) -> (u8, ErrorCode);

/// Command server state.
pub(crate) struct ControlServer {
    pub node: Arc<RunningNode>,
    pub reloader: Mutex<Reloader>,
    /// Set once the chain is known.
    pub vault: OnceLock<Arc<Vault>>,
    /// History backup, used until the vault exists; not for observers.
    pub history_at_start: Option<HistoryBackup>,
    pub exit_code: ExitCodeOf,
}

/// The listening socket; its file is removed on drop.
pub(crate) struct Socket {
    listener: UnixListener,
    path: PathBuf,
    owner: u32,
}

impl Socket {
    /// Call with the databases locked, so any existing socket file is left from a crash. Duties do not need
    /// the socket, so a failure to bind only logs a warning.
    pub(crate) fn bind(dir: &Path) -> Option<Self> {
        let path = dir.join(SOCKET);
        let _absent = fs::remove_file(&path);
        let bound = with_socket_path(dir, |path| UnixListener::bind(path)).and_then(|listener| {
            fs::set_permissions(&path, fs::Permissions::from_mode(0o600))?;
            Ok(Self { listener, owner: fs::metadata(&path)?.uid(), path })
        });
        bound.inspect_err(|error| tracing::warn!(%error, "cannot create the control socket in the data directory: reload, drain and backup cannot reach this node, nor can release-brake")).ok()
    }

    async fn serve(self, controlled: &Arc<ControlServer>) {
        let mut connections = JoinSet::new();
        loop {
            if connections.len() >= MAX_CONNECTIONS {
                connections.join_next().await;
            }
            match self.listener.accept().await {
                Ok((stream, _))
                    if stream.peer_cred().is_ok_and(|peer| [0, self.owner].contains(&peer.uid())) =>
                {
                    connections.spawn(Arc::clone(controlled).serve_connection(stream));
                }
                Ok(_) => {}
                Err(error) => {
                    tracing::warn!(%error, "the control socket cannot accept connections");
                    sleep(IO_TIMEOUT).await;
                }
            }
        }
    }
}

impl Drop for Socket {
    fn drop(&mut self) {
        let _absent = fs::remove_file(&self.path);
    }
}

impl ControlServer {
    /// Serves commands and signals until `stop`.
    pub(crate) async fn run(
        self: Arc<Self>,
        socket: Option<Socket>,
        ControlSignals { mut reloads, drains }: ControlSignals,
        stop: CancellationToken,
    ) -> anyhow::Result<()> {
        let signals = async {
            while reloads.recv().await.is_some() {
                let _logged = self.handle_request(&Request::Reload).await;
            }
        };
        let commands = futures::future::OptionFuture::from(socket.map(|socket| socket.serve(&self)));
        stop.run_until_cancelled(futures::future::join3(signals, commands, self.drain_on(drains))).await;
        Ok(())
    }

    /// Unlike the command, this stops the node in the end: the engine would kill it.
    async fn drain_on(&self, mut drains: Signal) {
        drains.recv().await;
        match drain::wait(&self.node, DRAIN_SLOTS, DRAIN_TIMEOUT).await {
            Ok(_) => tracing::info!("drained; stopping"),
            Err(_) => tracing::warn!("stopping without a gap between proposals: none came in time"),
        }
        self.node.stop.cancel();
    }

    async fn serve_connection(self: Arc<Self>, mut stream: UnixStream) -> io::Result<()> {
        let mut line = String::new();
        timeout(IO_TIMEOUT, BufReader::new(&mut stream).take(MAX_REQUEST).read_line(&mut line)).await??;
        let request = serde_json::from_str(&line)
            .context("command not supported by the running node's version: restart the node");
        let is_drain = matches!(request, Ok(Request::Drain { .. }));
        let outcome = tokio::select! {
            outcome = async { self.handle_request(&request?).await } => outcome,
            // Interrupting `capstan drain` keeps the node running.
            _ = stream.read_u8(), if is_drain => return Ok(()),
        };
        let stops = is_drain && outcome.is_ok();
        let refused = |error| {
            let (exit_code, code) = (self.exit_code)(&error);
            Answer::Refused { exit_code, code: Some(code.name().to_owned()), message: format!("{error:#}") }
        };
        let answer = serde_json::to_string(&outcome.map_or_else(refused, Answer::Done))? + "\n";
        timeout(IO_TIMEOUT, stream.write_all(answer.as_bytes())).await??;
        if stops {
            // The socket closes at process exit, which tells the command that locks and ports are free.
            std::mem::forget(stream.into_std());
            tracing::info!("drained; stopping");
            self.node.stop.cancel();
        }
        Ok(())
    }

    async fn handle_request(&self, request: &Request) -> anyhow::Result<Value> {
        Ok(match *request {
            Request::Reload => to_value(Box::pin(self.reloader.lock().await.reload(&self.node)).await?)?,
            Request::Drain { slots, timeout_s } => {
                to_value(drain::wait(&self.node, slots, Duration::from_secs(timeout_s)).await?)?
            }
            Request::StopWarnings => to_value(stop_warnings::of(&self.node))?,
            Request::History => match self.vault.get().cloned() {
                Some(vault) => {
                    spawn_blocking(move || HistoryBackup::from_db(vault.slashing_db()).map(to_value))
                        .await???
                }
                None => to_value(&self.history_at_start)?,
            },
            Request::ReleaseBrake { owner } => to_value(self.node.slashings.release(owner).await?)?,
            Request::Describe { timeout_ms } => {
                let loaded = self.reloader.lock().await.in_force().clone();
                to_value(Box::pin(Description::of(&loaded, Duration::from_millis(timeout_ms))).await)?
            }
            Request::Process => to_value(Process::own())?,
        })
    }
}
