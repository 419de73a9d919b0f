//! The journal of duties in memory. It outlives the crashes of its host.

use std::collections::BTreeMap;
use std::sync::Arc;

pub use ::journal::*;
use parking_lot::{Mutex, MutexGuard};
use types::{Slot, ValidatorIndex};

type Records = BTreeMap<(Slot, ValidatorIndex, DutyRole), Box<DutyRecord>>;

#[derive(Clone, Default)]
pub struct DutyLog(Arc<Mutex<Records>>);

impl DutyLog {
    pub const RECORDS_AT_ONCE: usize = ::journal::DutyLog::RECORDS_AT_ONCE;

    pub fn write<'a>(&self, records: impl IntoIterator<Item = &'a DutyRecord>) -> Result<(), LogError> {
        let row = |record: &DutyRecord| {
            ((record.slot, record.validator_index, record.role), Box::new(record.clone()))
        };
        self.records().extend(records.into_iter().map(row));
        Ok(())
    }

    pub fn of_slot(&self, slot: Slot) -> Result<Vec<DutyRecord>, LogError> {
        Ok(self.records().values().map(Box::as_ref).filter(|record| record.slot == slot).cloned().collect())
    }

    pub fn select(&self, slot: Slot, selection: &Selection) -> Result<Vec<DutyRecord>, LogError> {
        Ok(self.of_slot(slot)?.into_iter().filter(|record| selection.admits(record)).collect())
    }

    pub fn close_open(&self, end: impl Fn(&mut DutyRecord)) -> Result<usize, LogError> {
        let mut closed = 0;
        for record in self.records().values_mut().filter(|record| record.outcome == Outcome::Running) {
            end(record);
            closed += 1;
        }
        Ok(closed)
    }

    fn records(&self) -> MutexGuard<'_, Records> {
        self.0.lock()
    }
}
