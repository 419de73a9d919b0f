//! Why a checkpoint cannot be read or written.

use std::io;

use types::Address;

/// Why a checkpoint cannot be read or written.
#[derive(Debug, thiserror::Error)]
pub enum CheckpointError {
    /// Unknown file signature.
    #[error("not a checkpoint file, or written by a newer version")]
    Unknown,
    /// A truncated file.
    #[error("the checkpoint is truncated: fetch it again")]
    CutShort,
    /// The file violates the format.
    #[error("the checkpoint is corrupt ({0}): fetch it again")]
    Damaged(&'static str),
    /// Wrong chain or contract.
    #[error(
        "the checkpoint belongs to another network (chain {chain_id}, contract {contract}): use a checkpoint for this network"
    )]
    OtherNetwork {
        /// Its chain.
        chain_id: u64,
        /// Its contract.
        contract: Address,
    },
    /// The data directory has no usable checkpoint archive.
    #[error(
        "no checkpoints in this data directory: the registry is not synced yet, or lacks other operators' shares (earlier \
         versions did not store them). A node that serves checkpoints resyncs the contract's history to get the shares"
    )]
    NotKept,
    /// The archive is [withheld](crate::Withheld).
    #[error(
        "no checkpoints for now: this node's registry was read under other rules, and is being read again (REGISTRY.md). Use another \
         node, or try again later"
    )]
    OtherRules,
    /// This block has no checkpoint.
    #[error("no checkpoint available for block {0}: request one of the listed blocks")]
    Block(u64),
    /// The file system or the connection failed.
    #[error("cannot read or write the checkpoint: {0}")]
    Io(io::Error),
}

impl From<io::Error> for CheckpointError {
    fn from(error: io::Error) -> Self {
        if error.kind() == io::ErrorKind::UnexpectedEof { Self::CutShort } else { Self::Io(error) }
    }
}
