//! An in-memory disk that fails while a switch is on, for testing code that uses a database (feature
//! `faulty-disk`).

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use redb::backends::InMemoryBackend;
use redb::{BackendError, StorageBackend};

/// Writes and syncs fail while the switch is on.
#[derive(Debug)]
pub struct FaultyDisk {
    inner: InMemoryBackend,
    broken: Arc<AtomicBool>,
}

impl FaultyDisk {
    /// A sound disk and the switch that breaks it.
    #[must_use]
    pub fn new() -> (Self, Arc<AtomicBool>) {
        let broken = Arc::new(AtomicBool::new(false));
        (Self { inner: InMemoryBackend::new(), broken: Arc::clone(&broken) }, broken)
    }

    fn check(&self) -> io::Result<()> {
        if self.broken.load(Ordering::SeqCst) {
            return Err(io::Error::other("no space left on device"));
        }
        Ok(())
    }
}

impl StorageBackend for FaultyDisk {
    fn len(&self) -> Result<u64, BackendError> {
        self.inner.len()
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        self.inner.read(offset, out)
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        self.check()?;
        self.inner.set_len(len)
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        self.check()?;
        self.inner.sync_data()
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        self.check()?;
        self.inner.write(offset, data)
    }
}
