//! The node's end of the control socket, and SIGHUP.

use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use std::{fs, io};

use anyhow::Context;
use serde_json::{Value, to_value};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{UnixListener, UnixStream};
use tokio::signal::unix::Signal;
use tokio::sync::Mutex;
use tokio::task::{JoinSet, spawn_blocking};
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;
use vault::{HistoryBackup, Vault};

use super::reload::Reloader;
use super::{Answer, Process, Request, SOCKET, at_socket, drain};
use crate::describe::Description;
use crate::node::RunningNode;

/// Further connections wait in the system's backlog.
const MAX_CONNECTIONS: usize = 8;
const MAX_REQUEST: u64 = 1024;
/// For a request to arrive, and for an answer to be read.
const IO_TIMEOUT: Duration = Duration::from_secs(10);

/// The exit code for a command whose request has failed like this.
pub type ExitCodeOf = fn(&anyhow::Error) -> u8;

/// What commands act on.
pub(crate) struct Controlled {
    pub node: Arc<RunningNode>,
    pub reloader: Mutex<Reloader>,
    /// Set once the chain is known.
    pub vault: OnceLock<Arc<Vault>>,
    /// The history as long as there is no vault; an observer has none.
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
    /// Call with the databases locked: a socket file that is there is then left from a crash. Duties do not depend on the socket, so a file
    /// system without sockets costs a warning.
    pub(crate) fn bind(folder: &Path) -> Option<Self> {
        let path = folder.join(SOCKET);
        let _absent = fs::remove_file(&path);
        let bound = at_socket(folder, |path| UnixListener::bind(path)).and_then(|listener| {
            fs::set_permissions(&path, fs::Permissions::from_mode(0o600))?;
            Ok(Self { listener, owner: fs::metadata(&path)?.uid(), path })
        });
        bound.inspect_err(|error| tracing::warn!(%error, "cannot create the control socket in the data directory: reload, drain and backup cannot reach this node, nor can release-brake")).ok()
    }

    async fn serve(self, controlled: &Arc<Controlled>) {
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

impl Controlled {
    /// Serves commands and signals until `stop`.
    pub(crate) async fn run(
        self: Arc<Self>,
        socket: Option<Socket>,
        mut hangups: Signal,
        stop: CancellationToken,
    ) -> anyhow::Result<()> {
        let signals = async {
            while hangups.recv().await.is_some() {
                let _logged = self.answer(&Request::Reload).await;
            }
        };
        let commands = futures::future::OptionFuture::from(socket.map(|socket| socket.serve(&self)));
        stop.run_until_cancelled(futures::future::join(signals, commands)).await;
        Ok(())
    }

    async fn serve_connection(self: Arc<Self>, mut stream: UnixStream) -> io::Result<()> {
        let mut line = String::new();
        timeout(IO_TIMEOUT, BufReader::new(&mut stream).take(MAX_REQUEST).read_line(&mut line)).await??;
        let request = serde_json::from_str(&line)
            .context("command not supported by the running node's version: restart the node");
        let is_drain = matches!(request, Ok(Request::Drain { .. }));
        let outcome = tokio::select! {
            outcome = async { self.answer(&request?).await } => outcome,
            // Whoever interrupts `capstan drain` wants the node to go on.
            _ = stream.read_u8(), if is_drain => return Ok(()),
        };
        let stops = is_drain && outcome.is_ok();
        let refused =
            |error| Answer::Refused { exit_code: (self.exit_code)(&error), message: format!("{error:#}") };
        let answer = serde_json::to_string(&outcome.map_or_else(refused, Answer::Done))? + "\n";
        timeout(IO_TIMEOUT, stream.write_all(answer.as_bytes())).await??;
        if stops {
            // The system closes it with the process. That tells the command that locks and ports are free.
            std::mem::forget(stream.into_std());
            tracing::info!("drained; stopping");
            self.node.stop.cancel();
        }
        Ok(())
    }

    async fn answer(&self, request: &Request) -> anyhow::Result<Value> {
        Ok(match *request {
            Request::Reload => to_value(Box::pin(self.reloader.lock().await.reload(&self.node)).await?)?,
            Request::Drain { slots, timeout_s } => {
                to_value(drain::wait(&self.node, slots, Duration::from_secs(timeout_s)).await?)?
            }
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
