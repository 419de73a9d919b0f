//! Why a checkpoint cannot be read or written.

use std::io;

use types::Address;

/// Why a checkpoint cannot be read or written.
#[derive(Debug, thiserror::Error)]
pub enum CheckpointError {
    /// It does not begin like one.
    #[error("not a checkpoint, or one of a later version")]
    Unknown,
    /// It ends too early.
    #[error("the checkpoint is cut short: fetch it again")]
    CutShort,
    /// It breaks a rule of the format.
    #[error("the checkpoint is damaged ({0}): fetch it again")]
    Damaged(&'static str),
    /// It is of another registry.
    #[error(
        "the checkpoint is of another network (chain {chain_id}, contract {contract}): take one of this network"
    )]
    OtherNetwork {
        /// Its chain.
        chain_id: u64,
        /// Its contract.
        contract: Address,
    },
    /// The data folder lacks what checkpoints are written from.
    #[error(
        "no checkpoints are kept in this data folder: it has read nothing yet, or lacks the shares of other operators, as those of earlier \
         versions do. A node that serves checkpoints reads the contract's history once more to get them"
    )]
    NotKept,
    /// None can be written for this block.
    #[error("no checkpoint of block {0} is kept: ask for one that is offered")]
    Block(u64),
    /// The file system or the connection failed.
    #[error("the checkpoint cannot be read or written: {0}")]
    Io(io::Error),
}

impl From<io::Error> for CheckpointError {
    fn from(error: io::Error) -> Self {
        if error.kind() == io::ErrorKind::UnexpectedEof { Self::CutShort } else { Self::Io(error) }
    }
}
