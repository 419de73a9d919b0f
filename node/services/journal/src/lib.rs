//! The journal: what became of each duty, kept on disk.
//!
//! * [`DutyRecord`]: one duty of one validator, as the API shows it and the journal keeps it;
//! * [`DutyLog`]: the journal's table of duties. A duty is written when it is scheduled and again when it has
//!   ended, so that a killed node knows at its next startup which duties were unfinished.
//! * [`figures`]: the sums over all records of a running node, for metrics.
//!
//! **Bound**: the log keeps [`DutyLog::KEEP_SLOTS`] slots, and [`DutyLog::KEEP_BYTES`] bytes of records;
//! [`DutyLog::tidy`] removes the oldest, 32 slots at a time. Slots are counted back from the newest submitted
//! duty, so a wrong clock removes none.

mod block;
pub mod figures;
mod log;
mod payload;
mod record;
mod selection;
mod steps;
mod waited;

pub use block::{BlockFault, BlockRecord, Flaw, Offer, Origin, Wei};
pub use figures::Figures;
pub use log::{Committer, DutyLog, EndListener, LogError};
pub use payload::{PayloadCause, PayloadLoss, PayloadState};
pub use record::{DutyRecord, DutyRole, Outcome};
pub use selection::Selection;
pub use steps::{
    Heard, Inclusion, MAX_OPERATORS, Micros, RoundHeard, RoundSpan, StartCause, Times, quorum_time,
};
pub use waited::{Party, Wait, Waited};
