//! The status of the registry, for readiness and for people.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU32;
use std::sync::Arc;

use execution::reading::Cost;
use execution::{BlockRef, Syncing};
use types::{Address, PublicKeyBytes, Root};

use crate::storage::basis::Basis;
use crate::storage::moves::Move;
use crate::storage::origin::Origin;

/// What keeps the registry from following the chain.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Problem {
    /// No execution client answered yet.
    #[error("no execution client has answered yet")]
    Starting,
    /// A call failed.
    #[error("execution client {url}: {reason}")]
    Unreachable {
        /// Without credentials.
        url: String,
        /// What happened.
        reason: String,
    },
    /// It is catching up itself.
    #[error("execution client {url} is {}", if *.behind == 0 { Syncing::Untold } else { Syncing::Behind(*.behind) })]
    ClientSyncing {
        /// Without credentials.
        url: String,
        /// Blocks; 0 if it does not tell.
        behind: u64,
    },
    /// Its head is below what was read before.
    #[error("execution client {url} is behind: its head is block {head}, and block {read} is needed")]
    ClientBehind {
        /// Without credentials.
        url: String,
        /// Its head.
        head: u64,
        /// Our cursor, or the contract's first block.
        read: u64,
    },
    /// No new block for a long time: the client is stalled, or the chain is.
    #[error(
        "execution client {url} has had no new block for {age_seconds} s: if the beacon nodes have a newer one, check that client; otherwise \
         the chain has stalled"
    )]
    HeadStale {
        /// Without credentials.
        url: String,
        /// Age of its head.
        age_seconds: u64,
    },
    /// Answers that contradict each other.
    #[error("execution client {url} returned inconsistent data: {reason}")]
    Inconsistent {
        /// Without credentials.
        url: String,
        /// What does not fit.
        reason: String,
    },
    /// It serves another chain now, or pruned what the contract said.
    #[error("execution client {url} is not used: {reason}")]
    NotUsable {
        /// Without credentials.
        url: String,
        /// Why.
        reason: String,
    },
    /// Blocks of the past are being read.
    #[error("syncing registry history")]
    Syncing,
    /// The registry began from a snapshot, which nothing is signed by.
    #[error("syncing registry history: nothing is signed until the snapshot is verified")]
    FromSnapshot,
    /// The logs cannot be had, and neither can a checkpoint.
    #[error("no checkpoint was loaded: {reason}")]
    Checkpoint {
        /// Why.
        reason: String,
    },
    /// Our database or our vault failed.
    #[error("cannot apply contract events: {reason}")]
    Internal {
        /// What failed.
        reason: String,
    },
}

/// How complete what was read is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Completeness {
    /// Up to this block no event is missing that the state depends on: by the headers, or by them and the contract's views. `None` while that
    /// holds for no block.
    pub proven: Option<u64>,
    /// Blocks since the process began whose events an execution client had left out of an answer; they were read from the block itself.
    pub holes: u64,
    /// Times since the process began that something was found missing in what had been stored, and put right.
    pub repaired: u64,
    /// The snapshot that this registry began from, and what the chain says of it.
    pub origin: Option<Origin>,
    /// The checkpoint that this registry was last taken from, and what the audit says of it.
    pub checkpoint: Option<Basis>,
    /// The second reading of the history, while one is needed.
    pub audit: Option<Audit>,
    /// That reading has found a hole in a log index, and the registry in use was read from such an index.
    pub lacks_logs: bool,
    /// A registration that names our operator was skipped for its nonce or an unknown operator, and it is not proven yet that no log is missing.
    pub doubts_registration: bool,
}

types::named_enum! {
    /// Whether a second reading of the history runs.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
    pub enum AuditState {
        /// At its pace.
        #[default]
        Running => "running",
        /// As fast as it can: duties wait for it, or the registry in use has a hole.
        Unpaced => "unpaced",
        /// The operator has turned it off.
        Off => "off",
        /// It needs a hosted client, and the operator has not asked for that.
        Unasked => "unasked",
        /// No client has the old blocks.
        NoHistory => "no_history",
    }
}

impl AuditState {
    /// Whether only the setting keeps it from running.
    #[must_use]
    pub const fn is_withheld(self) -> bool {
        matches!(self, Self::Off | Self::Unasked)
    }
}

/// A second reading of the history: the proof after a first start, or the audit of a checkpoint.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Audit {
    /// Whether it runs.
    pub state: AuditState,
    /// Its pace in requests, if it has one.
    pub per_second: Option<NonZeroU32>,
    /// The last block that it has read in this process.
    pub read: Option<u64>,
    /// What the rest takes, by a sample.
    pub left: Option<Cost>,
}

impl Audit {
    /// How long the rest takes at its pace, if the clients keep up.
    #[must_use]
    pub fn seconds(&self) -> Option<u64> {
        Some(self.left?.requests.div_ceil(self.per_second?.get().into()))
    }
}

/// The blocks between the last one that is applied and the head. They may still be reorganised, so nothing of them is stored or applied.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Tip {
    /// When the newest of them was made, in Unix seconds.
    pub block_time: u64,
    /// Our validators that they remove or liquidate, or all if they remove our operator; also those that left before and are still armed.
    pub leaving: BTreeSet<PublicKeyBytes>,
    /// The fee recipients that owners of our validators set in them, as owner and recipient. Another operator may use one before this one does.
    pub recipients: BTreeSet<(Address, Address)>,
}

/// A snapshot of how the registry is.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RegistryStatus {
    /// Everything up to here is applied. `None` before the first block.
    pub block: Option<BlockRef>,
    /// When that block was made, in Unix seconds: what the contract said later is not known. `None` until the contract was read to its
    /// head in this process.
    pub block_time: Option<u64>,
    /// What was read after `block`, without a gap. `None` when nothing was.
    pub tip: Option<Arc<Tip>>,
    /// The number of the tip's last block.
    pub tip_block: Option<u64>,
    /// The validators, of any operators, that came from others by `block`. Only the newest events are kept, so a move may be missing that is
    /// older than those or than the checkpoint.
    pub moves: Arc<BTreeMap<PublicKeyBytes, Move>>,
    /// The execution client's head, as last seen.
    pub head_block: Option<u64>,
    /// Digest of the state at `block`; computed once the history was read.
    pub digest: Option<Root>,
    /// The client in use, without credentials.
    pub endpoint: Option<String>,
    /// Events skipped since the process began.
    pub skipped: u64,
    /// Why proofs of our shares or of their fee recipients are missing, and what to do.
    pub proofs_missing: Option<String>,
    /// What is wrong; `None` when the registry follows the head.
    pub problem: Option<Problem>,
}

impl RegistryStatus {
    pub(crate) fn starting(block: Option<BlockRef>, digest: Option<Root>) -> Self {
        Self { block, digest, problem: Some(Problem::Starting), ..Self::default() }
    }

    /// True when the registry follows the head.
    #[must_use]
    pub const fn is_healthy(&self) -> bool {
        self.problem.is_none()
    }
}
