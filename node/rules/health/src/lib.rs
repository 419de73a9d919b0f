//! Why a node or a committee does not work. The status, the metrics, `doctor` and the election of a standby
//! group all take it from here.
//!
//! A guard that finds something returns a [`Reason`]. [`judge`] sorts all of them into a [`Report`]:
//! obstacles and notes, the root cause first. A running node judges through a [`Timeline`], which knows what
//! began when. A reason's [`Code`] gives the properties of its kind, such as the remedy. [`committee`]
//! defines the health of one committee.
//!
//! A new reason is its guard and one entry in `reasons.rs`. Why so:
//! `node/decisions/0152-one-truth-about-health.md`.

#![deny(clippy::arithmetic_side_effects)]

mod aftermath;
pub mod committee;
mod declare;
mod evidence;
mod explanation;
mod outdated;
mod reasons;
mod report;
mod terms;
#[cfg(test)]
mod tests;
mod timeline;

pub use aftermath::Aftermath;
pub use declare::UnknownCode;
pub use evidence::{Awaited, ClockOffset, Disk, Failures, LIVENESS_FLAGS, MOVED_WAIT, RegistryAge, Space};
pub use outdated::Outdated;
pub use reasons::{Code, Reason};
pub use report::{Cause, Report, judge};
pub use terms::{Fault, Fitness, Role, Stops, Urgency};
pub use timeline::{Moment, Timeline};
