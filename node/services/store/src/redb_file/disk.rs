//! The storage backend of redb. It outlives a failed engine, and tracks writes that may not be on disk.
//!
//! A failed sync is reported only once. Reads then return the new bytes although the disk lacks them, and the
//! next sync succeeds without writing them. A reopened engine would treat them as durable and build on them.
//! So [`Disk::repeat_failed`] rewrites them first.

use std::collections::BTreeSet;
use std::fs::File;
use std::io;
use std::ops::Bound;
use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};
use redb::{BackendError, StorageBackend};

const PAGE: u64 = 4096;
/// Bytes reserved past the end of the file: room for thousands of attestations.
const SPARE: u64 = 1 << 20;

/// A handle to the disk; each engine gets a clone.
#[derive(Clone, Debug)]
pub(super) struct Disk {
    backend: Arc<dyn StorageBackend>,
    pending: Arc<Mutex<Pending>>,
    /// The file behind the backend, if there is one.
    file: Option<Arc<File>>,
}

/// Pages that may not be on disk; bounded by file size.
#[derive(Debug, Default)]
struct Pending {
    /// Pages written since the last sync.
    unsynced: BTreeSet<u64>,
    /// Pages of a failed sync; later syncs miss them.
    in_doubt: BTreeSet<u64>,
    /// Target length of a resize that failed.
    refused_len: u64,
}

impl Disk {
    pub(super) fn new(backend: impl StorageBackend) -> Self {
        Self { backend: Arc::new(backend), pending: Arc::default(), file: None }
    }

    /// Preallocates disk space for `file`. The engine grows it sparsely, and on a full disk the first write
    /// into a hole would stop all signing.
    pub(super) fn reserving(self, file: File) -> Self {
        let disk = Self { file: Some(Arc::new(file)), ..self };
        disk.reserve(disk.backend.len().unwrap_or(0));
        disk
    }

    fn reserve(&self, len: u64) {
        // Best effort: the disk may be full already, or the file system may not support this.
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

    /// Retries the failed writes without changing any readable byte. Costs as much as the failed commit,
    /// whatever the file's size, and fails while that commit would. On success the disk matches the page
    /// cache.
    pub(super) fn repeat_failed(&self) -> io::Result<()> {
        let mut pending = self.pending();
        if pending.refused_len > self.backend.len()? {
            self.backend.set_len(pending.refused_len)?;
        }
        let len = self.backend.len()?;
        // Always write page 0, so that a broken disk is noticed.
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
        self.pending.lock()
    }
}

impl StorageBackend for Disk {
    fn len(&self) -> Result<u64, BackendError> {
        self.backend.len()
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        self.backend.read(offset, out)
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        self.backend.set_len(len).inspect_err(|_| self.pending().refused_len = len)?;
        self.reserve(len);
        Ok(())
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        let mut pending = self.pending();
        let mut pages = std::mem::take(&mut pending.unsynced);
        self.backend.sync_data().inspect_err(|_| pending.in_doubt.append(&mut pages))
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        let end = offset.saturating_add(u64::try_from(data.len()).map_err(io::Error::other)?);
        let mut pending = self.pending();
        pending.unsynced.extend(offset / PAGE..end.div_ceil(PAGE));
        self.backend.write(offset, data)
    }

    /// Releases the engine's own locks; the file stays open.
    fn close(&self) -> Result<(), BackendError> {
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
