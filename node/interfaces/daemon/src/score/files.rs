//! The sums of points on disk: a file for each hour of the last day, and one for each day of the last 30.
//!
//! A file names its last epoch and is replaced in one step, so a crash counts no epoch twice. One that cannot
//! be read counts as empty.
//!
//! **Bound**: 54 files, with about 50 bytes for each validator.

use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::{fs, io};

use common::files;

use super::points::Sheet;

/// The periods that make up one window of the score. The newest is not over yet.
#[derive(Debug, Clone, Copy)]
pub(super) struct Periods {
    prefix: &'static str,
    pub seconds: u64,
    count: u64,
}

pub(super) const HOURS: Periods = Periods { prefix: "hour-", seconds: 3_600, count: 24 };
pub(super) const DAYS: Periods = Periods { prefix: "day-", seconds: 24 * 3_600, count: 30 };

impl Periods {
    /// The length of the window, in seconds.
    pub(super) const fn span(self) -> u64 {
        self.seconds * self.count
    }

    /// The period of a Unix time.
    pub(super) const fn number(self, time: u64) -> u64 {
        time / self.seconds
    }

    /// The periods of the window that ends at a Unix time.
    pub(super) const fn until(self, time: u64) -> RangeInclusive<u64> {
        self.number(time).saturating_sub(self.count - 1)..=self.number(time)
    }
}

/// The directory. Every method blocks.
#[derive(Debug, Clone)]
pub(super) struct Files(PathBuf);

impl Files {
    pub(super) fn in_data_dir(data_dir: &Path) -> Self {
        Self(data_dir.join("score"))
    }

    fn path(&self, periods: Periods, number: u64) -> PathBuf {
        self.0.join(format!("{}{number}", periods.prefix))
    }

    fn numbers(&self, periods: Periods) -> Vec<u64> {
        let names = fs::read_dir(&self.0).into_iter().flatten().flatten().map(|entry| entry.file_name());
        names.filter_map(|name| name.to_str()?.strip_prefix(periods.prefix)?.parse().ok()).collect()
    }

    pub(super) fn read(&self, periods: Periods, number: u64) -> Option<Sheet> {
        let path = self.path(periods, number);
        let sheet = fs::read(&path).and_then(|bytes| Ok(serde_json::from_slice(&bytes)?));
        if let Some(error) = sheet.as_ref().err().filter(|error| error.kind() != io::ErrorKind::NotFound) {
            tracing::warn!(file = %path.display(), %error, "the score leaves out a file that cannot be read: check the disk");
        }
        sheet.ok()
    }

    /// The last counted day's sheet.
    pub(super) fn newest(&self) -> Option<Sheet> {
        self.read(DAYS, self.numbers(DAYS).into_iter().max()?)
    }

    /// Adds epochs that began in the hour of a Unix time, and removes the files that have left their windows.
    pub(super) fn add(&self, time: u64, more: &Sheet) -> anyhow::Result<()> {
        files::create_folder(&self.0)?;
        // Write the day last: startup resumes from it.
        for periods in [HOURS, DAYS] {
            let (number, mut sheet) = (periods.number(time), more.clone());
            match self.read(periods, number) {
                Some(stored) if stored.last_epoch >= more.first_epoch => continue,
                stored => stored.iter().for_each(|stored| sheet.add(stored)),
            }
            files::replace(&self.path(periods, number), &serde_json::to_vec(&sheet)?)?;
            for old in self.numbers(periods).into_iter().filter(|old| old < periods.until(time).start()) {
                fs::remove_file(self.path(periods, old))?;
            }
        }
        Ok(())
    }
}
