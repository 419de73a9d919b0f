//! The status of the registry, for readiness and for people.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU32;
use std::sync::Arc;
use std::time::Instant;

use execution::reading::Cost;
use execution::{BlockRef, Syncing};
use types::{Address, PublicKeyBytes, Root};

use crate::state::recipients::RecipientHistory;
use crate::storage::basis::Basis;
use crate::storage::moves::Move;
use crate::storage::origin::Origin;

pub use types::status::AuditState;

/// What keeps the registry from following the chain.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Problem {
    /// No execution client answered yet.
    #[error("no execution client has responded yet")]
    Starting,
    /// A call failed.
    #[error("execution client {url}: {reason}")]
    Unreachable {
        /// Credential-free URL.
        url: String,
        /// The failure.
        reason: String,
    },
    /// Client is still syncing.
    #[error("execution client {url} is {}", if *.behind == 0 { Syncing::Untold } else { Syncing::Behind(*.behind) })]
    ClientSyncing {
        /// Credential-free URL.
        url: String,
        /// Blocks behind; 0 if unknown.
        behind: u64,
    },
    /// The client's head is below our cursor.
    #[error("execution client {url} is behind: its head is block {head}, and block {read} is needed")]
    ClientBehind {
        /// Credential-free URL.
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
        /// Credential-free URL.
        url: String,
        /// Age of its head.
        age_seconds: u64,
    },
    /// A client's responses conflict.
    #[error("execution client {url} returned inconsistent data: {reason}")]
    Inconsistent {
        /// Credential-free URL.
        url: String,
        /// The inconsistency.
        reason: String,
    },
    /// The client serves another chain now, or pruned needed logs.
    #[error("execution client {url} is not used: {reason}")]
    NotUsable {
        /// Credential-free URL.
        url: String,
        /// Why.
        reason: String,
    },
    /// The history is being synced.
    #[error("syncing contract history")]
    Syncing,
    /// Restored from a snapshot; nothing is signed until verified.
    #[error("syncing contract history: nothing is signed until the snapshot is verified")]
    FromSnapshot,
    /// Neither the logs nor a checkpoint are available.
    #[error("no registry checkpoint was loaded: {reason}")]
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

/// History verification status.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Completeness {
    /// Up to this block no event that the state depends on is missing, as proven by headers, or by headers
    /// and the contract's views. `None` if none is proven.
    pub proven: Option<u64>,
    /// Blocks since startup for which an execution client omitted events, which were then read from the block
    /// itself.
    pub holes: u64,
    /// How often since startup a resync found the stored state wrong and repaired it.
    pub repaired: u64,
    /// The snapshot the registry was restored from, and whether it proved right.
    pub origin: Option<Origin>,
    /// The checkpoint that the registry was last loaded from, and the audit's result.
    pub checkpoint: Option<Basis>,
    /// Progress of the history resync, while one is needed.
    pub audit: Option<Audit>,
    /// The resync found a gap in a log index, and the live registry was read from such an index.
    pub lacks_logs: bool,
    /// A registration that names our operator was skipped for its nonce or an unknown operator, and it is not
    /// proven yet that no log is missing.
    pub doubts_registration: bool,
    /// The history was read under other rules, and only a resync can show all that today's make of it.
    pub has_other_rules: bool,
    /// Blocks that were read under another time of the fork Glamsterdam cannot be read again.
    pub lacks_fork_blocks: bool,
}

/// Progress of a history resync: the verification after a first start, or a checkpoint's audit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Audit {
    /// Whether it runs.
    pub state: AuditState,
    /// Request rate limit, if there is one.
    pub per_second: Option<NonZeroU32>,
    /// The last block resynced in this process.
    pub read: Option<u64>,
    /// Estimated remaining cost.
    pub left: Option<Cost>,
}

impl Audit {
    /// Estimated seconds left at the rate limit, at best.
    #[must_use]
    pub fn seconds(&self) -> Option<u64> {
        Some(self.left?.requests.div_ceil(self.per_second?.get().into()))
    }
}

/// Summary of the blocks between the last applied block and the head. They may still be reorged, so they are
/// neither stored nor applied.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Tip {
    /// Time of the tip's newest block, in Unix seconds.
    pub block_time: u64,
    /// Our validators that the tip removes or liquidates (all, if it removes our operator), and any that left
    /// but are still armed.
    pub leaving: BTreeSet<PublicKeyBytes>,
    /// Fee recipients set in the tip by our validators' owners, as (owner, recipient). Another operator may
    /// use one before this node does.
    pub recipients: BTreeSet<(Address, Address)>,
}

/// Why an execution client was last left, or passed over, for another.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClientFailure {
    /// When.
    pub at: Instant,
    /// What it failed to do.
    pub why: String,
}

/// The registry's current status.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RegistryStatus {
    /// The last fully applied block. `None` before the first block.
    pub block: Option<BlockRef>,
    /// Timestamp of `block`, in Unix seconds; later contract events are unknown. `None` until this process
    /// has synced to the head.
    pub block_time: Option<u64>,
    /// The fee recipients up to `block`; see [`Self::fee_recipient_at`].
    pub recipients: Arc<RecipientHistory>,
    /// Consecutive blocks read after `block`; `None` if none were.
    pub tip: Option<Arc<Tip>>,
    /// The number of the tip's last block.
    pub tip_block: Option<u64>,
    /// Validators, of any operator, that have moved from other operators as of `block`. Moves older than the
    /// retained events or the checkpoint may be missing.
    pub moves: Arc<BTreeMap<PublicKeyBytes, Move>>,
    /// The execution client's head, as last seen.
    pub head_block: Option<u64>,
    /// Digest of the state at `block`; computed once history is synced.
    pub digest: Option<Root>,
    /// The client in use, without credentials.
    pub endpoint: Option<String>,
    /// The last failure of each configured client, by its name. A lone client has only [`Self::problem`].
    pub failures: BTreeMap<String, ClientFailure>,
    /// Events skipped since the process began.
    pub skipped: u64,
    /// Why proofs of our shares or of their fee recipients are missing, and what to do.
    pub proofs_missing: Option<String>,
    /// The current problem; `None` while following the head.
    pub problem: Option<Problem>,
}

impl RegistryStatus {
    pub(crate) fn starting(block: Option<BlockRef>, digest: Option<Root>) -> Self {
        Self { block, digest, problem: Some(Problem::Starting), ..Self::default() }
    }

    /// The recipient of the owner's last event in a block at or before this Unix time, or else the owner.
    /// `None` until a later block is applied, and if it is not known.
    #[must_use]
    pub fn fee_recipient_at(&self, owner: Address, cutoff_secs: u64) -> Option<Address> {
        self.recipients.at(owner, cutoff_secs).filter(|_| self.block_time > Some(cutoff_secs))
    }

    /// True when the registry follows the head.
    #[must_use]
    pub const fn is_healthy(&self) -> bool {
        self.problem.is_none()
    }
}
