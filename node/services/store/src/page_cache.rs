//! After a failed sync, Linux keeps the unwritten pages cached as if they were clean. Verification must read
//! the disk, not those pages.

use std::fs::File;
use std::os::unix::fs::FileExt;

/// Asks the OS to drop a file's cached pages, so that the next reads come from the disk. Dirty pages stay
/// cached.
#[cfg(target_os = "linux")]
pub(crate) fn drop_cached(file: &File) {
    // Only advice: a file system without a page cache may refuse it.
    let _ = rustix::fs::fadvise(file, 0, None, rustix::fs::Advice::DontNeed);
}

#[cfg(not(target_os = "linux"))]
pub(crate) fn drop_cached(_: &File) {}

/// Rereads a file sequentially into the page cache. Verification visits pages in random order, and would wait
/// for the disk for each one.
pub(crate) fn reload(file: &File) {
    const CHUNK: usize = 256 * 1024;
    drop_cached(file);
    let (mut chunk, mut offset) = (vec![0; CHUNK], 0_u64);
    // A read error resurfaces when the page is needed.
    while let Ok(read @ 1..) = file.read_at(&mut chunk, offset) {
        offset = offset.saturating_add(u64::try_from(read).unwrap_or(u64::MAX));
    }
}
