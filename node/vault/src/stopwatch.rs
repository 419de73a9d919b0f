//! Lets the caller time what a signature waits for, each party by itself. The vault has no clock.

use std::sync::{Arc, PoisonError};

use crate::vault::Vault;

/// What the vault waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Awaited {
    /// A transaction of the history, which includes the write to a fence.
    History,
    /// The shared history of a standby group.
    Fence,
    /// The remote signer.
    Remote,
}

/// Times the waits of a vault.
pub trait Stopwatch: Send + Sync {
    /// A wait begins, and lasts until the answer is dropped.
    fn start(&self, awaited: Awaited) -> Box<dyn Send>;
}

impl Vault {
    /// From now on this stopwatch is told of the waits of duties.
    pub fn time_with(&self, stopwatch: Arc<dyn Stopwatch>) {
        *self.stopwatch.write().unwrap_or_else(PoisonError::into_inner) = Some(stopwatch);
    }

    pub(crate) fn timing(&self, awaited: Awaited) -> Option<Box<dyn Send>> {
        let stopwatch = self.stopwatch.read().unwrap_or_else(PoisonError::into_inner);
        stopwatch.as_ref().map(|stopwatch| stopwatch.start(awaited))
    }

    pub(crate) fn timed<T>(&self, awaited: Awaited, work: impl FnOnce() -> T) -> T {
        let _timing = self.timing(awaited);
        work()
    }
}
