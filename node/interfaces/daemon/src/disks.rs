//! Free space where the node writes.

use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use arc_swap::ArcSwap;
use health::{Disk, Space};

/// The pause between two measurements.
const PAUSE: Duration = Duration::from_secs(1);
/// An older measurement counts as unknown.
const MAX_AGE: Duration = Duration::from_secs(30);

/// The latest free space measurement. It has its own thread, since a hanging file system must not block
/// duties or a standby election. The thread ends when this is dropped.
pub struct Disks(Arc<ArcSwap<(Instant, Vec<Disk>)>>);

impl Disks {
    /// Measures now, and then in the background.
    pub(crate) fn watch(data_dir: &Path) -> std::io::Result<Self> {
        let data_dir = data_dir.to_owned();
        Self::watch_with(move || measure(&data_dir))
    }

    fn watch_with(mut measure: impl FnMut() -> Vec<Disk> + Send + 'static) -> std::io::Result<Self> {
        let latest = Arc::new(ArcSwap::from_pointee((Instant::now(), measure())));
        let watched = Arc::downgrade(&latest);
        std::thread::Builder::new().name("disks".to_owned()).spawn(move || {
            loop {
                std::thread::sleep(PAUSE);
                let Some(latest) = watched.upgrade() else { return };
                latest.store(Arc::new((Instant::now(), measure())));
            }
        })?;
        Ok(Self(latest))
    }

    /// Never waits.
    pub(crate) fn latest(&self) -> Vec<Disk> {
        self.latest_at(Instant::now())
    }

    fn latest_at(&self, now: Instant) -> Vec<Disk> {
        let (taken, disks) = &**self.0.load();
        let is_fresh = now.saturating_duration_since(*taken) <= MAX_AGE;
        disks.iter().map(|disk| Disk { space: disk.space.filter(|_| is_fresh), ..disk.clone() }).collect()
    }
}

/// Measures the data directory's file system, then the signing history's if a link or mount puts it on
/// another.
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

/// The disk, for the API.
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
        let dir = tempfile::tempdir().unwrap();
        let holds = || -> Vec<_> {
            measure(dir.path()).iter().map(|disk| (disk.holds_data, disk.holds_history)).collect()
        };
        assert_eq!(holds(), [(true, true)]);
        let df = std::process::Command::new("df").arg("-Pk").arg(dir.path()).output().unwrap();
        let df = String::from_utf8(df.stdout).unwrap();
        let kib: u64 = df.lines().nth(1).unwrap().split_whitespace().nth(1).unwrap().parse().unwrap();
        assert_eq!(measure(dir.path())[0].space.unwrap().total_bytes.div_ceil(1024), kib);

        std::os::unix::fs::symlink("/dev/null", dir.path().join("history.redb")).unwrap();
        assert_eq!(holds(), [(true, false), (false, true)]);
    }

    #[test]
    fn a_file_system_that_hangs_holds_nobody_up_and_becomes_unmeasured() {
        let dir = tempfile::tempdir().unwrap();
        let mut first = Some(measure(dir.path()));
        let (hangs, is_hanging) = std::sync::mpsc::sync_channel(1);
        let (_release, released) = std::sync::mpsc::sync_channel::<()>(1);
        let disks = Disks::watch_with(move || {
            first.take().unwrap_or_else(|| {
                hangs.send(()).unwrap();
                released.recv().unwrap_err();
                Vec::new()
            })
        })
        .unwrap();
        is_hanging.recv().unwrap();
        let taken = disks.0.load().0;
        assert!(disks.latest_at(taken + MAX_AGE)[0].space.is_some());
        let reason = disks.latest_at(taken + MAX_AGE + PAUSE).remove(0).reason();
        assert_eq!(reason.map(|reason| reason.code()), Some(health::Code::DiskUnmeasured));
    }

    #[test]
    fn a_directory_that_is_gone_is_not_taken_for_one_with_room() {
        let dir = tempfile::tempdir().unwrap();
        let reason = measure(&dir.path().join("gone")).remove(0).reason();
        assert_eq!(reason.map(|reason| reason.code()), Some(health::Code::DiskUnmeasured));
    }
}
