//! Support for a duty's QBFT instance: recording its start on disk, running its round timers, skipping
//! offline leaders, and slowing rounds down under overload.

pub(crate) mod congestion;
pub(crate) mod silent_leaders;
pub(crate) mod starts;
pub(crate) mod timers;
