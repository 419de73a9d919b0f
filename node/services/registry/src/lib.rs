//! Follows the contract and keeps the cluster state, provably complete.
//!
//! # Data flow
//!
//! ```text
//! execution clients -> reading: every block's header, its bloom filter, and the logs that belong to it
//!     -> Follower: blocks in order, reorgs seen from parent hashes
//!     -> contracts_abi::decode -> apply: one event, a pure function of state and chain data
//!     -> Keeper: arm our shares, store exits, commit rows and cursor as one, undo after a reorg
//!     -> ValidatorSet: published after the commit
//! ```
//!
//! # Rules
//!
//! 1. Every node derives the same operators, validators, owners and nonces from the same log: `apply` follows
//!    the published order of checks, and a rejected event has a reason ([`Malformed`]) and the same effect as
//!    at every other node.
//! 2. No response of an execution client is assumed complete: [`execution::reading`] verifies it against the
//!    chain, and missing logs are read from the block itself, or from another client. A registry stored
//!    without this proof is resynced beside the live one.
//! 3. Rows and block cursor change in one commit. A range of blocks that fails in any way leaves no trace.
//! 4. A share is armed durably before the set that contains its validator is published; see [`Armer`].
//! 5. An exit request for one of our validators is on disk before the cursor passes its block, since the
//!    event is read only once; this includes blocks made while the node or its execution clients were
//!    offline. Requests seen in the initial sync are left to the other operators. A new fee recipient is
//!    announced only while following the head: the other operators have told builders of earlier ones without
//!    us. The set has it in any case.
//! 6. On an external failure (client down, slow, behind, inconsistent, pruned, on another chain) the last set
//!    stays, the status says what is wrong, and the follower retries, with another client if there is one. It
//!    ends only on errors that an operator must resolve ([`RegistryError`]).
//! 7. Two nodes at one block have one digest (`digest`); nothing in it depends on which operator computes it.
//! 8. The blocks within the follow distance are read only to tell which of our validators leave in them
//!    ([`Tip`]).
//! 9. If logs are unavailable, a checkpoint that the contract confirms replaces them ([`CheckpointSource`]),
//!    until a resync has audited it. Meanwhile our shares in it sign only if receipts prove them.
//! 10. What was read under other rules is read again beside the duties. Only our shares whose registration
//!     may have the wrong layout wait for that.
//!
//! # Deviations from ssv 2.3
//!
//! * A validator whose share for us does not decrypt is stored like any other and marked; ssv 2.3 as that
//!   one operator does not know the validator, so it would accept a registration that all others refuse. We
//!   have no duties for it either way, and the digest stays equal.
//! * A cluster's liquidation state also follows the tuple of a migration, deposit, withdrawal or balance
//!   report; ssv 2.3 uses only two events.
//! * An operator that was removed from the registry stops at once; ssv 2.3 goes on until its next start.
//! * Reorgs within the last [`UNDO_BLOCKS`] blocks are undone; for deeper ones the new branch is synced
//!   beside the live state, and then replaces it.
//! * Contract address and chain id are stored and compared, not the network's name alone.

mod collector;
mod error;
mod follower;
mod keeper;
mod snapshot;
mod state;
mod storage;
#[cfg(feature = "strangers")]
pub mod strangers;

pub use collector::{Collector, MissingProofs};
pub use error::RegistryError;
pub use execution::{BlockRef, CompleteLogs, ContractLog, ContractLogs, LogsError, Progress};
pub use follower::Follower;
pub use follower::checkpoints::{CheckpointSource, NotTaken};
pub use follower::handle::{Registry, RegistryConfig, Timing};
pub use follower::probe::{Probe, ProbeError};
pub use follower::rehearsal::{Rehearsed, rehearse};
pub use follower::status::{Audit, AuditState, ClientFailure, Completeness, Problem, RegistryStatus, Tip};
pub use keeper::UNDO_BLOCKS;
pub use keeper::counts::Counts;
pub use keyshares::{SHARES_PREFIX_LEN, ShareBlob, unreadable};
pub use snapshot::{Difference, Differences, RegistryName, Snapshot, SnapshotError, Summary};
pub use state::apply::{Malformed, Outcome};
pub use state::faults::ShareFault;
pub use state::nobody::Nobody;
pub use state::oddities::Oddities;
pub use state::ports::{
    ArmFailed, Armer, Arming, HistoryVersion, ShareDecryptor, ShareKey, ShareOpener, SharePlace, ShareToArm,
};
pub use state::recipients::RecipientHistory;
pub use state::rows::{Member, OperatorRow, OwnerRow, ValidatorRow};
pub use state::set::{ExitRequest, OwnShare, RecipientChange, ShareProofs, ValidatorSet};
pub use state::shared_map::SharedMap;
pub use state::word::UnprovenShares;
pub use storage::activity::{Action, Activity, Entry, Finalized, RefusalReason, Refused, Repair};
pub use storage::basis::Basis;
pub use storage::binding::{bind, is_of_retired_contract, unbind_history};
pub use storage::db::LogPlace;
pub use storage::moves::Move;
pub use storage::origin::{Finding, Milestone, Origin};

#[cfg(test)]
mod tests;
