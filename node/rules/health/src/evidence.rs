//! Measurements that several reasons share, or that decide whether one explains another.

use std::fmt;

use types::Slot;

use crate::Reason;

/// Flags that some beacon nodes need to report liveness.
pub const LIVENESS_FLAGS: &str = "Teku has to be started with --beacon-liveness-tracking-enabled, Grandine with --track-liveness; with Nimbus, \
     add a beacon node of another client";

/// Text for the log and, after a count, for the status.
pub const MOVED_WAIT: &str = "moved validators wait for the chain: it lacks blocks or does not justify, so their former operators may \
     still sign on another branch. Check that your clients follow the right chain; signing begins by itself when it has recovered";

const MIB: u64 = 1024 * 1024;

/// Space on one file system.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Space {
    /// Bytes available to the node's user.
    pub free_bytes: u64,
    /// Its size.
    pub total_bytes: u64,
}

impl Space {
    /// Under 64 MiB are free. The databases reserve the rest for the signing history, so their other writes
    /// fail.
    #[must_use]
    pub const fn is_full(self) -> bool {
        self.free_bytes < 64 * MIB
    }

    /// Under a tenth is free, a threshold clamped to between 128 MiB and 2 GiB. A full disk is low too.
    #[must_use]
    pub fn is_low(self) -> bool {
        self.free_bytes < (self.total_bytes / 10).clamp(128 * MIB, 2048 * MIB)
    }
}

/// A file system that the node writes to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Disk {
    /// The node's path on this disk.
    pub path: String,
    /// `None` if it could not be measured.
    pub space: Option<Space>,
    /// The journal and the registry are on it.
    pub holds_data: bool,
    /// The signing history is on it.
    pub holds_history: bool,
}

impl Disk {
    /// Its problem: full, low or unmeasured.
    #[must_use]
    pub fn reason(self) -> Option<Reason> {
        match self.space {
            None => Some(Reason::DiskUnmeasured { path: self.path }),
            Some(space) if space.is_full() => Some(Reason::DiskFull { disk: self }),
            Some(space) => space.is_low().then_some(Reason::DiskLow { disk: self }),
        }
    }
}

impl fmt::Display for Disk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.path)?;
        self.space.map_or(Ok(()), |space| {
            write!(f, " has {} MiB of {} MiB free", space.free_bytes / MIB, space.total_bytes / MIB)
        })
    }
}

/// This machine's clock against the beacon nodes'.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ClockOffset {
    /// Negative when it is behind.
    pub ahead_millis: i64,
    /// The margin of error.
    pub error_millis: u64,
}

impl ClockOffset {
    /// Lead; 0 if behind.
    pub(crate) fn lead_millis(self) -> u64 {
        u64::try_from(self.ahead_millis).unwrap_or(0)
    }
}

impl fmt::Display for ClockOffset {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (far, error) = (self.ahead_millis.unsigned_abs(), self.error_millis);
        let way = if self.ahead_millis > 0 { "ahead of" } else { "behind" };
        write!(
            f,
            "this machine's clock is {far} ms {way} that of the beacon nodes (give or take {error} ms): check that time synchronisation \
             (chrony, systemd-timesyncd) runs on this machine and on the beacon nodes"
        )
    }
}

/// Counts of recent failed attestations.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Failures {
    /// Failed or late attestations.
    pub failed: u64,
    /// All.
    pub judged: u64,
    /// The name of the most common failure reason.
    pub commonest: &'static str,
    /// The latest failure's slot.
    pub last: Slot,
}

impl fmt::Display for Failures {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { failed, judged, commonest, .. } = self;
        write!(
            f,
            "{failed} of the last {judged} attestations failed or were late, most often for {commonest}"
        )
    }
}

/// What a registry that is too old waits for.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Awaited {
    /// The contract is still being synced.
    #[default]
    History,
    /// The execution client fails, syncs or is behind the registry.
    Client,
    /// Our own database or vault.
    Storage,
    /// The execution client has newer blocks, which are not read.
    Tip,
    /// The network's follow distance exceeds the age limit.
    Settings,
    /// The execution client answers, and lacks a block that a beacon node has.
    StalledClient,
    /// Neither the execution client nor a beacon node has a newer block.
    Block,
    /// The execution client has no newer block, and no beacon node tells whether there is one.
    BlockOrClient,
}

impl Awaited {
    const fn advice(self) -> &'static str {
        match self {
            Self::History => "the registry is still syncing; wait",
            Self::Client => {
                "the execution client is failing or behind; fix it, or add another one to execution.urls"
            }
            Self::Storage => "this node cannot store registry updates; see the log",
            Self::Tip => {
                "the execution client's newest blocks are not being read; if this persists, see the log, or add another client to execution.urls"
            }
            Self::Settings => {
                "the follow distance exceeds the limit; lower follow_distance in the network file, or raise the limit"
            }
            Self::StalledClient => {
                "the execution client is stalled (a beacon node has a newer block); fix it, or add another one to execution.urls"
            }
            Self::Block => {
                "neither the execution client nor the beacon nodes have a newer block: the chain has halted, or they are disconnected \
                 from it. Check their peers; signing resumes with the next block"
            }
            Self::BlockOrClient => {
                "the execution client has no newer block; if a beacon node has one, the execution client is stalled, otherwise signing \
                 resumes with the chain's next block"
            }
        }
    }
}

/// The registry's age and its limit, for validators that are not leaving.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct RegistryAge {
    /// Seconds from the last block that was read to the start of the current slot; `None` until the contract
    /// was read to its head.
    pub seconds: Option<u64>,
    /// Beyond this age, no attestation or block is signed. After a block early in its epoch, it is up to the
    /// follow distance below the setting.
    pub limit_seconds: u64,
    /// The cause of the lag.
    pub awaited: Awaited,
}

impl RegistryAge {
    /// Whether the age stops signing.
    #[must_use]
    pub fn is_too_old(&self) -> bool {
        self.seconds.is_none_or(|seconds| seconds > self.limit_seconds)
    }

    /// The reason, if it is too old.
    #[must_use]
    pub fn reason(&self) -> Option<Reason> {
        let age = *self;
        self.is_too_old().then_some(match age.awaited {
            Awaited::StalledClient => Reason::ExecutionStalled { age },
            Awaited::Block => Reason::ChainHalted { age },
            Awaited::History
            | Awaited::Client
            | Awaited::Storage
            | Awaited::Tip
            | Awaited::Settings
            | Awaited::BlockOrClient => Reason::RegistryTooOld { age },
        })
    }
}

impl fmt::Display for RegistryAge {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (limit, advice) = (self.limit_seconds, self.awaited.advice());
        match self.seconds {
            Some(seconds) => write!(
                f,
                "the registry's last synced block is {seconds} s old, more than {limit} s (safety.registry_max_age_s)"
            )?,
            None => f.write_str("the registry is not synced to the chain head")?,
        }
        write!(
            f,
            ", so no attestations or blocks are signed, because validators may have moved to other operators: {advice}"
        )
    }
}
