//! Rewards from before the network moved to another contract, on which operator ids began again.
//!
//! No file is rewritten. One small file names the last epoch of the old contract, and clusters up to it are
//! flagged when they are read. They keep their ids, but count for no operator of today.

use std::fs;
use std::io;
use std::path::Path;

use types::Slot;

use crate::days::{self, DAYS_FOLDER};
use crate::{Books, Sums};

/// File in [`DAYS_FOLDER`], so that it is in every backup.
pub(crate) const RETIRED_UNTIL: &str = "retired-until.json";

/// Notes that all rewards so far, and those of the duties up to `last_duty`, belong to a retired contract.
/// Only the first call counts. Blocking.
///
/// # Errors
/// A file cannot be read or written.
pub fn retire_contract(data_dir: &Path, last_duty: Option<Slot>) -> io::Result<()> {
    let books = Books::open(data_dir)?;
    if books.days.retired_until.is_some() {
        return Ok(());
    }
    let last_recorded = books.recorded()?.map(|(_, last)| last);
    let last_served =
        last_duty.zip(books.times).and_then(|(slot, times)| slot.get().checked_div(times.slots_per_epoch));
    last_recorded.max(last_served).map_or(Ok(()), |last| write(data_dir, last))
}

/// The last epoch under a retired contract, if there was one.
pub(crate) fn read(data_dir: &Path) -> Option<u64> {
    serde_json::from_slice(&fs::read(data_dir.join(DAYS_FOLDER).join(RETIRED_UNTIL)).ok()?).ok()
}

pub(crate) fn write(data_dir: &Path, last_epoch: u64) -> io::Result<()> {
    days::replace(&data_dir.join(DAYS_FOLDER).join(RETIRED_UNTIL), last_epoch.to_string().as_bytes())
}

impl Sums {
    /// The same amounts, with no loss attributed to an operator.
    pub(crate) fn without_operators(mut self) -> Self {
        if let Some(gwei) = &mut self.gwei {
            gwei.lost_by_operator.clear();
            gwei.missed_payloads_by_operator.clear();
        }
        self
    }
}
