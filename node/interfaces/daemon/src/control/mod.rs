//! Commands to a running node, over a Unix socket in its data directory: one JSON line each way.
//!
//! Only the node's user and root can connect, so no token is needed and nothing of this is reachable over the
//! HTTP API.

pub mod client;
mod drain;
mod named_files;
pub mod reload;
pub mod server;
mod start_warnings;
mod stop_warnings;

use std::fs::File;
use std::io;
use std::os::fd::AsRawFd;
use std::path::Path;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use types::{Address, PublicKeyBytes};

const SOCKET: &str = "control.sock";

/// A command to a running node.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Request {
    /// Answered with [`reload::Reloaded`].
    Reload,
    /// Answered with [`Drained`]; the connection then stays open until the process ends.
    Drain {
        /// How many slots the node will be down.
        slots: u64,
        /// Longest wait for a safe moment.
        timeout_s: u64,
    },
    /// Answered with a list of warnings: the committees that a stop would hurt.
    StopWarnings,
    /// Answered with a [`vault::HistoryBackup`]; `null` by an observer.
    History,
    /// Answered with [`Process`].
    Process,
    /// Answered with a [`crate::describe::Description`].
    Describe {
        /// Timeout for each client's version request.
        timeout_ms: u64,
    },
    /// Answered with [`Released`].
    ReleaseBrake {
        /// The owner whose brake to release.
        owner: Address,
    },
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Answer<T> {
    Done(T),
    Refused { message: String, exit_code: u8, code: Option<String> },
}

/// When a drained node stopped.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct Drained {
    /// The last slot that it worked in; none if it had no duties.
    pub last_slot: Option<u64>,
}

/// The slashing brake that was released.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct Released {
    /// The brake's owner.
    #[schemars(with = "api_client::schema::Address")]
    pub owner: Address,
    /// The slashed validators that had engaged it; they never will again.
    pub slashed: Vec<PublicKeyBytes>,
    /// The validators whose double votes had engaged it; only a later one will again.
    pub double_voted: Vec<PublicKeyBytes>,
}

/// A process's open file counts, if available.
#[derive(Debug, Serialize, Deserialize)]
pub struct Process {
    /// Files open now.
    pub open_files: Option<usize>,
    /// The open file limit.
    pub max_open_files: Option<usize>,
}

impl Process {
    /// Reads our own counts.
    pub fn own() -> Self {
        let limits = std::fs::read_to_string("/proc/self/limits").unwrap_or_default();
        let limit = |line: &str| line.strip_prefix("Max open files")?.split_whitespace().next()?.parse().ok();
        Self {
            open_files: std::fs::read_dir("/proc/self/fd").ok().map(Iterator::count),
            max_open_files: limits.lines().find_map(limit),
        }
    }
}

/// Binds or connects. A socket path has at most about 100 bytes, so a deep directory is reached via its
/// descriptor.
fn with_socket_path<T>(dir: &Path, open: impl Fn(&Path) -> io::Result<T>) -> io::Result<T> {
    match open(&dir.join(SOCKET)) {
        Err(error) if error.kind() == io::ErrorKind::InvalidInput => {
            let dir = File::open(dir)?;
            open(Path::new(&format!("/proc/self/fd/{}/{SOCKET}", dir.as_raw_fd())))
        }
        other => other,
    }
}
