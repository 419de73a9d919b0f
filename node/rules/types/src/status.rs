//! The states that a part of the node finds, its API shows and a client reads. Each is defined once, here; an
//! answer holds it as an [`Open`](crate::Open). Those of a node's and a committee's health are in `health`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

crate::named_enum! {
    /// A validator's condition on this node: ready for duties, or the broad reason why not (such as
    /// liquidated or exiting).
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
    pub enum ValidatorCondition {
        /// The validator is active, and this node performs its duties.
        Ready => "ready",
        /// This operator's share of the validator cannot sign.
        ShareUnusable => "share_unusable",
        /// The validator's cluster is liquidated.
        Liquidated => "liquidated",
        /// The validator is not activated yet, or no beacon node has reported its status.
        NotYetActive => "not_yet_active",
        /// The validator is exiting or has exited the beacon chain.
        Exiting => "exiting",
        /// The validator was recently removed from this operator.
        Removed => "removed",
    }
}

crate::named_enum! {
    /// Status of a validator on the beacon chain (beacon-APIs `ValidatorStatus`).
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
    pub enum ValidatorStatus {
        /// Deposited, not yet eligible.
        PendingInitialized => "pending_initialized",
        /// Waiting for activation.
        PendingQueued => "pending_queued",
        /// Active.
        ActiveOngoing => "active_ongoing",
        /// Active until its exit epoch.
        ActiveExiting => "active_exiting",
        /// Slashed and exiting.
        ActiveSlashed => "active_slashed",
        /// Out.
        ExitedUnslashed => "exited_unslashed",
        /// Exited, and slashed.
        ExitedSlashed => "exited_slashed",
        /// Exited and withdrawable.
        WithdrawalPossible => "withdrawal_possible",
        /// Withdrawn.
        WithdrawalDone => "withdrawal_done",
        /// An unknown status; the validator gets no duties.
        Unrecognised => "unknown",
    }
}

impl ValidatorStatus {
    /// Reads a beacon node's word.
    #[must_use]
    pub fn read(text: &str) -> Self {
        Self::from_name(text).unwrap_or(Self::Unrecognised)
    }

    /// Whether the validator's exit epoch has come.
    #[must_use]
    pub const fn has_exited(self) -> bool {
        matches!(
            self,
            Self::ExitedUnslashed | Self::ExitedSlashed | Self::WithdrawalPossible | Self::WithdrawalDone
        )
    }
}

crate::named_enum! {
    /// The scheduling priority of a cluster's work (`rank` in the API), on a node that serves several owners.
    /// Sorting in ascending order puts the highest priority first.
    #[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
    pub enum PriorityTier {
        /// The highest priority: the cluster's attestation duties are succeeding.
        #[default]
        Established => "established",
        /// A lower priority: the cluster is new, or its attestation duties have been failing.
        Unproven => "unproven",
        /// The lowest priority: the operator has configured the cluster's owner to be served last.
        Last => "last",
    }
}

crate::named_enum! {
    /// Result of checking a snapshot or checkpoint against history.
    /// A variant is stored as its position, so new ones go last.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    #[serde(rename_all = "snake_case")]
    pub enum Finding {
        /// Not checked yet.
        Unread => "unread",
        /// The state at its block matches.
        Same => "same",
        /// Its block is not in the chain: it was reorged, or never existed.
        OtherBlock => "other_block",
        /// The state at its block differs.
        OtherState => "other_state",
    }
}

crate::named_enum! {
    /// Whether a resync of the history is running.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
    pub enum AuditState {
        /// Throttled.
        #[default]
        Running => "running",
        /// Unthrottled: duties wait for it, or the live registry lacks events.
        Unpaced => "unpaced",
        /// The operator has turned it off.
        Off => "off",
        /// It needs a hosted client, and the operator has not opted in.
        Unasked => "unasked",
        /// No client has the old blocks.
        NoHistory => "no_history",
    }
}

impl AuditState {
    /// Whether only the setting blocks the resync.
    #[must_use]
    pub const fn is_withheld(self) -> bool {
        matches!(self, Self::Off | Self::Unasked)
    }
}

crate::named_enum! {
    /// How a beacon node's chain compares with the one that duties follow.
    #[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
    #[serde(rename_all = "snake_case")]
    pub enum Standing {
        /// It has every block before the current slot.
        InStep => "in_step",
        /// It lacks blocks that another beacon node has.
        Behind => "behind",
        /// It follows another branch, and is not used.
        OtherBranch => "other_branch",
        /// Its chain could not be compared with that of the beacon node before it, and it is not used.
        Unconfirmed => "unconfirmed",
        /// It is down, syncing or optimistic, or gives no attestation data.
        #[default]
        #[serde(other)]
        Unknown => "unknown",
    }
}

crate::named_enum! {
    /// Why a fork cannot be followed.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub enum ForkProblemKind {
        /// This version lacks the fork.
        Unknown => "unknown",
        /// Some beacon nodes lack the fork, and are left out.
        NodeLeftOut => "node_left_out",
        /// The beacon nodes disagree about the fork.
        NodesDiffer => "nodes_differ",
        /// The fork has changed since the node started.
        Changed => "changed",
    }
}

crate::named_enum! {
    /// Who opened a connection with a peer.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub enum Direction {
        /// The peer dialled us.
        Inbound => "inbound",
        /// We dialled the peer.
        Outbound => "outbound",
    }
}

crate::named_enum! {
    /// The program that a remote signer runs.
    #[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
    pub enum SignerKind {
        /// `capstan signer`.
        #[default]
        Capstan => "capstan",
        /// web3signer.
        Web3signer => "web3signer",
    }
}
