//! Free disk space checks. Deferrable writes must leave space for the slashing protection database.

use std::fs::File;
use std::io;

/// Bytes deferrable work leaves free.
const SPARE_BYTES: u64 = 64 * 1024 * 1024;

/// Fails unless the disk of `file` has `bytes` free.
pub(crate) fn require(file: &File, bytes: u64) -> io::Result<()> {
    let disk = rustix::fs::fstatvfs(file)?;
    // A file system that does not count its blocks reports none.
    if disk.f_blocks > 0 && disk.f_bavail.saturating_mul(disk.f_frsize) < bytes {
        return Err(rustix::io::Errno::NOSPC.into());
    }
    Ok(())
}

/// Also needs `SPARE_BYTES` free.
pub(crate) fn require_spare(file: &File, bytes: u64) -> io::Result<()> {
    require(file, bytes.saturating_add(SPARE_BYTES))
}
