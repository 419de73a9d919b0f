//! Free space where the node writes.

use std::os::unix::fs::MetadataExt;
use std::path::Path;

use health::{Disk, Space};

/// The file system of the data folder, and then that of the signing history if a link or a mount puts it on another.
#[must_use]
pub fn measure(data_dir: &Path) -> Vec<Disk> {
    let history = data_dir.join("history.redb");
    let device = |path: &Path| path.metadata().ok().map(|found| found.dev());
    let is_apart = device(&history).is_some_and(|own| Some(own) != device(data_dir));
    let disk = |path: &Path, holds_data, holds_history| Disk {
        path: path.display().to_string(),
        space: space(path),
        holds_data,
        holds_history,
    };
    let apart = is_apart.then(|| disk(&history, false, true));
    std::iter::once(disk(data_dir, true, !is_apart)).chain(apart).collect()
}

fn space(path: &Path) -> Option<Space> {
    // A file system that does not count its blocks reports none.
    let found = rustix::fs::statvfs(path).ok().filter(|found| found.f_blocks > 0)?;
    Some(Space {
        free_bytes: found.f_bavail.saturating_mul(found.f_frsize),
        total_bytes: found.f_blocks.saturating_mul(found.f_frsize),
    })
}

/// The part of the status.
pub(crate) fn status(disk: Disk) -> api::Disk {
    api::Disk {
        holds: if disk.holds_data { "data" } else { "history" }.to_owned(),
        path: disk.path,
        free_bytes: disk.space.map(|space| space.free_bytes),
        total_bytes: disk.space.map(|space| space.total_bytes),
        is_low: disk.space.is_some_and(Space::is_low),
        is_full: disk.space.is_some_and(Space::is_full),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_size_is_that_of_df_and_a_history_elsewhere_is_measured_there() {
        let folder = tempfile::tempdir().unwrap();
        let holds = || -> Vec<_> {
            measure(folder.path()).iter().map(|disk| (disk.holds_data, disk.holds_history)).collect()
        };
        assert_eq!(holds(), [(true, true)]);
        let df = std::process::Command::new("df").arg("-Pk").arg(folder.path()).output().unwrap();
        let df = String::from_utf8(df.stdout).unwrap();
        let kib: u64 = df.lines().nth(1).unwrap().split_whitespace().nth(1).unwrap().parse().unwrap();
        assert_eq!(measure(folder.path())[0].space.unwrap().total_bytes.div_ceil(1024), kib);

        std::os::unix::fs::symlink("/dev/null", folder.path().join("history.redb")).unwrap();
        assert_eq!(holds(), [(true, false), (false, true)]);
    }

    #[test]
    fn a_folder_that_is_gone_is_not_taken_for_one_with_room() {
        let folder = tempfile::tempdir().unwrap();
        let reason = measure(&folder.path().join("gone")).remove(0).reason();
        assert_eq!(reason.map(|reason| reason.code()), Some(health::Code::DiskUnmeasured));
    }
}
