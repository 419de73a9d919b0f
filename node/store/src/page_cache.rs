//! After a failed sync Linux keeps the pages that the disk lacks, and marks them as written. Whoever verifies a file must not be shown those.

use std::fs::File;

/// Asks the system to forget what it has cached of a file, so that the next reads come from the disk. Pages that wait to be written stay.
#[cfg(target_os = "linux")]
pub(crate) fn forget(file: &File) {
    // Only advice: a file system without a page cache may refuse it.
    let _ = rustix::fs::fadvise(file, 0, None, rustix::fs::Advice::DontNeed);
}

#[cfg(not(target_os = "linux"))]
pub(crate) fn forget(_: &File) {}
