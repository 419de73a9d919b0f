//! What surrounds a duty's QBFT instance: the record of its start, and the timing of its rounds.

pub(crate) mod silent_leaders;
pub(crate) mod starts;
pub(crate) mod timers;
