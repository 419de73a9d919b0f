//! Commands to a running node, over a Unix socket in its data folder: one line of JSON each way.
//!
//! Only the node's user and root can connect, so no token is needed and nothing of this is reachable over the HTTP API.

pub mod client;
mod drain;
mod named_files;
pub mod reload;
pub(crate) mod server;

use std::fs::File;
use std::io;
use std::os::fd::AsRawFd;
use std::path::Path;

use serde::{Deserialize, Serialize};
use types::{Address, PublicKeyBytes};

const SOCKET: &str = "control.sock";

/// What a node can be asked for.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Request {
    /// Answered with [`reload::Reloaded`].
    Reload,
    /// Answered with [`Drained`]; the connection then stays open until the process ends.
    Drain {
        /// For how many slots the node will be away.
        slots: u64,
        /// How long to wait for such a moment.
        timeout_s: u64,
    },
    /// Answered with a [`vault::HistoryBackup`]; `null` by an observer.
    History,
    /// Answered with [`Process`].
    Process,
    /// Answered with a [`crate::describe::Description`].
    Describe {
        /// How long each client may take to tell its version.
        timeout_ms: u64,
    },
    /// Answered with [`Released`].
    ReleaseBrake {
        /// Whose validators are to sign again.
        owner: Address,
    },
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Answer<T> {
    Done(T),
    Refused { message: String, exit_code: u8 },
}

/// When a drained node stopped.
#[derive(Debug, Serialize, Deserialize)]
pub struct Drained {
    /// The last slot that it worked in; none if it had no duties.
    pub last_slot: Option<u64>,
}

/// The slashing brake that was released.
#[derive(Debug, Serialize, Deserialize)]
pub struct Released {
    /// Whose validators sign again.
    pub owner: Address,
    /// The validators whose slashing had engaged it, and never will again.
    pub slashed: Vec<PublicKeyBytes>,
}

/// Open files of a process, where the system tells.
#[derive(Debug, Serialize, Deserialize)]
pub struct Process {
    /// How many it has.
    pub open_files: Option<usize>,
    /// How many it may have.
    pub max_open_files: Option<usize>,
}

impl Process {
    /// Those of this process.
    pub fn own() -> Self {
        let limits = std::fs::read_to_string("/proc/self/limits").unwrap_or_default();
        let limit = |line: &str| line.strip_prefix("Max open files")?.split_whitespace().next()?.parse().ok();
        Self {
            open_files: std::fs::read_dir("/proc/self/fd").ok().map(Iterator::count),
            max_open_files: limits.lines().find_map(limit),
        }
    }
}

/// Binds or connects. A socket's path has about 100 bytes at most, so a deep folder is reached through its descriptor.
fn at_socket<T>(folder: &Path, open: impl Fn(&Path) -> io::Result<T>) -> io::Result<T> {
    match open(&folder.join(SOCKET)) {
        Err(error) if error.kind() == io::ErrorKind::InvalidInput => {
            let folder = File::open(folder)?;
            open(Path::new(&format!("/proc/self/fd/{}/{SOCKET}", folder.as_raw_fd())))
        }
        other => other,
    }
}
