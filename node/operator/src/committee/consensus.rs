//! Support for a duty's QBFT instance: recording its start on disk, running its round timers, and skipping
//! offline leaders.

pub(crate) mod silent_leaders;
pub(crate) mod starts;
pub(crate) mod timers;
