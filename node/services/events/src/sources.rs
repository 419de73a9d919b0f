//! Event sources. Each commits an event together with the fact that it was reported, so a crash neither loses
//! nor duplicates it. All calls block.

mod attendance;
mod brakes;
mod contract;
mod duties;
mod finality;
mod interruptions;
mod outlook;
mod readiness;
mod replaced;
mod states;
mod validators;

pub use brakes::Brake;
pub use duties::DutyEvents;
pub use finality::{OpenProposal, Verdict};
pub use outlook::{ClusterOutlook, FeeRaise};
pub use readiness::ReadinessEvents;
pub use states::{ClusterRunway, ScheduledFork};
pub use validators::{OwnValidator, ValidatorState};
