//! Free space on the disk. The signing history may need the last of it, so nothing that can wait takes that.

use std::fs::File;
use std::io;

/// What work that can wait leaves free.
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

/// The same for work that can wait.
pub(crate) fn require_spare(file: &File, bytes: u64) -> io::Result<()> {
    require(file, bytes.saturating_add(SPARE_BYTES))
}
