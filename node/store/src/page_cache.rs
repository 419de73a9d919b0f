//! After a failed sync Linux keeps the pages that the disk lacks, and marks them as written. Whoever verifies a file must not be shown those.

use std::fs::File;
use std::os::unix::fs::FileExt;

/// Asks the system to forget what it has cached of a file, so that the next reads come from the disk. Pages that wait to be written stay.
#[cfg(target_os = "linux")]
pub(crate) fn forget(file: &File) {
    // Only advice: a file system without a page cache may refuse it.
    let _ = rustix::fs::fadvise(file, 0, None, rustix::fs::Advice::DontNeed);
}

#[cfg(not(target_os = "linux"))]
pub(crate) fn forget(_: &File) {}

/// Has the system read a file anew, from start to end. Verifying it visits the pages in no order, and would wait for the disk once for each.
pub(crate) fn reload(file: &File) {
    const CHUNK: usize = 256 * 1024;
    forget(file);
    let (mut chunk, mut offset) = (vec![0; CHUNK], 0_u64);
    // Whoever needs a page that cannot be read will be told.
    while let Ok(read @ 1..) = file.read_at(&mut chunk, offset) {
        offset = offset.saturating_add(u64::try_from(read).unwrap_or(u64::MAX));
    }
}
