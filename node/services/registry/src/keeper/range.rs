//! The input and output of the keeper.

use contracts_abi::RegistryEvent;
use execution::BlockRef;
use store::StoreError;
use types::Root;

use crate::error::RegistryError;
use crate::keeper::counts::Tally;
use crate::state::ports::ArmFailed;
use crate::state::set::{ExitRequest, RecipientChange};

/// A block that holds logs of the contract, decoded, in log order.
#[derive(Debug)]
pub(crate) struct EventBlock {
    pub block: BlockRef,
    /// Unix seconds. In a range that is not proven it is an upper limit, on the right side of Glamsterdam.
    pub timestamp: u64,
    pub events: Vec<EventAt>,
    /// The first topic of a log that is no known event.
    pub unknown: Option<Root>,
}

impl EventBlock {
    /// Its events, without the undecodable logs.
    pub(crate) fn decoded(&self) -> impl DoubleEndedIterator<Item = &RegistryEvent> {
        self.events.iter().filter_map(|at| at.event.as_ref())
    }
}

/// A log of the contract.
#[derive(Debug)]
pub(crate) struct EventAt {
    pub index: u64,
    pub topic: Root,
    /// `None` when it is undecodable.
    pub event: Option<RegistryEvent>,
}

/// Blocks after the cursor, up to and including `end`.
#[derive(Debug)]
pub(crate) struct Range {
    /// Blocks with logs, sorted.
    pub blocks: Vec<EventBlock>,
    pub end: BlockRef,
    /// The time of `end`, in Unix seconds.
    pub end_time: u64,
    /// All blocks verified against headers.
    pub is_proven: bool,
    /// Number of blocks for which the client at first omitted logs.
    pub holes: usize,
}

/// A range's outcome.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Report {
    pub changed: bool,
    pub skipped: u64,
    pub tally: Tally,
    pub exits: Vec<ExitRequest>,
    /// Fee recipient changes by our validators' owners.
    pub recipients: Vec<RecipientChange>,
}

/// Why a range was not applied; it leaves no trace.
#[derive(Debug, thiserror::Error)]
pub(crate) enum KeeperError {
    #[error(transparent)]
    Registry(#[from] RegistryError),
    #[error("shares could not be activated: {0}")]
    Arm(ArmFailed),
    #[error("cannot record or cancel exit requests: {0}")]
    Exits(ArmFailed),
    #[error(
        "registry blocks out of order: block {end} is not after the last applied block {cursor}. This is a bug, please report it with the log"
    )]
    NotAfter { end: u64, cursor: u64 },
}

impl From<StoreError> for KeeperError {
    fn from(error: StoreError) -> Self {
        Self::Registry(error.into())
    }
}
