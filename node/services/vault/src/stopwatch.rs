//! Lets the caller measure how long signing waits for the disk, etcd and the remote signer. The vault itself
//! reads no clock.

use std::sync::Arc;

use crate::vault::Vault;

/// The kind of I/O that signing waits for: the disk, etcd or the remote signer. Used to label
/// timings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SigningIo {
    /// A transaction of the slashing protection database, including any write to a standby group's shared
    /// database.
    History,
    /// A write to a standby group's shared database in etcd.
    Fence,
    /// The remote signer.
    Remote,
}

/// Measures how long signing waits for the slashing protection database, a standby group's etcd, or the
/// remote signer.
pub trait SigningIoTimer: Send + Sync {
    /// Starts timing a wait for the disk, etcd or the remote signer. Timing ends when the returned value is
    /// dropped.
    fn start(&self, awaited: SigningIo) -> Box<dyn Send>;
}

impl Vault {
    /// Sets the timer that measures how long signing waits for the disk, etcd and the remote signer.
    pub fn set_io_timer(&self, stopwatch: Arc<dyn SigningIoTimer>) {
        *self.stopwatch.write() = Some(stopwatch);
    }

    /// Starts timing a wait for the disk, etcd or the remote signer, if a timer is set. Timing ends when the
    /// returned value is dropped.
    pub(crate) fn start_timing(&self, awaited: SigningIo) -> Option<Box<dyn Send>> {
        let stopwatch = self.stopwatch.read();
        stopwatch.as_ref().map(|stopwatch| stopwatch.start(awaited))
    }

    /// Runs `work` and reports its duration to the [`SigningIoTimer`], if one is set.
    pub(crate) fn run_timed<T>(&self, awaited: SigningIo, work: impl FnOnce() -> T) -> T {
        let _timing = self.start_timing(awaited);
        work()
    }
}
