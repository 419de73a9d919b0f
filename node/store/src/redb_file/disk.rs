//! The disk under redb. It outlives an engine that failed, and remembers what may not have reached the disk.
//!
//! A sync that fails is reported once. The system then shows the new bytes although the disk lacks them, and the next sync succeeds without
//! writing them. An engine that is opened anew would take them for durable and build on them. So [`Disk::repeat_failed`] writes them again first.

use std::collections::BTreeSet;
use std::fs::File;
use std::io;
use std::ops::Bound;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use redb::{BackendError, StorageBackend};

const PAGE: u64 = 4096;
/// Space that is kept beyond the end of the file: the records of thousands of votes.
const SPARE: u64 = 1 << 20;

/// A handle to the disk; each engine gets a clone.
#[derive(Clone, Debug)]
pub(super) struct Disk {
    backend: Arc<dyn StorageBackend>,
    pending: Arc<Mutex<Pending>>,
    /// The file behind the backend, if there is one.
    file: Option<Arc<File>>,
}

/// Pages by number, so the size of the file bounds them.
#[derive(Debug, Default)]
struct Pending {
    /// Written, or tried, since the last sync.
    unsynced: BTreeSet<u64>,
    /// Their sync failed: no later one vouches for them.
    in_doubt: BTreeSet<u64>,
    /// The length that the file could not be given.
    refused_len: u64,
}

impl Disk {
    pub(super) fn new(backend: impl StorageBackend) -> Self {
        Self { backend: Arc::new(backend), pending: Arc::default(), file: None }
    }

    /// Keeps space for the whole of this file. The engine grows it by holes, and on a full disk the first write into one would stop all signing.
    pub(super) fn reserving(self, file: File) -> Self {
        let disk = Self { file: Some(Arc::new(file)), ..self };
        disk.reserve(disk.backend.len().unwrap_or(0));
        disk
    }

    fn reserve(&self, len: u64) {
        // Only a precaution: the disk may be full already, or its file system may not know this.
        #[cfg(target_os = "linux")]
        if let Some(file) = &self.file {
            let _ = rustix::fs::fallocate(
                &**file,
                rustix::fs::FallocateFlags::KEEP_SIZE,
                0,
                len.saturating_add(SPARE),
            );
        }
    }

    /// Repeats what the disk has refused, and changes no byte that can be read. It costs as much as the failed commit did, however large the
    /// file is, and fails as long as that commit would. Afterwards the disk has what the file shows.
    pub(super) fn repeat_failed(&self) -> io::Result<()> {
        let mut pending = self.pending();
        if pending.refused_len > self.backend.len()? {
            self.backend.set_len(pending.refused_len)?;
        }
        let len = self.backend.len()?;
        // The first page in any case, so that there is a write to fail.
        for page in pending.unsynced.union(&pending.in_doubt).chain(&[0]) {
            let offset = page.saturating_mul(PAGE);
            let size = len.saturating_sub(offset).min(PAGE);
            if size > 0 {
                let mut bytes = vec![0; usize::try_from(size).map_err(io::Error::other)?];
                self.backend.read(offset, &mut bytes)?;
                self.backend.write(offset, &bytes)?;
            }
        }
        self.backend.sync_data()?;
        *pending = Pending::default();
        Ok(())
    }

    fn pending(&self) -> MutexGuard<'_, Pending> {
        self.pending.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl StorageBackend for Disk {
    fn len(&self) -> io::Result<u64> {
        self.backend.len()
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        self.backend.read(offset, out)
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.backend.set_len(len).inspect_err(|_| self.pending().refused_len = len)?;
        self.reserve(len);
        Ok(())
    }

    fn sync_data(&self) -> io::Result<()> {
        let mut pending = self.pending();
        let mut pages = std::mem::take(&mut pending.unsynced);
        self.backend.sync_data().inspect_err(|_| pending.in_doubt.append(&mut pages))
    }

    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        let end = offset.saturating_add(u64::try_from(data.len()).map_err(io::Error::other)?);
        let mut pending = self.pending();
        pending.unsynced.extend(offset / PAGE..end.div_ceil(PAGE));
        self.backend.write(offset, data)
    }

    /// Releases the engine's own locks; the file stays open.
    fn close(&self) -> io::Result<()> {
        self.backend.close()
    }

    fn try_lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<bool, BackendError> {
        self.backend.try_lock_range(start, end)
    }

    fn try_lock_shared_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<bool, BackendError> {
        self.backend.try_lock_shared_range(start, end)
    }

    fn lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<(), BackendError> {
        self.backend.lock_range(start, end)
    }

    fn lock_shared_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<(), BackendError> {
        self.backend.lock_shared_range(start, end)
    }

    fn unlock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<(), BackendError> {
        self.backend.unlock_range(start, end)
    }

    fn query_lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<bool, BackendError> {
        self.backend.query_lock_range(start, end)
    }
}
